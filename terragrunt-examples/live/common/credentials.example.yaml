# Copy this file to credentials.sops.yaml, fill it in, and encrypt it with sops. Set either a token, or a username and
# password.
proxmox_ve_api_token: "terraform@pve!live=00000000-0000-0000-0000-000000000000"

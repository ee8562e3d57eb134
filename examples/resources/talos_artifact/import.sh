# The ID is NODE/VOLUME_ID[,NODE/VOLUME_ID…]: the image's file on each Proxmox node, or on one node of a shared storage.
# The next apply stores the arguments, compares the size of the files with the image, and owns them from then on.
# Registry tags and local_file need no import, because an apply adopts them.
# In an import block, OpenTofu also needs `provider = etcd`. For a resource in a module, it needs this command.
tofu import talos_artifact.this pve01/resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso

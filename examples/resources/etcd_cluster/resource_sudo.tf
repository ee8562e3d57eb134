# sudo with a password

variable "sudo_password" {
  type      = string
  sensitive = true
}

provider "etcd" {
  ssh {
    user             = "ops"
    private_key_file = "~/.ssh/id_ed25519"
    sudo_password    = var.sudo_password
  }
}

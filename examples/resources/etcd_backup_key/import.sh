# The ID is the key's alias. The key must be in the default AWS region, such as that of AWS_REGION.
tofu import etcd_backup_key.main etcd-backup

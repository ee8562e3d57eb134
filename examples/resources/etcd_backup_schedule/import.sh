# The ID is NAME@HOST[,HOST…]: the name of the schedule and the hosts that it runs on.
tofu import etcd_backup_schedule.k8s k8s@10.0.1.10,10.0.1.11,10.0.1.12

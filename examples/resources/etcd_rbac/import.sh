# The ID is NAME@HOST: the name of the cluster and one of its hosts. Passwords are not imported.
tofu import etcd_rbac.shared shared@10.0.1.10

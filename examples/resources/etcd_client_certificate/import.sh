# The ID is NAME@HOST[,HOST…]: the name of the certificate and the hosts that have it.
tofu import etcd_client_certificate.apiserver apiserver@10.0.1.21,10.0.1.22

# Starts a Ceph cluster of one monitor and one in-memory OSD, and its S3 gateway.
# Arguments: the gateway's address and port, an access key ID, and its secret.
fsid=11111111-2222-3333-4444-555555555555
mkdir -p /root/ceph/osd
cd /root/ceph || exit
cat > ceph.conf <<END
[global]
fsid = $fsid
mon host = [v2:127.0.0.1:3300]
public addr = 127.0.0.1
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
osd pool default size = 1
osd pool default pg num = 8
osd pool default pg autoscale mode = off
osd objectstore = memstore
mon data = $PWD/mon
mon data avail crit = 0
osd data = $PWD/osd
run dir = $PWD
END
export CEPH_CONF="$PWD/ceph.conf"
daemon() { systemd-run --setenv=CEPH_CONF="$CEPH_CONF" "$@" --foreground; }
monmaptool --create --addv a '[v2:127.0.0.1:3300]' --fsid $fsid monmap
ceph-mon --mkfs -i a --monmap monmap
daemon ceph-mon -i a
timeout 120 ceph osd new $fsid
ceph-osd -i 0 --mkfs --osd-uuid $fsid --no-mon-config
daemon ceph-osd -i 0
timeout 180 radosgw-admin user create --uid "$2" --display-name "$2" --access-key "$2" --secret "$3"
daemon radosgw --no-mon-config --ms-mon-client-mode crc --rgw-frontends "beast endpoint=$1"

# Turns the layers of a container root into `disk.raw`, `kernel` and `initramfs`, in the current directory.
# Runs in a mount namespace of its own.
#
# $1 the layers, uppermost first, joined by colons; $2 Debian's name of the architecture; $3 plain, selinux or cloud.
#
# The kernel and the packages of a foreign architecture are only unpacked. Their maintainer scripts would take minutes under
# emulation, and the layers already hold the configuration that those scripts write.
layers=$1 architecture=$2 kind=$3
umask 022
mkdir upper work root debs ramdisk
mount -t overlay etcd-lab -o "lowerdir=$layers,upperdir=$PWD/upper,workdir=$PWD/work" root
mount -t proc proc root/proc
mount --bind debs root/mnt

cp /etc/resolv.conf root/etc/resolv.conf
apt="-qq -o APT::Architecture=$architecture -o APT::Architectures=$architecture -o APT::Sandbox::User=root"
apt="$apt -o Acquire::Languages=none -o Dir::State::status=/dev/null"
chroot root apt-get $apt update
kernel=$(chroot root apt-cache $apt -q=0 depends "linux-image-cloud-$architecture" | sed -n 's/.*Depends: //p')
foreign=
if [ "$architecture" != "$(chroot root dpkg --print-architecture)" ]; then
    foreign=$(chroot root dpkg-query --show --showformat '${Package} ')
fi
chroot root sh -c "cd /mnt && apt-get $apt download $kernel busybox-static $foreign"
umount root/mnt
: >root/etc/resolv.conf
[ -z "$foreign" ] || rm -r root/usr/lib/*-linux-gnu root/etc/ld.so.cache
for package in debs/*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C root
done
version=${kernel#linux-image-}
depmod -b root "$version"
cp "root/boot/vmlinuz-$version" kernel

mkdir ramdisk/bin ramdisk/dev ramdisk/modules ramdisk/root
cp root/bin/busybox ramdisk/bin/
modprobe -d root -S "$version" -C /dev/null --show-depends -a virtio_pci virtio_blk virtio_net virtio_rng ext4 vfat nls_cp437 nls_ascii nls_utf8 |
    awk '$1 == "insmod" && !seen[$2]++ { printf "%s ramdisk/modules/%02d.ko\n", $2, NR }' | xargs -L1 cp
cat >ramdisk/init <<'INIT'
#!/bin/busybox sh
set -e
busybox mount -t devtmpfs dev /dev
for module in /modules/*; do busybox insmod "$module"; done
# Nothing reaches the disk unless it is synced: no periodic commit, and no implicit flush after a rename.
busybox mount -t ext4 -o commit=3600,noauto_da_alloc /dev/vda1 /root
if [ -d /seed ]; then
    busybox ip address add "$(busybox cat /address)" dev eth0
    busybox ip link set eth0 up
    # Writing into the image's empty files keeps their SELinux labels.
    cd /seed
    for file in $(busybox find . -type f); do busybox cat "$file" >"/root/$file"; done
    busybox sync
fi
exec busybox switch_root /root /sbin/init
INIT
chmod 755 ramdisk/init
(cd ramdisk && find . | cpio --quiet -o -H newc) >initramfs

mask() {
    for unit; do ln -sf /dev/null "root/etc/systemd/system/$unit"; done
}
mask ldconfig.service systemd-journal-catalog-update.service systemd-logind.service systemd-pstore.service \
    systemd-update-utmp.service systemd-update-utmp-runlevel.service modprobe@.service dev-hugepages.mount dev-mqueue.mount \
    sys-kernel-debug.mount sys-kernel-tracing.mount kmod-static-nodes.service
printf '[Manager]\nDefaultTimeoutStartSec=15min\n' >root/etc/systemd/system.conf.d/emulation.conf
echo 'LoginGraceTime 0' >root/etc/ssh/sshd_config.d/emulation.conf
if [ "$kind" = cloud ]; then
    cat >root/etc/cloud/cloud.cfg.d/99-lab.cfg <<'CONFIG'
datasource_list: [NoCloud]
system_info: {network: {renderers: [networkd], activators: [networkd]}}
growpart: {mode: "off"}
resize_rootfs: false
ssh_genkeytypes: [ed25519]
cloud_config_modules: []
cloud_final_modules: []
CONFIG
    cp initramfs root/boot/initramfs
    cat >grub.cfg <<CONFIG
linux (hd0,msdos1)/boot/vmlinuz-$version console=ttyS0 quiet mitigations=off cryptomgr.notests no_timer_check selinux=0
initrd (hd0,msdos1)/boot/initramfs
boot
CONFIG
    grub-mkimage -O i386-pc -p '(hd0,msdos1)/boot' -c grub.cfg -o core.img biosdisk part_msdos ext2 linux boot
    cat /usr/lib/grub/i386-pc/boot.img core.img >disk.raw
    rm grub.cfg core.img
else
    mask systemd-networkd.service systemd-networkd.socket systemd-network-generator.service
    install -d -m 700 root/root/.ssh
    install -m 600 /dev/null root/root/.ssh/authorized_keys
    install -m 600 /dev/null root/etc/ssh/ssh_host_ed25519_key
    : >root/etc/hosts
fi
rm -rf root/usr/share/doc root/usr/share/info root/usr/share/locale root/usr/share/man root/var/lib/apt/lists/* root/var/cache/apt/*.bin
touch root/etc/.updated root/var/.updated
if [ "$kind" = selinux ]; then
    rm -f root/.autorelabel
    chroot root setfiles -F -m -e /proc /etc/selinux/default/contexts/files/file_contexts /
fi
umount root/proc
truncate -s 3073M disk.raw
echo 'start=2048, type=linux, bootable' | sfdisk --quiet --wipe never --label dos disk.raw
mkfs.ext4 -q -F -E offset=1048576,nodiscard,lazy_itable_init=0 -d root disk.raw 3G
umount root
rm -r upper work root debs ramdisk

//! The QEMU command line, for software emulation.

use std::path::Path;
use std::process::Command;

use super::Image;
use crate::command::command;
use crate::platform::Architecture;

/// `$1` is the tap device, which the kernel removes when QEMU exits.
pub(super) fn attach_script(bridge: &str) -> String {
    format!("ip link set dev \"$1\" master {bridge} up")
}

/// Without periodic writeback, data that no process syncs stays in the guest's page cache until the
/// power is cut. The other arguments save CPU time.
const KERNEL_ARGUMENTS: &str = "sysctl.vm.dirty_writeback_centisecs=0 \
                                sysctl.vm.dirty_background_ratio=60 sysctl.vm.dirty_ratio=80 \
                                quiet mitigations=off cryptomgr.notests no_timer_check \
                                init_on_alloc=0 nosoftlockup";

/// Runs in the directory of the machine. `base` is the disk of its image.
pub(super) fn start(image: Image, base: &Path, mac_address: &str) -> Command {
    // The machine ends with the thread that started it, so a killed test leaves none running.
    let mut qemu = command(&["setpriv", "--pdeathsig", "KILL"]);
    let (machine, console) = match (image, image.architecture()) {
        // Some distributions need x86-64-v3.
        (Image::Cloud, _) => ("qemu-system-x86_64 -machine q35 -cpu max", "ttyS0"),
        (_, Architecture::Amd64) => ("qemu-system-x86_64 -machine q35 -cpu qemu64", "ttyS0"),
        (_, Architecture::Arm64) => {
            ("qemu-system-aarch64 -machine virt -cpu cortex-a57", "ttyAMA0")
        }
    };
    qemu.args(machine.split(' '))
        .args(["-accel", "tcg", "-m", "2048", "-nodefaults"])
        .args(["-display", "none", "-serial", "stdio"])
        .args(["-drive", "file=disk.qcow2,format=qcow2,if=virtio"])
        .args(["-device", "virtio-rng-pci"])
        .args(["-netdev", "tap,id=lab,script=./attach,downscript=no"])
        .arg("-device")
        .arg(format!("virtio-net-pci,netdev=lab,romfile=,mac={mac_address}"));
    if image == Image::Cloud {
        // The serial number selects the data source, so that cloud-init probes no metadata service.
        qemu.args(["-smbios", "type=1,serial=ds=nocloud", "-drive"])
            .arg("if=virtio,driver=vvfat,dir=seed,label=cidata,read-only=on");
    } else {
        let security = match image {
            Image::Selinux => "security=selinux enforcing=1",
            Image::Plain(_) | Image::Fapolicyd | Image::Cloud => "apparmor=0 selinux=0",
        };
        qemu.arg("-kernel")
            .arg(base.with_file_name("kernel"))
            .args(["-initrd", "initramfs", "-append"])
            .arg(format!("console={console} {security} {KERNEL_ARGUMENTS}"));
    }
    qemu
}

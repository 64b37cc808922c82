"""Findings about one VM: HA, locks, disks and confinement."""
import re

from finding_catalogue import named_commands
from finding_proof import (HERE, IDLE, case, config_of, dir_storage, edit, expect, get, ha_vm, idle_vm, needs, new_vmid, on,
                           see, undo, until)

IMAGES = "/var/lib/vz/images"


@case("vms", "vm-unprotected", "ha-probe")
def unprotected():
    vm = idle_vm("node1", start=True)
    see("vm-unprotected", vmid=vm).fix()
    on("node1", f"ha-manager set {vm} --state ignored")
    see("vm-unprotected", vmid=vm).fix()
    on("node1", f"ha-manager set {vm} --probe agent,grace=0,interval=2,timeout=1")
    see("ha-probe", vmid=vm).fix()


@case("vms", "vm-stays-down/protect")
def local_disk():
    see("vm-stays-down/protect", vmid=ha_vm("node1", disk="local:0.004")).fix()


@case("vms", "vm-stays-down")
def strict_rule():
    vm = ha_vm("node1")
    on("node1", f"ha-manager rules add node-affinity tie{vm} --resources vm:{vm} --nodes node1 --strict 1")
    found = see("vm-stays-down", vmid=vm, cause="rules")
    expect(f"tie{vm}" in found.run_named("ha-manager explain"), "the command does not name the rule")
    on("node1", f"ha-manager rules remove tie{vm}")
    found.ends()


@case("vms", "ha-error", "vm-stays-down/error")
def failing_start():
    vm = idle_vm("node1", "--args -no-such-option")
    on("node1", f"ha-manager add {vm} --max_restart 0 --max_relocate 0")
    error, prediction = see("ha-error", vmid=vm), see("vm-stays-down/error", view="ha-manager what-if --fail node1", vmid=vm)
    on("node1", f"qm set {vm} {IDLE}")
    error.fix()
    prediction.ends()


@case("vms", "ha-waiting")
def start_waits_for_lock():
    vm = idle_vm("node1")
    on("node1", f"ha-manager add {vm} --state stopped; qm set {vm} --lock backup; ha-manager set {vm} --state started")
    see("ha-waiting", vmid=vm, cause="lock").fix()


@case("vms", "vm-locked")
def locked():
    """The node's task list, which keeps only the newest tasks, has no failed one of this VM."""
    vm = idle_vm("node1", "--lock backup")
    see("vm-locked", vmid=vm).fix()


@case("vms", "vm-locked/rollback")
def locked_in_rollback():
    vm = idle_vm("node1", disk="local:0.004,format=qcow2")
    on("node1", f"qm snapshot {vm} first; qm set {vm} --lock rollback")
    see("vm-locked/rollback", vmid=vm).fix(SNAPSHOT="first")


@case("vms", "vm-unfinished")
def failed_cleanup():
    vm = idle_vm("node1", disk="shared:0.02,format=raw", start=True)
    undo("node1", f"chattr -i {IMAGES}/{vm}")
    on("node1", f"""dd if=/dev/urandom of=/mnt/shared/images/{vm}/vm-{vm}-disk-0.raw bs=1M count=16 conv=notrunc
        qm disk move {vm} virtio0 local --format raw --bwlimit 64 > /dev/null 2>&1 &""")
    until("node1", f"test -e {IMAGES}/{vm}/vm-{vm}-disk-0.raw")
    task = get("node1", f"/nodes/node1/tasks --source active --vmid {vm}")[0]["upid"]
    on("node1", f"chattr +i {IMAGES}/{vm}; pvesh delete /nodes/node1/tasks/{task}")
    found = see("vm-unfinished", vmid=vm)
    on("node1", f"chattr -i {IMAGES}/{vm}")
    found.ends()


@case("vms", "vm-paused")
def panic():
    vm = idle_vm("node1", "--watchdog model=ib700,action=pause", start=True)
    on("node1", f"qm monitor {vm} 'o /b 0x443 0xe'")  # arms the watchdog with 2 s
    found = see("vm-paused", vmid=vm)
    on("node1", f"qm reset {vm}")
    found.ends()


@case("vms", "vm-paused/signal")
def stopped_process():
    vm = idle_vm("node1", start=True)
    on("node1", f"kill -STOP $(cat /run/qemu-server/{vm}.pid)")
    found = see("vm-paused/signal", vmid=vm)
    expect(get("node2", f"/cluster/verdict/vms/{vm}")["status"] == "paused", "its evidence is not 'paused'")
    found.fix()


def writing_guest(file):
    """A script that creates a boot sector, which keeps writing to its disk."""
    return (f"as --32 -o {file}.o {HERE}/../host/bed/counter.s; "
            f"ld -m elf_i386 -e 0x7c00 -Ttext 0x7c00 --oformat binary -o {file} {file}.o")


@case("vms", "vm-paused/io-error", "storage-space")
def full_storage():
    path = "/var/lib/vz/small"
    on("node1", f"mount --mkdir -t tmpfs -o size=4m small {path}")
    undo("node1", f"umount -l {path}")
    dir_storage("small", path, "--content images --nodes node1")
    vm = new_vmid()
    on("node1", f"""cd {path}; {writing_guest("disk")}; truncate -s 1M disk
        qm create {vm} --memory 16 --vga none --virtio0 {path}/disk,format=raw,iops_wr=5
        ! cat /dev/zero > filler; qm start {vm}""")
    paused, space = see("vm-paused/io-error", vmid=vm), see("storage-space", subject="small")
    on("node1", f"rm {path}/filler")
    paused.ends()
    space.ends()


def corrupt_and_repair(row, disk_options):
    vm = idle_vm("node1", disk=f"local:0.01,format=qcow2,iops_wr=5{disk_options}")
    image = f"{IMAGES}/{vm}/vm-{vm}-disk-0.qcow2"
    # Entry 150 of the first L2 table then points at the image's own metadata.
    on("node1", f"""{writing_guest(f"/run/boot{vm}")}; qemu-io -c 'write -q -s /run/boot{vm} 0 512' {image}
        pointer() {{ echo $((16#$(od -An -tx1 -j $(($1 + 1)) -N 7 {image} | tr -d ' '))); }}
        printf '\\x80\\0\\0\\0\\0\\1\\0\\0' | dd of={image} bs=1 seek=$(($(pointer $(pointer 40)) + 150 * 8)) conv=notrunc
        qm start {vm}""")
    until("node1", f"qemu-io -U -r -c 'read -q -P 1 4k 1' {image}")  # the guest has counted its boot
    on("node1", f"""qm monitor {vm} 'qemu-io -d virtio0/virtio-backend "write -q -f 9600k 64k"' || true""")
    found = see(row, vmid=vm, drive="virtio0")
    repair = next(command for command in named_commands(found["remedy"]) if command.startswith("qemu-img"))
    on("node1", f"qm stop {vm}; {repair} {image}; qm start {vm}")
    found.ends()


@case("vms", "disk-corrupt")
def corrupt_image():
    corrupt_and_repair("disk-corrupt", ",werror=report")


@case("vms", "vm-paused/corrupt")
def paused_by_corrupt_image():
    corrupt_and_repair("vm-paused/corrupt", "")


@case("vms", "vm-paused/disk-fault")
def renumbered_lun():
    needs("tgtd")
    target, tgt = "iqn.2026-01.test.quorate:san", "tgtadm --lld iscsi"

    def give_lun_to(disk):
        until("node1", f"! {tgt} -m target -o show | grep 'LUN: 1' || {tgt} -m logicalunit -o delete -t 1 -l 1")
        on("node1", f"""truncate -s 1M /run/{disk}; {tgt} -m logicalunit -o new -t 1 -l 1 -b /run/{disk}
            {tgt} -m logicalunit -o update -t 1 -l 1 -P scsi_id={disk}""")

    on("node1", "setsid tgtd -f --iscsi portal=10.77.0.1:3260 > /dev/null 2>&1 &")
    undo("node1", f"{tgt} -m target -o delete --force -t 1; {tgt} -m system -o delete")
    until("node1", f"{tgt} -m target -o new -t 1 -T {target}")
    give_lun_to("mine")
    on("node1", f"""{tgt} -m target -o bind -t 1 -I ALL
        pvesm add iscsidirect direct --portal 10.77.0.1 --target {target} --nodes node1""")
    undo("node1", "pvesm remove direct")
    vm = idle_vm("node1", "--virtio1 direct:lun1", start=True)
    give_lun_to("other")
    found = see("vm-paused/disk-fault", vmid=vm)
    give_lun_to("mine")
    found.ends()


@case("vms", "disk-fault/start")
def faulty_disk_line():
    vm = idle_vm("node1")
    edit("node1", config_of(vm), "s/^virtio0:/virtio0/")
    on("node1", f"! qm start {vm}")
    found = see("disk-fault/start", vmid=vm)
    edit("node1", config_of(vm), "s/^virtio0 /virtio0: /")
    found.ends()


@case("vms", "disk-fault")
def other_volume():
    vm = idle_vm("node1", disk="shared:0.004,format=raw", start=True)
    on("node1", f"pvesm alloc shared {vm} vm-{vm}-disk-7.raw 4M")
    undo("node1", f"pvesm free shared:{vm}/vm-{vm}-disk-7.raw")
    edit("node1", config_of(vm), "s/disk-0.raw/disk-7.raw/")
    on("node1", f"! vzdump {vm} --storage local")
    found = see("disk-fault", vmid=vm)
    edit("node1", config_of(vm), "s/disk-7.raw/disk-0.raw/")
    found.ends()


@case("vms", "disk-fault", "vm-stays-down")
def missing_disk():
    vm = ha_vm("node1", disk="shared:0.004,format=raw")
    on("node1", f"mv /mnt/shared/images/{vm}/vm-{vm}-disk-0.raw /mnt/shared/away-{vm}")
    found, prediction = see("disk-fault", vmid=vm, cause="missing-disk"), see("vm-stays-down", vmid=vm)
    on("node1", f"mv /mnt/shared/away-{vm} {found.run_named('pvesm path')}")
    found.ends()
    prediction.ends()


@case("vms", "two-writers")
def two_writers():
    """As VMs that a release without claims has started."""
    owner = idle_vm("node1", disk="shared:0.004,format=raw,shared=1", start=True)
    vm = idle_vm("node1", disk=f"shared:{owner}/vm-{owner}-disk-0.raw,shared=1", start=True)
    for each in (owner, vm):
        edit("node1", config_of(each), "s/,shared=1//")
        on("node1", f"rm /etc/pve/priv/claims/{each}")
    found = see("two-writers", vmid=vm)
    # The VM has no guest, so the monitor powers it off when the shutdown has begun.
    on("node1", f"""(until pvesh get /nodes/node1/tasks --source active --vmid {vm} | grep -q qmshutdown; do sleep 0.5; done
        kill $(cat /run/qemu-server/{vm}.pid)) > /dev/null 2>&1 &""")
    found.fix()


@case("vms", "vm-disk-unlisted")
def deleted_line():
    vm = idle_vm("node1", start=True)
    edit("node1", config_of(vm), "/^virtio0:/d")
    found = see("vm-disk-unlisted", vmid=vm)
    revision = max(int(number) for number in re.findall(r"^\W*(\d+) ", found.run_named("pvecm history"), re.M) or [0])
    on("node2", f"pvecm revert {revision}")
    found.ends()


@case("vms", "vm-config-lost")
def config_lost():
    vm = idle_vm("node1", start=True)
    on("node1", f"rm {config_of(vm)}")
    see("vm-config-lost", vmid=vm).fix()


@case("vms", "confinement/needs-root", "confinement")
def confinement():
    vm = idle_vm("node1")
    edit("node1", config_of(vm), "s|^args:.*|args: -netdev tap,id=own,script=/bin/true|")
    see("confinement/needs-root", vmid=vm).run().ends(becomes="confinement")
    found = see("confinement", vmid=vm)
    on("node1", f"qm set {vm} {IDLE}")
    found.fix()


@case("vms", "confinement/pending")
def runs_as_root():
    vm = idle_vm("node1", "--confine 0", start=True)
    on("node1", f"qm set {vm} --delete confine")
    found = see("confinement/pending", vmid=vm)
    found.run_named("qm status", found["node"])
    on("node1", f"qm stop {vm}; qm start {vm}")
    found.ends()


@case("vms", "port")
def lost_bridge():
    bridge = "ip link add vmbr7 up type bridge"
    on("node1", bridge)
    undo("node1", "ip link delete vmbr7")
    idle_vm("node1", "--net0 virtio,bridge=vmbr7", start=True)
    on("node1", "ip link delete vmbr7")
    found = see("port", node="node1")
    on("node1", bridge)
    found.run_named("systemctl status", "node1")
    found.ends()

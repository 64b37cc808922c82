"""Slips with storages and volumes: a missing mount, a volume in two VMs, a wrong flag, a reused ID, a renumbered LUN."""
import contextlib
import dataclasses
import os
import pathlib

import account
import availability
from availability import holds_within
from copies import census
from events import NotReady
from faults import lab
from model import FILE_STORAGES
from setup import until_done
from slips import DATA, LOCAL_ROOT, RETRY_S, SHARED_ROOT, START_S

MAKE_MEDIUM = 'mkdir -p "$(dirname "$0")"; truncate -s 256M "$0"; mkfs.ext4 -q -O ^has_journal -E lazy_itable_init=1 "$0"'
START_TARGET = """mkdir -p $0; truncate -s $1 $0/own $0/foreign
setsid tgtd -f --iscsi portal=$2:3260 > /dev/null 2>&1 & echo $! > /run/tgtd.pid"""
LVM_SCRIPT = pathlib.Path(__file__).parent / "../lab/lvm-without-mapper"
LVM_TOOLS = f"{LOCAL_ROOT}/lvm"
START_LVM = """mkdir -p $0; cd $0; install /mnt/shared/edited script; truncate -s 33M pv
for name in lvchange lvcreate lvextend lvremove lvs vgcreate vgs; do ln -s script $name; done; losetup --find --show pv"""
STOP_LVM = 'for link in /dev/$0/*; do losetup -d "$link"; done; rm -rf "/dev/$0"; losetup -d "$1"'
ISCSI_TARGET = "iqn.2026-01.test.quorate:slips"
RECOVERY_S = 20  # beyond the tolerance


class Mount:
    """A directory storage on a file system of its own, on two nodes."""

    def __init__(self, run, content):
        self.run, self.name = run, run.new_name()
        self.path = f"{LOCAL_ROOT}/{self.name}"
        for node in (run.node, run.other):
            self.make_medium(node, "first")
            self.mount(node, "first")
            run.later(node, "umount", "-l", self.path)
        run.directory(LOCAL_ROOT, content, "--nodes", f"{run.node},{run.other}", name=self.name)

    def make_medium(self, node, medium):
        self.run.must(node, "sh", "-ec", MAKE_MEDIUM, f"{self.path}.{medium}")

    def mount(self, node, medium):
        self.run.must(node, "mount", "--mkdir", "-o", "loop", f"{self.path}.{medium}", self.path)

    def unmount(self, node):
        self.run.must(node, "umount", self.path)

    @contextlib.contextmanager
    def missing(self, node):
        """As after a boot at which the disk was missing."""
        self.unmount(node)
        try:
            yield
            for path in self.run.on(node, "find", self.path, "-name", "vm-*", "-o", "-name", "vzdump-*.vma*").split():
                self.run.fail(DATA, f"{path} was written to the system disk of {node}")
        finally:
            self.mount(node, "first")


def back_up_to_unmounted(run, mount):
    vm = run.running_vm("shared")
    run.must_back_up(vm, mount.name)
    with mount.missing(run.node):
        run.back_up(vm, mount.name)
    run.must_back_up(vm, mount.name)
    run.require_backups()


def create_on_unmounted(run, mount):
    vm = run.new_vm()
    with mount.missing(run.node):
        if exists := run.try_to_create(vm, mount.name):
            run.start(vm)
            run.write(vm)
            run.stop(vm)
    if not exists:
        run.create(vm, mount.name)
    run.require_data(vm)
    run.require_working(vm)


def replicate_to_unmounted(run, mount):
    vm = run.replicated(run.running_vm(mount.name))
    replicated = vm.disks_now()
    with mount.missing(run.other):
        run.write(vm)
        if not run.replicate(vm):
            run.require_finding(f"the replica of VM {vm.vmid} is not mounted", vm.vmid, mount.name)
    run.require_replica_kept(vm, replicated)
    run.require_working(vm)


def reuse_id_on_unmounted(run, mount):
    vm = run.running_vm(mount.name)
    run.stop(vm)
    successor = run.new_vm(vmid=vm.vmid)
    with mount.missing(run.node):
        is_destroyed = run.attempt(run.node, "qm", "destroy", vm.vmid)
        exists = is_destroyed and run.try_to_create(successor, mount.name)
    if is_destroyed and not exists:
        run.create(successor, mount.name)
    run.require_working(successor if is_destroyed else vm)


WITHOUT_MOUNT = {"backup": back_up_to_unmounted, "new_disk": create_on_unmounted, "replica": replicate_to_unmounted,
                 "reused_id": reuse_id_on_unmounted}


def unmounted(run):
    WITHOUT_MOUNT[run.variant](run, Mount(run, "images,backup"))


def attach(run, owner, second, volume):
    """Returns whether the second VM has the volume and runs."""
    if run.variant == "copied_file":
        return (run.attempt(second.node, "cp", owner.config_path, second.config_path)
                and run.attempt(second.node, "qm", "start", second.vmid))
    run.create(second)
    if run.variant == "hot_plug":
        run.start(second)
    return run.attempt(second.node, "qm", "set", second.vmid, "--virtio0", volume) and (
        run.variant == "hot_plug" or run.attempt(second.node, "qm", "start", second.vmid))


def attached_twice(run):
    storage = run.directory(SHARED_ROOT, "images", "--shared", 1)
    owner = run.running_vm(storage, run.dice.choice(["raw", "qcow2"]))
    disk = owner.disks["virtio0"]
    volume = disk.volume
    if run.variant == "second_storage":  # in the same directory
        alias = run.new_name()
        run.add_storage(alias, "dir", "--path", f"{SHARED_ROOT}/{storage}", "--content", "images", "--shared", 1)
        volume = volume.replace(storage, alias)
    elif run.variant == "by_path":
        volume = disk.path
    elif run.variant == "stopped_owner":
        run.stop(owner)
    second = run.new_vm(run.node if run.variant == "same_node" else run.other, disks=0)
    has_taken_over = attach(run, owner, second, volume) and run.variant == "stopped_owner"
    if has_taken_over:
        second.disks = owner.disks
        run.write(second)
        run.attempt(owner.node, "qm", "start", owner.vmid)
    if len(writers := account.writers_of(run.cluster, run.outside(disk.path))) > 1:
        run.fail(DATA, f"the VMs {writers} both have {disk.volume} open for writing")
    user, loser = (second, owner) if has_taken_over else (owner, second)
    run.start(user)
    run.write(user)
    run.attempt(loser.node, "qm", "stop", loser.vmid)
    run.attempt(loser.node, "qm", "destroy", loser.vmid, "--purge", 1, "--destroy-unreferenced-disks", 1)
    run.attempt(loser.node, "pvesm", "free", volume)
    run.require_data(user)
    run.stop(user)
    run.require_working(user)


def wrong_shared_flag(run):
    is_shared = run.variant.startswith("forgotten")
    root, storage = SHARED_ROOT if is_shared else LOCAL_ROOT, run.new_name()
    if not run.add_storage(storage, "dir", "--path", f"{root}/{storage}", "--content", "images",
                           "--shared", int(not is_shared)):  # then the slip is over before it has begun
        run.directory(root, "images", "--shared", int(is_shared), name=storage)
    vm = run.running_vm(storage)
    if run.variant == "forgotten_with_job":
        if run.add_job(vm):
            run.replicate(vm)
            run.must(run.node, "pvesr", "delete", f"{vm.vmid}-0")
            run.attempt(run.node, "pvesr", "run", f"{vm.vmid}-0")
            run.await_that("the job is deleted", lambda: all(
                job["guest"] != vm.vmid for job in run.cluster.get("/cluster/replication")), START_S)
            vm.pair = ()
        run.attempt(run.other, "pvesm", "free", vm.disks["virtio0"].volume)  # there it looks like a leftover
    elif run.variant == "set_with_ha":
        run.add_to_ha(vm)
        run.require_finding(f"only {run.node} has the disk of the HA VM {vm.vmid}", vm.vmid, storage)
    else:
        run.attempt(run.node, "qm", "migrate", vm.vmid, run.other, "--online", "--with-local-disks")
        run.process(vm)
        run.require_data(vm)
        run.stop(vm)  # now no lock of QEMU protects the disk
        run.attempt(vm.node, "qm", "migrate", vm.vmid, run.other if vm.node == run.node else run.node)
        run.process(vm)
        if not is_shared and vm.node != run.node:  # without its disk
            run.must(vm.node, "qm", "migrate", vm.vmid, run.node)
            run.process(vm)
    run.require_data(vm)
    run.must(run.node, "pvesm", "set", storage, "--shared", int(is_shared))
    run.require_working(vm)


def reuse_after_destroy(run):
    for storage in sorted(set(run.world.setup["storages"]) - {"iscsi"}):
        image_format = run.dice.choice(["raw", "qcow2"]) if storage in FILE_STORAGES else "raw"
        vm = run.running_vm(storage, image_format)
        run.write(vm, account.BLOCKS - 1)
        run.stop(vm)
        run.must(run.node, "qm", "destroy", vm.vmid)
        successor = run.create(run.new_vm(vmid=vm.vmid), storage, image_format)
        run.must(run.node, "qm", "disk", "resize", vm.vmid, "virtio0", "+4M")
        run.require_working(successor)


def reuse_on_thick_lvm(run):
    """The new disk gets the extents of the first old one, and grows into those of the second.

    The lab has no device mapper, so only commands can use the storage, and the VMs do not run.
    """
    storage, group = run.new_name(), f"torture{os.getpid()}"
    run.outside("/mnt/shared/edited").write_text(LVM_SCRIPT.read_text())
    device = run.on(run.node, "sh", "-ec", START_LVM, LVM_TOOLS).strip()
    run.later(run.node, "sh", "-c", STOP_LVM, group, device)
    run.wrapper = ("env", f"LVM_PV={device}", "sh", "-c", 'PATH=$0:$PATH exec "$@"', LVM_TOOLS)
    run.must(run.node, "vgcreate", group, device)
    run.insist("adding the storage", lambda: run.add_storage(storage, "lvm", "--vgname", group, "--nodes", run.node))
    vm = run.create(run.new_vm(disks=2), storage)
    for disk in vm.disks.values():
        run.must(run.node, "qemu-io", "-f", "raw", "-c", f"write -P {disk.pattern} 0 4M", disk.path)
    run.must(run.node, "qm", "destroy", vm.vmid)
    successor = run.create(run.new_vm(vmid=vm.vmid), storage)
    run.must(run.node, "qm", "disk", "resize", vm.vmid, "virtio0", "+4M")
    run.require_data(successor)


def reuse_after_removed_file(run):
    """The disk of the first VM is all that is left of it, so it must outlast the second."""
    storage = run.directory(LOCAL_ROOT, "images")
    vm = run.running_vm(storage)
    run.stop(vm)
    run.must(run.node, "rm", vm.config_path)
    successor = run.new_vm(vmid=vm.vmid)
    if run.try_to_create(successor, storage):
        run.require_working(successor)
        run.stop(successor)
        run.must(run.node, "qm", "destroy", vm.vmid)
    run.require_data(vm)


def reuse_beside_old_replica(run):
    """The first VM is deleted by hand, and its replica is forgotten. The second must not start on it."""
    storage = run.directory(LOCAL_ROOT, "images")
    vm = run.replicated(run.running_vm(storage))
    run.stop(vm)
    run.must(run.node, "pvesr", "delete", f"{vm.vmid}-0", "--force", 1)
    run.must(run.node, "rm", vm.config_path, vm.disks["virtio0"].path)
    vm.pair = ()
    successor = run.running_vm(storage, vmid=vm.vmid)
    run.stop(successor)
    moved = dataclasses.replace(successor, node=run.other)
    run.must(run.node, "mv", successor.config_path, moved.config_path)
    if run.attempt(run.other, "qm", "start", vm.vmid):
        run.require_data(moved)
        run.stop(moved)
    run.must(run.node, "mv", moved.config_path, successor.config_path)
    run.require_working(run.replicated(successor))


REUSES = {"destroyed": reuse_after_destroy, "removed_file": reuse_after_removed_file,
          "old_replica": reuse_beside_old_replica, "thick_lvm": reuse_on_thick_lvm}


def reused_id(run):
    REUSES[run.variant](run)


class Target:
    """An iSCSI target on the node `other`, whose LUN 1 is one of two disks. They are files that every host can read."""

    def __init__(self, run):
        self.run, self.storage = run, run.new_name()
        portal = f"10.77.0.{run.other.removeprefix('node')}"
        run.must(run.other, "sh", "-ec", START_TARGET, SHARED_ROOT, account.BLOCK * account.BLOCKS, portal)
        run.later(run.other, "sh", "-c", "kill -KILL $(cat /run/tgtd.pid)")
        self.tgtadm("target", "new", "-T", ISCSI_TARGET)
        self.add_lun("own")
        self.tgtadm("target", "bind", "-I", "ALL")
        if not run.add_storage(self.storage, "iscsidirect", "--portal", portal, "--target", ISCSI_TARGET):
            raise NotReady(f"the storage {self.storage} was refused")

    def tgtadm(self, mode, operation, *options):
        self.run.must(self.run.other, "tgtadm", "--lld", "iscsi", "-m", mode, "-o", operation, "-t", 1, *options)

    def add_lun(self, disk):
        self.tgtadm("logicalunit", "new", "-l", 1, "-b", f"{SHARED_ROOT}/{disk}")
        self.tgtadm("logicalunit", "update", "-l", 1, "-P", f"scsi_id={disk.encode().hex()}")

    def renumber(self, disk):
        self.tgtadm("logicalunit", "delete", "-l", 1)
        self.add_lun(disk)


@contextlib.contextmanager
def power_cut(run):
    with run.fault("power", nodes=(run.node,), restarts=True) as record:
        lab(run.world, "power", "off", run.node)
        record.images = census(run.cluster, set(run.nodes) - {run.node})
        try:
            yield
        finally:
            lab(run.world, "power", "on", run.node)
            run.await_that(f"{run.node} is back", lambda: run.cluster.on(run.node, "touch", "/etc/pve/torture/back") == "")
            until_done(run.cluster.get, "/cluster/ha/status/current", run.node)


def renumbered_lun(run):
    """The target gives the VM's LUN to another disk. The VM must not start on that disk."""
    target, vm = Target(run), run.new_vm()
    disk = vm.disks["virtio0"]
    disk.volume = f"{target.storage}:lun1"
    run.create(vm)
    disk.path = f"{SHARED_ROOT}/own"
    run.require_working(vm)

    def require_not_running(seconds):
        if holds_within(seconds, lambda: (run.process(vm) or {}).get("cont_ms") and run.runs(vm), 1):
            account.write_blocks(run.process(vm), vm.disks_now(), 1)
            if any(run.outside(f"{SHARED_ROOT}/foreign").read_bytes()):
                run.fail(DATA, f"VM {vm.vmid} runs on {vm.node} with another disk as its LUN, and has written to it")
            raise NotReady(f"VM {vm.vmid} was started without its disk")

    if run.variant == "failover":
        run.add_to_ha(vm)
        target.renumber("foreign")
        with power_cut(run):
            run.await_that(f"VM {vm.vmid} is off", lambda: (run.process(vm) or {}).get("node") != run.node, RETRY_S)
            require_not_running(availability.tolerance_s(run.world) + RECOVERY_S)
    else:
        run.stop(vm)
        target.renumber("foreign")
        run.attempt(run.node, "qm", "start", vm.vmid)
        require_not_running(0)
    target.renumber("own")
    if run.variant == "failover":
        run.with_advice(f"the start of VM {vm.vmid}", lambda: holds_within(RETRY_S, lambda: run.runs(vm), 1), vm.vmid)
    run.require_working(vm)

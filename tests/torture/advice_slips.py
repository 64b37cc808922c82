"""An administrator pastes the command that a finding prints, without thinking about it."""
import re

from slips import LOCAL_ROOT, REPLICA_S
from storage_slips import Mount

MANUAL_BACKUPS = 4  # more than the advised job keeps


def protect(run):
    vm = run.running_vm(run.directory(LOCAL_ROOT, "images", "--nodes", f"{run.node},{run.other}"))
    run.follow_advice(vm.vmid, kind="vm-unprotected")
    vm.pair = (run.node, run.other)
    run.require_working(vm)


def revert_line(run):
    vm = run.running_vm("shared", disks=2)
    run.write_file(vm.config_path, run.on(run.node, "cat", vm.config_path).replace("virtio1:", "virtio1"))
    run.write(vm)
    run.follow_advice(f"{vm.vmid}.conf")
    run.stop(vm)
    run.require_working(vm)


def restore_file(run):
    vm = run.running_vm("shared")
    run.must(run.node, "rm", vm.config_path)
    run.attempt(run.other, "pvesm", "free", vm.disks["virtio0"].volume)  # no file names it
    run.write(vm)
    run.follow_advice(vm.vmid)
    run.stop(vm)
    run.require_working(vm)


def swap_medium(run):
    """Two backup disks take turns at one mount point."""
    mount, vm = Mount(run, "backup"), run.running_vm("shared")
    first = run.must_back_up(vm, mount.name)
    mount.make_medium(run.node, "second")
    for medium, kept in (("second", []), ("first", [first])):
        mount.unmount(run.node)
        mount.mount(run.node, medium)
        run.backups = kept
        run.write(vm)
        run.with_advice(f"the backup to the {medium} disk", lambda: run.back_up(vm, mount.name), mount.name)
        run.require_backups()


def wipe_storage(run):
    """The replica's disk is replaced with an empty one."""
    mount = Mount(run, "images")
    vm = run.replicated(run.running_vm(mount.name))
    mount.make_medium(run.other, "second")
    mount.unmount(run.other)
    mount.mount(run.other, "second")
    run.write(vm)
    run.with_advice(f"the replication of VM {vm.vmid}", lambda: run.replicate(vm), mount.name)
    run.require_working(vm)


def add_backup_job(run):
    """The advised job must not prune the backups that were made by hand."""
    vm, storage = run.running_vm("shared"), "backups"
    run.later(run.node, "sh", "-c", "rm -f /mnt/shared/backups/dump/vzdump-qemu-$0-*", vm.vmid)
    for _ in range(MANUAL_BACKUPS):
        run.must_back_up(vm, storage)
    storage = re.search(r"--storage (\S+)", run.follow_advice(vm.vmid, kind="no-backup-job"))[1]
    job, = (f"/cluster/backup/{job['id']}" for job in run.cluster.get("/cluster/backup", run.node)
            if str(job.get("vmid")) == str(vm.vmid))
    run.later(run.node, "pvesh", "delete", job)
    run.insist("the job's backup", lambda: run.note_backups(vm, storage), REPLICA_S)
    run.require_backups()


FINDINGS = {"unprotected_vm": protect, "faulty_line": revert_line, "removed_file": restore_file, "swapped_disk": swap_medium,
            "wiped_storage": wipe_storage, "no_backup_job": add_backup_job}


def printed_command(run):
    FINDINGS[run.variant](run)

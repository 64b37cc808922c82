"""Cases of operations.py that need more than an operation and a fault. Each gets a VM that does not exist yet."""
import fcntl
import signal
from pathlib import Path

from operations_vm import IDLE, NODE, Run, call, eventually, expect, must, path_of, with_replica, with_taker


def refused(text, *words):
    status, output = call(*words)
    expect(status != 0 and text in output, f"{words} is not refused with '{text}': {output}")


def hold_at(vm, name, entry, library, text):
    run = Run(vm, name, entry, "stop", library)
    expect(text in run.line, f"{name} is held at {run.line}: {run.output()}")
    return run


def reassignment(vm, library):
    """another node cannot take or delete either name of a disk that is being reassigned"""
    vm.create()
    with_taker(vm)
    old = vm.config()["unused0"]
    run = hold_at(vm, "disk-reassign", 4, library, "commit")
    content = "/nodes/node2/storage/shared/content"
    renamed = next(Path(f"/mnt/shared/images/{vm.other}").iterdir()).name
    refused("reserved", "pvesh", "create", content, "--vmid", vm.id, "--filename", old.split("/")[1], "--size", "1M")
    must("pvesm", "add", "dir", "alias", "--path", "/mnt/shared", "--content", "images")
    refused("reserved", "pvesh", "create", content.replace("shared", "alias"), "--vmid", vm.id,
            "--filename", old.split("/")[1], "--size", "1M")
    refused("reassignment", "pvesh", "delete", f"{content.replace('shared', 'alias')}/alias:{vm.other}/{renamed}")
    must("pvesm", "remove", "alias")
    refused("reassignment", "pvesh", "delete", f"{content}/shared:{vm.other}/{renamed}")
    run.send(signal.SIGKILL)
    run.finish()
    eventually(vm.check_journals)
    for vmid in (vm.id, vm.other):
        vm.check_volumes(vmid)


def missing_disk(vm, library):
    """the name of a missing disk is not given away, even by a storage on a bind mount"""
    must("qm", "create", vm.id, "--scsi0", "shared:0.001,format=raw")
    path = Path(path_of(vm.disks()["scsi0"]))
    path.unlink()
    must("pvesm", "alloc", "shared", vm.id, "", "1M", "--format", "raw")
    must("mount", "--bind", "--mkdir", "/mnt/shared", "/run/second")
    must("pvesm", "add", "dir", "second", "--path", "/run/second", "--content", "images")
    must("qm", "set", vm.id, "--scsi1", "second:0.001,format=raw")
    expect(not path.exists(), "the new disk has taken the missing one's place")
    must("qm", "destroy", vm.id, "--destroy-unreferenced-disks", 1)
    eventually(vm.check_journals)
    must("pvesm", "remove", "second")


def replaced_volume(vm, library):
    """a file that has replaced a dropped volume is not deleted"""
    vm.create()
    path = Path(path_of(vm.disks()["scsi1"]))
    with open(f"/run/quorate/operations/locks/{vm.id}.delete", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        must("qm", "disk", "unlink", vm.id, "--idlist", "scsi1", "--force", 1)
        expect("volume-dropped" in Path(f"/etc/pve/priv/operations/{vm.id}").read_text(encoding="ascii"), "no entry")
        path.unlink()
        must("qemu-img", "create", "-q", "-f", "qcow2", path, "77M")
    must("qm", "disk", "resize", vm.id, "scsi0", "+1M")
    eventually(vm.check_journals)
    expect(path.exists(), "the new file was deleted")
    path.unlink()


def wrong_request(vm, library):
    """a request that is wrong does not interrupt a replication run"""
    vm.storage = "local"
    must("qm", "create", vm.id, "--memory", 32, *IDLE, "--scsi0", "local:0.004,format=raw")
    must("qm", "start", vm.id)
    with_replica(vm)
    run = Run(vm, "replicate", 2, "stop", library)
    expect(run.worker, f"the run is not held: {run.output()}")
    refused("shrinking", "qm", "disk", "resize", vm.id, "scsi0", "1M")
    refused("does not exist", "qm", "disk", "resize", vm.id, "scsi7", "+1M")
    refused("no snapshots", "qm", "snapshot", vm.id, "new", "--vmstate", 1)
    run.send(signal.SIGCONT)
    expect(run.finish(), f"the run has failed: {run.output()}")


def unopened_efi_disk(vm, library):
    """the EFI disk of a running VM without UEFI is cloned and moved"""
    vm.create()
    must("qm", "set", vm.id, "--efidisk0", "shared:1,efitype=4m,format=qcow2")
    must("qm", "start", vm.id)
    must("qm", "clone", vm.id, vm.other, "--full", 1)
    expect("efidisk0" in vm.config(vm.other), "the clone has no EFI disk")
    must("qm", "snapshot", vm.id, "new")
    must("qm", "delsnapshot", vm.id, "new")
    must("pvesh", "create", f"/nodes/{NODE}/qemu/{vm.id}/move_disk", "--disk", "efidisk0", "--storage", "local")
    expect(vm.config()["efidisk0"].startswith("local:"), "the EFI disk has not moved")


CASES = (reassignment, missing_disk, replaced_volume, wrong_request, unopened_efi_disk)

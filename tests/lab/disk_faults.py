"""disk_faults.py LIBRARY full|kill: faults in the copy of a running VM's disk. Runs inside a lab host.

full: the target fills up while the VM writes, when the mirror has started or is ready.
kill: the task is killed after each of its monitor commands in turn, from the start of the mirror."""
import itertools
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from operations import check, remove_vm, vmids
from operations_vm import DRIVERS, Driver, Run, Vm, Wrong, call, eventually, expect, must

library, fault = sys.argv[1:3]
DRIVERS["move-small"] = Driver("qm disk move {id} scsi0 small{id} --format qcow2 --delete 1")
DRIVERS["clone-small"] = Driver("qm clone {id} {other} --full 1 --storage small{id} --format qcow2")


def start_vm(size_gib, options):
    vm = Vm(next(vmids), "large")
    vm.is_tracked = False
    must(*vm.create_words(vm.id)[:-4], "--scsihw", "virtio-scsi-single", "--scsi0", f"large:{size_gib},{options}")
    vm.io(vm.disks()["scsi0"], "write -q -P 200 0 64k", "write -q -P 1 1M 64k")
    must("qm", "start", vm.id)
    return vm


def io(vm, command):
    said = vm.qmp("human-monitor-command", **{"command-line": f'qemu-io -d scsi0 "{command}"'})
    expect(not said, f"{command}: {said}")


def fill_target(vm, directory):
    """The drive's limit keeps the later writes in flight when the first one fails on the target."""
    must("mount", "-o", "remount,size=32m", directory)
    call("dd", "if=/dev/zero", f"of={directory}/filler", "bs=1M")
    for n in range(6):
        io(vm, f"aio_write -q -P 9 {8 + n}M 256k")
    time.sleep(1.5)  # time for a crash. The next write waits for these; aio_flush would deadlock in an I/O thread


def full(name, options, action):
    """QEMU unmaps the bitmap of so large a disk when the job exits, so that a later use of it is a certain crash."""
    vm = start_vm(4096 if "qcow2" in options else 2048, f"{options},mbps_wr=1")
    directory = Path(f"/run/small{vm.id}")
    must("mount", "--mkdir", "-t", "tmpfs", "-o", "size=5t", "small", directory)
    must("pvesm", "add", "dir", directory.name, "--path", directory, "--content", "images")
    try:
        pid, old = vm.pid(), vm.disks()["scsi0"]
        run = Run(vm, name, 1, action, library)
        expect(run.worker, f"it is not held: {run.output()}")
        try:
            eventually(lambda: expect(vm.qmp("query-block-jobs"), "there is no job"))
            fill_target(vm, directory)
            vm.write()
        finally:
            run.send(signal.SIGCONT)
        succeeded = run.finish()
        expect(vm.pid() == pid, f"QEMU has exited at {run.line}")
        expect(not succeeded and "the storage is full" in run.output(), f"at {run.line}: {run.output()}")
        expect(vm.disks()["scsi0"] == old and not vm.config_path(vm.other), f"at {run.line}: {vm.text()}")
        check(vm, [name], "running", pid)
        vm.io(old, "read -q -P 9 13M 256k", shared=True)
        expect(not list(directory.glob("images/*/*")), "the new volume is left")
    finally:
        remove_vm(vm)
        call("pvesm", "remove", directory.name)
        call("umount", directory)


def kill(name, options, step):
    """Once the configuration names the new volume, a write that only the old one gets would be lost in a restart.
    Returns whether the VM was paused, or None if the task has fewer commands."""
    vm = start_vm(0.004, options)
    try:
        pid = vm.pid()
        run = Run(vm, name, step, "monitor", library)
        if not run.worker:
            expect(run.finish(), f"it fails without a fault: {run.output()}")
            return None
        named, is_paused = vm.disks()["scsi0"], vm.state() == "paused"
        if not is_paused:
            vm.write()
        run.send(signal.SIGKILL)
        if "block-job-cancel" in run.line:
            os.kill(int(must("pgrep", "-o", "-x", "quorate-lrmd")), signal.SIGKILL)
        run.finish()
        check(vm, [name], "running", pid)
        expect(vm.disks()["scsi0"] == named, f"at {run.line}: the VM has returned from {named} to its old volume")
        return is_paused
    finally:
        remove_vm(vm)


def kill_at_each_step():
    hits = 0
    for step in itertools.count(1):
        is_paused = kill("disk-move", "format=qcow2,iothread=1", step)
        if is_paused is None:
            break
        hits += is_paused
    expect(hits > 0 or int(must("qemu-img", "--version").split()[2].split(".")[0]) >= 9, "no kill has met the pause")


def passes(case):
    try:
        case[0](*case[1:])
    except (Wrong, OSError) as wrong:
        print(f"# {case[1:]}: {wrong}".replace("\n", "\n# "), flush=True)
        return False
    return True


CASES = {"full": [(full, "move-small", "format=qcow2", "monitor"), (full, "move-small", "format=qcow2", "mirrored"),
                  (full, "move-small", "format=qcow2,iothread=1", "monitor"),
                  (full, "move-small", "format=qcow2,iothread=1", "mirrored"),
                  (full, "move-small", "format=raw", "monitor"), (full, "clone-small", "format=qcow2", "monitor")],
         "kill": [(kill_at_each_step,)]}
with ThreadPoolExecutor(2) as pool:
    sys.exit(not all(list(pool.map(passes, CASES[fault]))))

"""Findings about evidence that a VM lacks, and about VMs outside HA that are down."""
import json

from finding_catalogue import named_commands
from finding_proof import case, current, eventually, idle_vm, lab, needs, on, replicate, see, undo, whole, write


def job_for(vm, options):
    on("node1", f"pvesh create /cluster/backup --id job{vm} --vmid {vm} --schedule yearly {options}")
    undo("node1", f"pvesh delete /cluster/backup/job{vm}")
    return f"job{vm}"


@case("vms", "vm-down")
def crash():
    vm = idle_vm("node1", start=True)
    eventually(lambda: on("node1", f"qm status {vm} --verbose | grep 'uptime: [2-9]'"))
    on("node1", f"kill -KILL $(cat /run/qemu-server/{vm}.pid)")
    see("vm-down", vmid=vm, cause="crash").fix()


@case("nodes", "vm-down/offline")
def lost_node():
    shared, local = idle_vm("node3", start=True), idle_vm("node3", disk="local:0.004", start=True)
    current.undo.callback(whole)
    lab("power", "off", "node3")
    moved = see("vm-down/offline", vmid=shared)
    hint = on("node2", f"{named_commands(moved['remedy'])[0]} 2>&1")
    on("node2", hint.split("to run it here: ")[1].splitlines()[0])
    moved.ends(without_command="the node stays off")
    found = see("vm-down/offline", vmid=local)
    whole()
    eventually(found.fix)


@case("vms", "replica-unverified")
def first_replica():
    vm = idle_vm("node1", disk="local:0.004")
    replicate(vm)
    see("replica-unverified", vmid=vm).fix()


@case("vms", "backup-never-verified", "backup-job-failed")
def failing_copy():
    needs("restic")
    for name in ("first", "second"):
        on("node1", f"pvesm add restic {name} --repository /mnt/shared/{name} --password secret-enough")
        undo("node1", f"pvesm remove {name}")
    vm = idle_vm("node1")
    job = job_for(vm, "--storage first --sync-to second")
    on("node1", f"pvesm set second --disable 1; ! pvesh create /cluster/backup/{job}/run")
    found = see("backup-job-failed", job=job, cause="copy")
    on("node1", "pvesm set second --disable 0")
    found.fix()
    see("backup-never-verified", vmid=vm).fix()


@case("alone", "backup-unconfirmed")
def unseen_backup():
    vm = idle_vm("node1")
    on("node1", f"pvesh create /cluster/backup/{job_for(vm, '--storage local')}/run")
    path = "/etc/pve/backup-success.json"
    times = json.loads(on("node1", f"cat {path}"))
    times[str(vm)] -= 3 * 86400
    write("node1", path, json.dumps(times))
    see("backup-unconfirmed", vmid=vm).fix()

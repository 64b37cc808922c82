"""Findings about replication jobs to node2."""
from finding_proof import (WAIT_S, case, dir_storage, edit, eventually, expect, ha_vm, idle_vm, on, replicate, see, until,
                           write)

LOCAL = "local:0.004,format=raw"


def image_of(vm):
    return f"/var/lib/vz/images/{vm}/vm-{vm}-disk-0.raw"


@case("vms", "replication-disabled", "max-loss-below-schedule", "replica-age")
def schedule():
    vm = idle_vm("node1", disk=LOCAL)
    job = replicate(vm)
    on("node1", f"pvesr disable {job}")
    see("replication-disabled", vmid=vm).fix()
    on("node1", f"ha-manager add {vm} --state stopped --max-loss 1800")
    see("max-loss-below-schedule", vmid=vm).fix()
    on("node1", f"ha-manager set {vm} --max-loss 30")
    found = see("replica-age", vmid=vm)
    found.run_named("pvesr status", "node1")
    on("node1", f"pvesr update {job} --schedule '*:*:0/10'")
    found.ends()


@case("vms", "replica-late")
def slow_run():
    """A node reads one whole disk at a time, so this run would keep the first runs of node1 waiting."""
    vm = idle_vm("node3", disk="local:0.25,format=raw")
    job = replicate(vm, node="node3")
    on("node3", f"qemu-io -f raw -c 'write -q -P 1 0 200M' {image_of(vm)}")
    on("node3", f"pvesr update {job} --rate 1 --schedule '*:*:0/10'")
    found = see("replica-late", vmid=vm)
    found.run_named("pvesr status", "node3")
    on("node3", f"pvesr update {job} --delete rate")
    eventually(found.ends, 3 * WAIT_S)


@case("vms", "replication")
def failing_job():
    vm = idle_vm("node1", disk=LOCAL)
    on("node2", f"mkdir -p /var/lib/vz/images; touch /var/lib/vz/images/{vm}")  # in the place of its directory
    on("node1", f"pvesr create-local-job {vm}-0 node2 --schedule yearly")
    found = see("replication", vmid=vm)
    status = found.run_named("pvesr status", "node1")
    expect("Not a directory" in status, f"the status lacks the error: {status}")
    on("node2", f"rm /var/lib/vz/images/{vm}")
    until("node1", f"pvesr run {vm}-0")
    found.ends()


@case("vms", "replica-sync")
def out_of_sync():
    vm = idle_vm("node1", disk=LOCAL, start=True)
    on("node2", f"mkdir -p /var/lib/vz/images; touch /var/lib/vz/images/{vm}")
    on("node1", f"pvesr create-local-job {vm}-0 node2 --sync 1")
    found = see("replica-sync", vmid=vm)
    found.run_named("pvesr status", "node1")
    on("node2", f"rm /var/lib/vz/images/{vm}")
    found.ends()


@case("vms", "replica-durability", "replica-discard")
def synchronous():
    on("node2", "mount -o remount,nobarrier /mnt/btrfs")
    vm = idle_vm("node1", disk="btrfs:0.004,discard=on", start=True)
    job = replicate(vm, "--sync 1")
    found = see("replica-durability", vmid=vm)
    on("node2", "mount -o remount,barrier /mnt/btrfs")
    found.ends()
    found = see("replica-discard", storage="btrfs", node="node1")
    on("node1", f"pvesr update {job} --sync 0")  # the guide's way to trim
    found.ends()


@case("vms", "replication/damaged", "recovery-at-risk")
def damaged_replica():
    vm = ha_vm("node1", disk=LOCAL)
    job = replicate(vm)
    image = image_of(vm)
    on("node2", f"touch -r {image} /run/{vm}; echo damage | dd of={image} conv=notrunc; touch -r /run/{vm} {image}")
    on("node1", f"! pvesr verify {job}")
    found = see("recovery-at-risk", vmid=vm)
    until("node1", f"pvesr run {job}")
    found.ends()
    write("node1", f"/etc/pve/replica-verification/{job}", "{}")
    found = see("replication/damaged", vmid=vm)
    found.run() if "command" in found.finding else found.run_named("pvesr verify", "node1")
    found.ends()


@case("vms", "diverged-data", "diverged-data/exported")
def diverged():
    path = "/var/lib/vz/tight"
    for node in ("node1", "node2"):
        on(node, f"mount --mkdir -t tmpfs -o size=100m tight {path}")
    dir_storage("tight", path, "--content images --nodes node1,node2")
    vm = idle_vm("node1", disk="tight:0.07,format=raw")
    fill = f"qemu-io -f raw {path}/images/{vm}/vm-{vm}-disk-0.raw -c"
    on("node1", f"{fill} 'write -q -P 1 0 40M'")
    job = replicate(vm)
    on("node2", f"{fill} 'write -q -P 2 0 4k'")
    until("node1", f"pvesr run {job}")
    found = see("diverged-data", vmid=vm)
    found.run_named("pvesr diverged export", found["node"], DIRECTORY="/var/lib/vz/exported")
    found.ends()
    on("node1", f"{fill} 'write -q -P 3 0 20M'; ! pvesr run {job}")
    see("diverged-data/exported", at="node3", vmid=vm).fix()


@case("files", "replica-without-job")
def deleted_job():
    vm = idle_vm("node1", disk=LOCAL)
    job = replicate(vm)
    edit("node1", "/etc/pve/replication.cfg", f"/^local: {job}$/,/^$/d")
    found = see("replica-without-job", vmid=vm)
    found.run_named("pvecm history")
    found.run_named("pvesm free", found["node"])
    found.ends()

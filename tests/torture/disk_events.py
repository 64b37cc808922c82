"""What administrators, other tools and failing devices do to the disks of a replicated VM."""
import contextlib
import itertools
import re
import time

import availability
import preflights
import replicas
import settle
from cluster import Refused
from events import event
from model import SCHEDULE, SCHEDULE_S, Event

DATA_MIB = 32  # so that a full transfer exceeds what check 11 allows
SPOILED_CLUSTER = 150  # of 64 KiB, beyond the guest's 8 MiB
FULL_SHARE = 0.7
FIRST_TRANSFER_S = 2 * DATA_MIB + 3 * SCHEDULE_S  # at 1 MB/s
DAMAGED = "bs=64k seek=160 count=4"  # within the data, which the guest never writes
READ_DAMAGED = 'for file in "$0"/*; do dd "if=$file" bs=64k skip=160 count=4 status=none | md5sum; done'
# A failing device changes no timestamp. The arguments are the image, the offset and the new bytes.
CHANGE_SILENTLY = 'touch -r $0 /run/time; printf "$2" | dd of=$0 bs=1 seek=$(($1)) conv=notrunc,fsync; touch -r /run/time $0'
POINTER = "0x$(od -An -tx1 -j $(({} + 1)) -N 7 $0 | tr -d ' ')"  # of a qcow2 image, without its flags


def create_replicated(run, storage, **properties):
    """Returns the VM's ID and the node of its replica."""
    vmid, = run.create_vms({"storage": storage, "replication": "scheduled"} | properties)
    return vmid, run.world.next_node(run.node, vmid)


def operate(run, name, vmid, **fields):
    run.world.events.append(Event(name, vmid=vmid, nodes=(run.node,), outcome="ok", ended=time.monotonic(), **fields))


def require_jobs(run):
    run.world.violations += replicas.check_jobs(run.world, time.monotonic())


@event("after_disk_move")
def removed_storage(run):
    def remove_storage():
        with contextlib.suppress(Refused):  # the product may protect it, or it is removed already
            run.cluster.change(run.node, "DELETE", "/storage/old")

    run.change("POST", "/storage", storage="old", type="dir", path="/var/lib/vz/old", content="images")
    run.world.clean_up.callback(remove_storage)
    vmid, _ = create_replicated(run, "old")
    operate(run, "move_disk", vmid)
    run.change("POST", f"/nodes/{run.node}/qemu/{vmid}/move_disk", disk="virtio0", storage="local", format="raw")
    run.world.vms[vmid].apply({"storage": "local"}, True)
    require_jobs(run)
    run.change("PUT", f"/nodes/{run.node}/qemu/{vmid}/unlink", idlist="unused0", force=1)
    time.sleep(preflights.FRESH_S)
    with preflights.compared(run.world, "remove-storage", "old"):
        remove_storage()
    require_jobs(run)
    run.lose_node(run.node)


@event("compacted")
def converted_image(run):
    """The VM must start with its last write, which only the new file has."""
    vmid, _ = create_replicated(run, "local", format="qcow2")
    path = f"/nodes/{run.node}/qemu/{vmid}/status"
    with run.fault("converted_image", vmid=vmid, restarts=True, planned=True):
        time.sleep((SCHEDULE_S / 3 - time.time()) % SCHEDULE_S)  # between two replication runs
        run.change("POST", f"{path}/stop")
        run.await_that(f"VM {vmid} is stopped", lambda: not run.world.observers.alive(vmid), 30)
        run.shell([run.node], 'qemu-img convert -O qcow2 "$0" "$0.new"; mv "$0.new" "$0"',
                  f"/var/lib/vz/images/{vmid}/vm-{vmid}-disk-0.qcow2")
        run.change("POST", f"{path}/start")


def rotate(run, nodes, volume):
    """Each step takes a snapshot and prunes the previous one. Either may be refused during a run."""
    for number in itertools.count():
        for node in nodes:
            run.cluster.on(node, "sh", "-c", "zfs snapshot $0@tool$1; zfs destroy $0@tool$(($1 - 1))", volume, number,
                           check=False)
        time.sleep(SCHEDULE_S / 4)
        yield


def rotate_during_first_transfer(run):
    vmid, = run.create_vms({"storage": "zfs", "data_mib": DATA_MIB})
    steps, job = rotate(run, [run.node], f"tank/vm-{vmid}-disk-0"), f"{vmid}-0"

    def has_replica():
        next(steps)
        return run.cluster.get(f"/nodes/{run.node}/replication/{job}/status").get("last_sync")

    next(steps)
    operate(run, "change_replication", vmid)
    run.change("POST", "/cluster/replication", id=job, type="local", target=run.world.next_node(run.node, vmid),
               schedule=SCHEDULE, rate=1)
    run.await_that("the first transfer has ended", has_replica, FIRST_TRANSFER_S)


@event("held_on_replica", "held_on_source", "rotated_on_replica", "rotated_on_source", "rotated_on_both", "first_transfer",
       storage="zfs")
def foreign_snapshots(run):
    if run.variant == "first_transfer":
        rotate_during_first_transfer(run)
        return
    vmid, target = create_replicated(run, "zfs", data_mib=DATA_MIB)
    action, _, side = run.variant.split("_")
    volume, nodes = f"tank/vm-{vmid}-disk-0", {"replica": [target], "source": [run.node], "both": [run.node, target]}[side]
    if action == "held":
        run.shell(nodes, "zfs snapshot $0; zfs hold tool $0", f"{volume}@tool")
        # A run may have moved the snapshot to another dataset.
        run.world.clean_up.callback(run.shell, nodes, "zfs list -Ht snapshot -o name | grep @tool$ | xargs -r -n1 "
                                    "zfs release tool || true")
        time.sleep(SCHEDULE_S)
    else:
        list(itertools.islice(rotate(run, nodes, volume), 8))


@event("failover", storage="zfs")
def full_pool(run):
    """The returning node has no room for a second copy of the disk."""
    create_replicated(run, "zfs", data_mib=DATA_MIB, ha_options={"failback": 0})
    used_bytes = int(run.cluster.on(run.node, "zfs", "get", "-Hpo", "value", "used", "tank"))
    run.shell([run.node], "zfs set quota=$0 tank", int(used_bytes / FULL_SHARE))
    run.world.clean_up.callback(run.shell, [run.node], "zfs set quota=none tank")
    run.lose_node(run.node)


def printed_consent(run, vmid):
    def command():
        status = run.cluster.get(f"/nodes/{run.node}/replication/{vmid}-0/status")
        return re.search(r"pvesr repair .*", status.get("verify-error", ""))

    run.await_that("the job's status prints a command", command, 3 * SCHEDULE_S)
    return command()[0]


def use_small_storage(run):
    """On the VM's node it has enough space. On the others, the replica fits only once."""
    path = "/var/lib/vz/small"
    for node in run.nodes:
        run.shell([node], "mkdir -p $0; mount -t tmpfs -o size=$1m small $0", path,
                  4 * DATA_MIB if node == run.node else 2 * DATA_MIB)
        run.world.clean_up.callback(run.shell, [node], "umount -l $0", path)
    run.change("POST", "/storage", storage="small", type="dir", path=path, content="images")
    run.afterwards("DELETE", "/storage/small", force=1)
    return path


@event("source", "replica", "synchronous_source", "no_space")
def damaged_copy(run):
    """A device returns zeroes. After the verification and the repair, the data must still exist, or the repair must wait."""
    is_small = run.variant == "no_space"
    root = use_small_storage(run) if is_small else "/var/lib/vz"
    vmid, target = create_replicated(run, "small" if is_small else "local", data_mib=DATA_MIB,
                                     replication="sync" if run.variant == "synchronous_source" else "scheduled")
    directory, status = f"{root}/images/{vmid}", f"/nodes/{run.node}/replication/{vmid}-0/status"

    def sums(node):
        return run.cluster.on(node, "sh", "-c", READ_DAMAGED, directory).splitlines()

    def require_intact():
        if intact not in sums(run.node) + sums(target):
            run.world.violations.append((1, f"the only intact copy of some blocks of VM {vmid} was overwritten"))

    intact, = sums(run.node)
    time.sleep((SCHEDULE_S / 3 - time.time()) % SCHEDULE_S)  # between two replication runs
    run.shell([target if run.variant == "replica" else run.node],
              f"touch -r $0 /run/time; dd if=/dev/zero of=$0 {DAMAGED} conv=notrunc,fsync; touch -r /run/time $0",
              f"{directory}/vm-{vmid}-disk-0.raw")
    run.world.log(run.cluster.on(run.node, "pvesr", "verify", f"{vmid}-0", check=False, timeout=120).strip())
    if is_small:
        command = printed_consent(run, vmid)
        time.sleep(SCHEDULE_S)
        require_intact()
        run.shell([run.node], command)
    run.await_that("the replica is repaired", lambda: run.cluster.get(status).get("verify-state") == "repaired",
                   4 * SCHEDULE_S)
    if not is_small:
        require_intact()


def corrupt_own_disk(run, vmid, image):
    """A block that the guest does not use points to the table of reference counts, and is written."""
    path = f"/nodes/{run.node}/qemu/{vmid}"
    run.change("POST", f"{path}/status/stop")
    run.await_that(f"VM {vmid} is stopped", lambda: not run.world.observers.alive(vmid), 30)
    operate(run, "resize", vmid)
    run.change("PUT", f"{path}/resize", disk="virtio0", size="10M")
    run.world.vms[vmid].apply({"size": "10M"}, True)
    table = run.cluster.on(run.node, "sh", "-c", f"first={POINTER.format(40)}; echo {POINTER.format('first')}", image)
    run.shell([run.node], CHANGE_SILENTLY, image, int(table, 16) + 8 * SPOILED_CLUSTER, r"\200\0\0\0\0\1\0\0")
    run.change("POST", f"{path}/status/start")
    run.await_that(f"VM {vmid} is protected", lambda: run.is_protected(vmid))
    run.cluster.on(run.node, "qm", "monitor", vmid,
                   f'qemu-io -d virtio0/virtio-backend "write -q {64 * SPOILED_CLUSTER}k 64k"', check=False)


@event("own_disk", "replica")
def corrupt_image(run):
    """A qcow2 image gets damaged metadata. The VM must continue from an intact copy."""
    is_own = run.variant == "own_disk"
    vmid, target = create_replicated(run, "local", format="qcow2", replication="sync" if is_own else "scheduled",
                                     ha_options={"failback": 0})
    image = f"/var/lib/vz/images/{vmid}/vm-{vmid}-disk-0.qcow2"
    if is_own:
        with run.fault("corrupt_image", vmid=vmid, restarts=True):
            corrupt_own_disk(run, vmid, image)
            run.await_that(f"VM {vmid} has left its disk", lambda: settle.executes(run.world, vmid) != run.node, 30)
            run.await_that(f"VM {vmid} runs from its replica", lambda: settle.executes(run.world, vmid) == target,
                           availability.FAILOVER_S)
        return
    time.sleep((SCHEDULE_S / 3 - time.time()) % SCHEDULE_S)  # between two replication runs
    run.shell([target], CHANGE_SILENTLY, image, 79, r"\2")  # the flag with which QEMU marks an image as corrupt
    require_jobs(run)
    run.lose_node(run.node)

"""What administrators and other tools do to the disks of a replicated VM. not-drawn.txt says why these run only by name."""
import contextlib
import time

import replicas
from cluster import Refused
from events import event
from model import SCHEDULE_S, Event

DATA_MIB = 32  # so that a full transfer exceeds what check 11 allows
FULL_SHARE = 0.7


def create_replicated(run, storage, **properties):
    """Returns the VM's ID and the node of its replica."""
    vmid, = run.create_vms({"storage": storage, "replication": "scheduled"} | properties)
    return vmid, run.world.next_node(run.node, vmid)


def operate(run, name, vmid, **fields):
    run.world.events.append(Event(name, vmid=vmid, nodes=(run.node,), outcome="ok", ended=time.monotonic(), **fields))


def require_jobs(run):
    run.world.violations += replicas.check_jobs(run.world, time.monotonic())


@event("after_disk_move", is_drawn=False)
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
    remove_storage()
    require_jobs(run)
    run.lose_node(run.node)


@event("compacted", is_drawn=False)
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


@event("held_on_replica", "rotated_on_source", storage="zfs", is_drawn=False)
def foreign_snapshots(run):
    vmid, target = create_replicated(run, "zfs", data_mib=DATA_MIB)
    volume = f"tank/vm-{vmid}-disk-0"
    if run.variant == "held_on_replica":
        run.shell([target], "zfs snapshot $0; zfs hold tool $0", f"{volume}@tool")
        run.world.clean_up.callback(run.shell, [target], "zfs release tool $0 || true", f"{volume}@tool")
        return
    for number in range(8):  # its pruning may be refused during a run
        run.shell([run.node], "zfs snapshot $0@tool$1; zfs destroy $0@tool$(($1 - 1)) || true", volume, number)
        time.sleep(SCHEDULE_S / 4)


@event("failover", storage="zfs", is_drawn=False)
def full_pool(run):
    """The returning node has no room for a second copy of the disk."""
    create_replicated(run, "zfs", data_mib=DATA_MIB, ha_options={"failback": 0})
    used_bytes = int(run.cluster.on(run.node, "zfs", "get", "-Hpo", "value", "used", "tank"))
    run.shell([run.node], "zfs set quota=$0 tank", int(used_bytes / FULL_SHARE))
    run.world.clean_up.callback(run.shell, [run.node], "zfs set quota=none tank")
    run.lose_node(run.node)

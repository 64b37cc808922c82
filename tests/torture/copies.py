"""The test's own account of the completed records in every copy of a VM's disks, and what a VM may lose."""
import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import time

from cluster import Refused, Unknown
from model import SCHEDULE

CENSUS = (pathlib.Path(__file__).parent / "census.py").read_text()
CLOCK_SLACK_S = 2
AUTO_LOSS_S, DEFAULT_SCHEDULE_LOSS_S = 60, 3 * 900  # max-loss auto: three runs, and at least a minute
MAKES_REPLICA_INCOMPLETE = ("change_replication", "hotplug", "migrate", "move_disk", "protect", "resize")


@dataclasses.dataclass
class Image:
    node: str
    time: float
    vmid: int
    path: str
    records: dict  # boot: its newest record

    @property
    def is_diverged(self):
        return "diverged" in self.path


@dataclasses.dataclass
class Survivor:
    """A record that its VM has lost, and that a node still had."""
    node: str
    boot: str
    record: int


def census(cluster, nodes, timeout=10):
    def read(node):
        with contextlib.suppress(Refused, Unknown):  # it is off or frozen
            rows = json.loads(cluster.on(node, "python3", "-ISc", CENSUS, timeout=timeout))
            return [Image(node, time.monotonic(), **row) for row in rows]
        return []

    with concurrent.futures.ThreadPoolExecutor() as pool:
        return [image for images in pool.map(read, nodes) for image in images]


def copy_holders(world, images, vmid, node):
    """The other nodes that have each of the VM's volumes on NODE, the one with the newest record first."""
    def volumes(holder):
        return [image for image in images if (image.vmid, image.node) == (vmid, holder) and not image.is_diverged]

    def newest(holder):
        return max((number for image in volumes(holder) for number in image.records.values()), default=0)

    paths = {image.path for image in volumes(node)}
    return sorted((other for other in world.cluster.nodes
                   if other != node and paths and paths <= {image.path for image in volumes(other)}),
                  key=newest, reverse=True)


def was_erased(vm, node, since):
    return any(event.erased.get(vm.vmid, 0) > since and node in event.nodes for event in vm.events)


def can_run(world, vm, node):
    """Nothing in the round is a reason to pass over the copy on NODE."""
    sid = f"vm:{vm.vmid}"
    return not (any(node in event.nodes if event.outcome == "fault" else
                    event.name == "change_rule" or (event.vmid == vm.vmid and event.name in MAKES_REPLICA_INCOMPLETE)
                    for event in vm.events)
                or any(rule["type"] == "resource-affinity" and sid in rule["resources"]
                       for rule in world.cluster.get("/cluster/ha/rules")))


def max_loss_s(world, vm):
    schedules = {job.get("schedule") for job in world.cluster.get("/cluster/replication") if job["guest"] == vm.vmid}
    return AUTO_LOSS_S if schedules == {SCHEDULE} else DEFAULT_SCHEDULE_LOSS_S


def objections(world, vm, last, kept, lost_s):
    """Why the VM must not have lost the records after KEPT, up to the report LAST. Also notes where they have survived."""
    faults = [event for event in vm.events if event.outcome == "fault"]
    newer = [image for event in faults for image in event.images
             if image.vmid == vm.vmid and image.records.get(last.boot, 0) > kept
             and not was_erased(vm, image.node, image.time)]
    is_erased = was_erased(vm, last.node, last.time - CLOCK_SLACK_S)
    vm.survivors += [Survivor(image.node, last.boot, image.records[last.boot]) for image in newer]
    if last.found is not None and not is_erased:
        vm.survivors.append(Survivor(last.node, last.boot, last.newest))
    if all(event.planned for event in faults):
        yield "nothing unplanned has happened"
    for image in newer:
        if image.node != last.node and not image.is_diverged and can_run(world, vm, image.node):
            yield f"{image.node} had them up to {image.records[last.boot]}"
    if not vm.loss_accepted and lost_s > max_loss_s(world, vm) + CLOCK_SLACK_S:
        yield "max-loss does not allow that"
    if not vm.loss_accepted and not is_erased and (not vm.stated_loss_s or lost_s > vm.stated_loss_s + CLOCK_SLACK_S):
        yield f"the stated loss is {vm.stated_loss_s} s"


def missing_survivors(world):
    """Yields (VM ID, Survivor), once for each."""
    missing = [(vmid, survivor) for vmid, vm in world.vms.items() for survivor in vm.survivors]
    for attempt in range(3):  # an image may be in the middle of being set aside
        if not missing:
            return
        time.sleep(2 * attempt)
        images = census(world.cluster, world.cluster.nodes)
        missing = [(vmid, survivor) for vmid, survivor in missing if not any(
            (image.vmid, image.node) == (vmid, survivor.node) and image.records.get(survivor.boot, 0) >= survivor.record
            for image in images)]
    for vmid, survivor in missing:
        world.vms[vmid].survivors.remove(survivor)
        yield vmid, survivor

"""Shutdowns, cold starts, lost disks and restored images, with what an administrator does about them."""
import concurrent.futures
import contextlib
import subprocess
import time

import availability
import preflights
from cluster import Refused, Unknown
from copies import census, copy_holders
from faults import FAULTS, fault, lab
from setup import until_done

__all__ = ["FAULTS"]  # with those of this file

WAIT_S = 120
TWO_RUNS_S = 30
ERASE_SCRIPT = """
find /var/lib/vz/images/$0 /mnt/large/images/$0 /mnt/btrfs/images/$0 /mnt/zfs/tank/vm-$0-* -type f -delete
pkill -KILL -F /run/qemu-server/$0.pid && sleep 0.5
for path in /mnt/btrfs/images/$0/*; do [ ! -d "$path" ] || btrfs subvolume delete "$path"; done
for path in /mnt/zfs/tank/vm-$0-*; do [ ! -d "$path" ] || zfs destroy -r "${path#/mnt/zfs/}"; done
"""


def wait_until(condition):
    deadline = time.monotonic() + WAIT_S
    while time.monotonic() < deadline:
        with contextlib.suppress(Refused, Unknown):
            if condition():
                return
        time.sleep(0.5)


def status_of(world, node):
    return next(row for row in world.cluster.status()["nodes"] if row["node"] == node)


def shut_down(world, node):
    with availability.goes_down(world, node, "shutdown"):
        lab(world, "shutdown", node)
    wait_until(lambda: status_of(world, node)["power"] == "off")


def start_all(world, dice):
    for index, node in enumerate(dice.sample(world.cluster.nodes, len(world.cluster.nodes))):
        time.sleep(dice.choice([0, 5, 25]) if index else 0)
        lab(world, "power", "on", node)


@fault(4, (5, 25), restarts=True, planned=True)
def shutdown(world, node, _dice, event):
    with preflights.compared(world, "shutdown", node, own=(event,)):
        shut_down(world, node)
    yield
    lab(world, "power", "on", node)


@fault(3, (1, 3), restarts=True, planned=True, alone=True)
def shutdown_all(world, _node, dice, event):
    event.nodes = tuple(world.cluster.nodes)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: shut_down(world, node), event.nodes))
    yield
    start_all(world, dice)


@fault(3, (1, 3), restarts=True, alone=True)
def power_all(world, _node, dice, event):
    event.nodes = tuple(world.cluster.nodes)
    for node in event.nodes:
        lab(world, "power", "off", node)
    yield
    start_all(world, dice)


def request(world, vmid, node, action):
    """Returns whether it has succeeded."""
    try:
        world.cluster.change(node, "POST", f"/nodes/{node}/qemu/{vmid}/status/{action}")
    except (Refused, Unknown) as error:
        world.log(f"{action} of VM {vmid} on {node}: {error}")
        return False
    world.log(f"{action} of VM {vmid} on {node}: ok")
    return True


def start_on_first(world, vm, nodes):
    """Moves the configuration by hand to each of NODES until a start succeeds."""
    vm.apply({"node": ...}, True)
    for node in nodes:
        world.cluster.on(node, "sh", "-c", f"mv /etc/pve/nodes/*/qemu-server/{vm.vmid}.conf /etc/pve/qemu-server/",
                         check=False)
        if request(world, vm.vmid, node, "start"):
            return
    world.violations.append((2, f"VM {vm.vmid} starts on none of {nodes}"))


def runs_without_ha(vm, node):
    return (vm.seen.get("node"), vm.seen.get("power"), vm.seen.get("ha")) == (node, "running", False)


@fault(3, (1, 2), restarts=True, planned=True, alone=True)
def start_by_hand(world, _node, dice, event):
    """On a replica, while the VM's own disks are online."""
    vm = world.vms[event.near_vmid]
    event.nodes, event.vmid, home = (), vm.vmid, vm.seen.get("node")
    holders = copy_holders(world, census(world.cluster, world.cluster.nodes), vm.vmid, home)
    if holders and vm.seen["power"] == "running" and request(world, vm.vmid, home, "stop"):
        wait_until(lambda: not world.observers.alive(vm.vmid))
        time.sleep(dice.uniform(1, 4))
        start_on_first(world, vm, [dice.choice(holders), home])
    yield


def note_erased(event, vm, node):
    event.erased[vm.vmid] = time.monotonic()
    vm.survivors = [survivor for survivor in vm.survivors if survivor.node != node]


def restart_without_ha(world, node, holders):
    """HOLDERS: the nodes with another copy, by VM ID."""
    for vmid, others in holders.items():
        if others and runs_without_ha(vm := world.vms[vmid], node):
            vm.loss_accepted = True
            start_on_first(world, vm, [node, *reversed(others)])


def replicated_from_or_to(world, images, node):
    vmids = {job["guest"] for job in until_done(world.cluster.get, "/cluster/replication") if "remove_job" not in job}
    return {vmid: others for vmid in sorted(vmids) if (others := copy_holders(world, images, vmid, node))}


@fault(3, (2, 6), restarts=True, alone=True)
def empty_pool(world, node, _dice, event):
    """It spares the VMs that have no other copy, which later rounds need."""
    holders = replicated_from_or_to(world, census(world.cluster, world.cluster.nodes), node)
    for vmid in holders:
        world.log(f"erasing the volumes of VM {vmid} on {node}")
        world.cluster.on(node, "sh", "-c", ERASE_SCRIPT, vmid, check=False)
        note_erased(event, world.vms[vmid], node)
    yield
    restart_without_ha(world, node, holders)


def power_off_disks(world, node):
    """Returns the files that hold the node's database, records and pools."""
    directory = world.cluster.directory / "nodes" / node
    names = ("system-disk", "disk/btrfs.img", "disk/large.img", "disk/zfs/tank.img")
    disks = [path for name in names if (path := directory / name).exists()]
    lab(world, "power", "off", node)
    wait_until(lambda: not any(subprocess.check_output(["losetup", "-j", disk]) for disk in disks))
    return disks


def boot(world, node):
    lab(world, "power", "on", node)
    wait_until(lambda: status_of(world, node)["quorate"] and world.cluster.get(f"/nodes/{node}/status", node))


@fault(3, (1, 6), restarts=True, alone=True)
def restore_image(world, node, _dice, event):
    for disk in power_off_disks(world, node):
        subprocess.run(["cp", "--sparse=always", disk, disk.with_suffix(".old")], check=True)
    boot(world, node)
    for vm in world.vms.values():
        if runs_without_ha(vm, node):
            request(world, vm.vmid, node, "start")
    time.sleep(TWO_RUNS_S)
    images = census(world.cluster, world.cluster.nodes)
    holders = replicated_from_or_to(world, images, node)
    for disk in power_off_disks(world, node):
        disk.with_suffix(".old").replace(disk)
    world.log(f"{node} is restored from its image")
    for vmid in {image.vmid for image in images if image.node == node} & set(world.vms):
        note_erased(event, world.vms[vmid], node)
        world.vms[vmid].may_rewind |= vmid not in holders
    yield
    boot(world, node)
    restart_without_ha(world, node, holders)

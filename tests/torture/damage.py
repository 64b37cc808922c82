"""Silent damage, and the power cut after it that tests HA's predictions.

Each kind of damage is a generator that does it to a node, yields, and repairs it.
"""
import contextlib
import time

import availability
import membership  # noqa: F401 (registers its faults)
import predictions
from copies import census
from cluster_shutdown import FAULTS
from copy_faults import ERASE_SCRIPT, note_erased, status_of, wait_until
from faults import FSYNC_DELAYS_MS, SERVERS, fault, lab
from model import SCHEDULE_S, Event
from setup import start_witness, until_done

__all__ = ["DAMAGE", "FAULTS"]  # with those of this file

DAMAGE = {}
AT_REST_S, RESET_S = 5, 15
SET_WATCHDOG = 'sed -i "s,^device=.*,device=/run/lab/$0," /etc/quorate/quorate.conf'
RENAME_LINK = "ip link set $0 name $1 || { ip link set $0 down && ip link set $0 name $1 && ip link set $1 up; }"
HIDE_STORAGES = """
mount -t tmpfs -o ro hidden /mnt/shared
nft 'add table ip torture; add chain ip torture out { type filter hook output priority 0; };
     add rule ip torture out ip daddr 10.77.0.254 tcp dport { 111, 2049, 3260, 3300, 6789-7300, 20048 } drop'
"""
SHOW_STORAGES = """
[ "$(findmnt -no SOURCE /mnt/shared | tail -1)" != hidden ] || umount -l /mnt/shared
nft delete table ip torture
"""


def damage(notice_s, restarts=False):
    """NOTICE_S: how long the product has to notice it. The manual states the intervals of its probes."""

    def register(function):
        DAMAGE[function.__name__] = made = contextlib.contextmanager(function)
        made.notice_s, made.restarts = notice_s, restarts
        return made

    return register


def shell(world, node, script, *arguments):
    world.cluster.on(node, "sh", "-c", script, *arguments, check=False)


@damage(15, restarts=True)
def no_watchdog(world, node, _cut, _dice, _event):
    shell(world, node, SET_WATCHDOG, "none")
    lab(world, "daemon", "restart", node, "watchdogd")
    yield
    until_done(world.cluster.on, node, "sh", "-c", SET_WATCHDOG, "watchdog")
    lab(world, "daemon", "restart", node, "watchdogd")


def stop_daemon(world, node, name):
    """If the daemon holds a lease, the watchdog resets its node. It is then stopped again, on a node that is now idle."""
    host = status_of(world, node)["pid"]
    lab(world, "daemon", "stop", node, name)
    time.sleep(RESET_S)
    if status_of(world, node)["pid"] != host:
        world.log(f"{node} was reset")
        wait_until_at_rest(world)
        lab(world, "daemon", "stop", node, name)
    yield
    lab(world, "daemon", "start", node, name)


@damage(15, restarts=True)
def stopped_lrm(world, node, _cut, _dice, _event):
    yield from stop_daemon(world, node, "lrmd")


@damage(15, restarts=True)
def stopped_crm(world, node, _cut, _dice, _event):
    yield from stop_daemon(world, node, "crmd")


@damage(35)
def offline_storage(world, node, _cut, _dice, event):
    event.storages = ("shared", *SERVERS)
    world.cluster.on(node, "sh", "-ec", HIDE_STORAGES)
    yield
    shell(world, node, SHOW_STORAGES)


@damage(8)
def missing_bridge(world, node, _cut, _dice, _event):
    """Under another name, the bridge still carries link 0 and the node's VMs."""
    world.cluster.on(node, "sh", "-c", RENAME_LINK, "vmbr0", "renamed")
    yield
    shell(world, node, RENAME_LINK, "renamed", "vmbr0")


@damage(35)
def removed_replica(world, node, cut, dice, event):
    """The next run restores it, unless its job is disabled."""
    sources = {image.vmid for image in census(world.cluster, [cut.node]) if image.records}
    jobs = [job for job in until_done(world.cluster.get, "/cluster/replication")
            if job["target"] == node and job["guest"] in sources and runs_on(world, job["guest"], cut.node)
            and "remove_job" not in job]
    disabled = [f"/cluster/replication/{job['id']}" for job in jobs if dice.random() < 0.5]
    for path in disabled:
        until_done(world.cluster.change, cut.node, "PUT", path, disable=1)
    for job in jobs:
        world.log(f"erasing the replica of VM {job['guest']} on {node}; disabled: {disabled}")
        shell(world, node, ERASE_SCRIPT, job["guest"])
        note_erased(event, world.vms[job["guest"]], node)
    yield
    for path in disabled:
        until_done(world.cluster.change, node, "PUT", path, disable=0)


@damage(45, restarts=True)
def no_witness(world, _node, _cut, _dice, _event):
    world.witness.kill()
    world.witness.wait()
    yield
    world.witness = start_witness(world.cluster)


@damage(5)
def slow_fsync(world, node, cut, dice, _event):
    delay_ms = dice.choice(FSYNC_DELAYS_MS)
    cut.fsync_delay_s = max(cut.fsync_delay_s, delay_ms / 1000)
    world.log(f"lab disk slow {node} {delay_ms}")
    world.cluster.lab("disk", "slow", node, delay_ms)
    yield
    lab(world, "disk", "slow", node, 0)


def runs_on(world, vmid, node):
    return any(process["node"] == node for process in world.observers.alive(vmid))


def choose_vm(world, near_vmid, dice):
    """A running HA VM. If there is none, an administrator makes one."""
    running = [vm for vm in world.vms.values() if vm.seen.get("ha") and vm.seen.get("power") == "running"]
    if running:
        return next((vm for vm in running if vm.vmid == near_vmid), dice.choice(running))
    vm = world.vms[near_vmid]
    steps = ["resume" if vm.seen["power"] == "paused" else "start", *([] if vm.seen["ha"] else ["toggle_ha"])]
    for name in steps:
        world.operate({"operation": name, "vm": vm.vmid, "user": "root", "pick": 0})
    return vm


def wait_until_at_rest(world):
    """Damage may reset its node, or make HA move VMs."""
    changed = time.monotonic()

    def is_at_rest():
        nonlocal changed
        world.power_on_fenced_nodes()
        if not all(node["member"] and node["quorate"] for node in world.cluster.status()["nodes"]):
            changed = time.monotonic() + AT_REST_S  # its daemons start after it has joined
        times = [process[key] / 1000 for process in world.observers.processes for key in ("start_ms", "end_ms")
                 if process[key]]
        return time.monotonic() > max([changed, *times]) + AT_REST_S

    wait_until(is_at_rest)


def do_damage(world, cut, vmid, dice, repairs):
    survivors = [node for node in world.cluster.nodes if node != cut.node]
    what_if, _ = predictions.ask(world, cut.node, dice)
    target = next((row["to"] for row in (what_if or {}).get("moves", []) if row["sid"] == f"vm:{vmid}"), survivors[0])
    places = {"target": [target], "survivor": [dice.choice(survivors)], "survivors": survivors}
    for name, where in cut.event.damage.items():
        for node in places[where]:
            world.log(f"damage: {name} on {node}")
            event = Event(name, nodes=(node,), restarts=DAMAGE[name].restarts, outcome="fault")
            world.events.append(event)
            cut.damage.append(event)
            repairs.callback(lambda event=event: setattr(event, "ended", time.monotonic()))
            repairs.enter_context(DAMAGE[name](world, node, cut, dice, event))
    time.sleep(max(DAMAGE[name].notice_s for name in cut.event.damage))


@fault(0, (0, 0), restarts=True, alone=True)
def predicted_power_cut(world, _node, dice, event):
    """The node stays off until each of its HA VMs runs elsewhere, or counts as not recovered."""
    vm = choose_vm(world, event.near_vmid, dice)
    cut = predictions.Cut(world.node_of(vm.vmid), event)
    event.nodes = (cut.node,)
    world.summary.predicted_cuts += 1
    with contextlib.ExitStack() as repairs:
        if event.damage:
            do_damage(world, cut, vm.vmid, dice, repairs)
        wait_until_at_rest(world)
        time.sleep((SCHEDULE_S / 2 - time.time()) % SCHEDULE_S)  # between two replication runs
        with predictions.power_cut(world, cut, dice):
            yield
            while not predictions.is_decided(world, cut):
                time.sleep(0.5)
            time.sleep(predictions.FRESH_S)  # for the guests' first reports, and the probes' writes
            if not event.damage:
                availability.check_without(world, cut.node, cut.images)

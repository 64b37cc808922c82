"""Every fault that the lab can make. Each is a generator that injects it, yields, and heals it.

`restarts` says whether the product may stop or restart the VMs of the fault's nodes. A `planned` one must lose no write.
No VM may notice a `harmless` one. One that comes `alone` has a round without other steps.
copy_faults.py and damage.py add more.
"""
import contextlib
import os
import signal
import subprocess

import availability
import predictions
import preflights

FAULTS = {}
DAEMONS = ("corosync", "cfsd", "crmd", "lrmd", "watchdogd", "apid", "proxyd", "schedd", "netd")
LEASE_DAEMONS = ("corosync", "cfsd", "lrmd", "watchdogd")
SERVERS = ("nfs", "iscsi", "rbd")
FSYNC_DELAYS_MS = (50, 200, 600, 1500)


def fault(weight, seconds=(1, 14), restarts=False, planned=False, alone=False, harmless=False):
    def register(function):
        FAULTS[function.__name__] = made = contextlib.contextmanager(function)
        made.weight, made.seconds, made.restarts = weight, seconds, restarts
        made.planned, made.alone, made.harmless = planned, alone, harmless
        return made

    return register


def lab(world, *words):
    world.log(f"lab {' '.join(map(str, words))}")
    world.cluster.lab(*words, check=False)


@fault(6, (1, 18), restarts=True)
def power(world, node, dice, event):
    with predictions.power_cut(world, predictions.Cut(node, event), dice):
        yield


@fault(2, (1, 2), restarts=True, planned=True)
def reboot(world, node, _dice, event):
    with preflights.compared(world, "reboot", node, own=(event,)), availability.goes_down(world, node, "reboot"):
        lab(world, "reboot", node)
    yield


@fault(3, restarts=True)
def freeze(world, node, _dice, _event):
    lab(world, "freeze", node)
    yield
    lab(world, "thaw", node)


@fault(4, restarts=True)
def partition(world, node, dice, _event):
    others = ",".join(other for other in world.cluster.nodes if other != node)
    lab(world, "partition", *dice.choice([[], [], ["--one-way"]]), node, others)
    yield
    lab(world, "heal")


@fault(5, (2, 10))
def outage(world, _node, dice, event):
    """No partition has quorum. With a witness one has, and the other's VMs fail over."""
    event.nodes, event.restarts = tuple(world.cluster.nodes), len(world.cluster.nodes) == 2
    if dice.random() < 0.5:
        lab(world, "partition", *world.cluster.nodes)
    else:
        event.stalls = SERVERS
        for node in world.cluster.nodes:
            lab(world, "link", "down", node)
    yield
    lab(world, "heal")


@fault(2, harmless=True)
def one_link(world, node, _dice, _event):
    lab(world, "link", "down", node, 1)
    yield
    lab(world, "link", "up", node, 1)


@fault(3, (2, 18))
def storage_link(world, node, dice, event):
    """Link 0 also carries the API's calls between nodes, migrations and the VMs' bridge."""
    command = dice.choice([("link", "{}", node, 0), ("uplink", "{}", node)])
    event.storages = SERVERS
    lab(world, *(str(word).format("down") for word in command))
    yield
    lab(world, *(str(word).format("up") for word in command))


@fault(2, restarts=True)
def both_links(world, node, _dice, _event):
    lab(world, "link", "down", node)
    yield
    lab(world, "link", "up", node)


@fault(2, (8, 18), restarts=True)
def mtu(world, node, dice, _event):
    lab(world, "mtu", node, dice.choice([1300, 900]), dice.randrange(2))
    yield
    lab(world, "heal")


@fault(2, (5, 18), restarts=True)
def loss(world, node, dice, _event):
    lab(world, "loss", *dice.choice([[], ["--in"], ["--out"]]), node, dice.choice([10, 40, 80]),
        *dice.choice([[], [0], [1]]))
    yield
    lab(world, "heal")


@fault(5, (1, 2))
def kill_daemon(world, node, dice, event):
    name = dice.choice(DAEMONS)
    event.restarts, event.harmless = name in LEASE_DAEMONS, name not in LEASE_DAEMONS
    lab(world, "daemon", "kill", node, name)
    yield


@fault(3)
def stop_daemon(world, node, dice, event):
    name = dice.choice(DAEMONS)
    event.restarts, event.harmless = name in LEASE_DAEMONS, name not in LEASE_DAEMONS
    lab(world, "daemon", "stop", node, name)
    yield
    lab(world, "daemon", "start", node, name)


@fault(3, (1, 2))
def kill_task(world, node, _dice, _event):
    lab(world, "exec", node, "--", "pkill", "-KILL", "-n", "-f", "^quorate task run UPID")
    yield


@fault(3, (1, 2), restarts=True)
def kill_qemu(world, _node, _dice, event):
    event.nodes = ()
    event.vmid = event.near_vmid
    for process in world.observers.alive(event.vmid):
        lab(world, "exec", process["node"], "--", "pkill", "-KILL", "-F", f"/run/qemu-server/{event.vmid}.pid")
    yield


@fault(3, (2, 18))
def storage_server(world, _node, dice, event):
    event.nodes, event.storages = tuple(world.cluster.nodes), [s for s in SERVERS if s in world.setup["storages"]]
    begin, end = dice.choice([("stop", "cont"), ("kill", "start")])
    for name in event.storages:
        lab(world, "server", begin, name)
    yield
    for name in event.storages:
        lab(world, "server", end, name)


@fault(3, (5, 18))
def full_disk(world, node, _dice, event):
    event.storages = ["local"]
    lab(world, "disk", "full", node)
    yield
    lab(world, "disk", "heal", node)


@fault(2, (5, 18))
def hung_disk(world, node, _dice, event):
    event.storages = ["local"]
    lab(world, "disk", "hang", node)
    yield
    lab(world, "disk", "heal", node)


@fault(4, (5, 18))
def slow_disk(world, node, dice, event):
    event.nodes = dice.choice([(node,), (node,), tuple(world.cluster.nodes)])
    delay_ms = dice.choice(FSYNC_DELAYS_MS)
    for slow in event.nodes:
        lab(world, "disk", "slow", slow, delay_ms)
    yield
    for slow in event.nodes:
        lab(world, "disk", "slow", slow, 0)


@fault(1, (5, 18), restarts=True)
def read_only_disk(world, node, _dice, _event):
    lab(world, "disk", "read-only", node)
    yield
    lab(world, "power", "reset", node)  # only a boot repairs it


@fault(3, (5, 18), harmless=True)
def clock(world, node, dice, _event):
    lab(world, "clock", node, dice.choice([-90000, -7200, -45, 45, 7200, 90000]))
    yield
    lab(world, "clock", node, 0)


@fault(2, (5, 14))
def cpu_load(world, _node, dice, event):
    event.nodes = ()
    loop = ["sh", "-c", 'while kill -0 "$0"; do :; done', str(os.getpid())]
    loops = [subprocess.Popen(loop, start_new_session=True) for _ in range(dice.choice([4, 16]))]
    world.log(f"{len(loops)} busy loops")
    yield
    for process in loops:
        process.send_signal(signal.SIGKILL)
        process.wait()

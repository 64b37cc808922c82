"""Events of whole nodes: reboots, maintenance, failures during long tasks, restarts of daemons, and blackouts."""
import concurrent.futures
import contextlib
import time
import urllib.parse

import availability
import preflights
import settle
from availability import holds_within
from cluster import Refused, Unknown
from copies import census
from events import event
from faults import DAEMONS, lab
from model import SNAPSHOTS, Event

POLICIES = ("conditional", "failover", "freeze", "migrate")
REBOOT_S, LEAVE_S = 60, 60  # the guests have 1 s to shut down, and a migration takes a few
GRACE_S, REBOOT_WAIT_S = 10, 20
LONG_BLACKOUT_S = 70  # more than max-loss
SLOW_KIB_S = 2  # a migration or backup then outlasts the round
# The lab's supervisor takes the requests that systemd takes on a real host. Each argument is a verb and its units.
SERVICES_SCRIPT = """
import socket, sys
for verb, *units in map(str.split, sys.argv[1:]):
    connections = [socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) for _ in units]
    for connection, unit in zip(connections, units):
        connection.connect("/run/lab/init")
        connection.send(f"{verb} {unit}".encode())
    for connection, unit in zip(connections, units):
        if not (response := connection.recv(256)).startswith(b"ok"):
            sys.exit(f"{verb} {unit}: {response}")
"""


def reboot_node(run, returns=True):
    with run.fault("reboot", nodes=(run.node,), restarts=True, planned=True, freezes=run.variant == "freeze") as record:
        time.sleep(preflights.FRESH_S)
        with preflights.compared(run.world, "reboot", run.node, own=(record,)):
            with availability.goes_down(run.world, run.node, "reboot", REBOOT_S), contextlib.suppress(Unknown):
                run.world.log(f"rebooting {run.node}")
                run.cluster.call(run.node, "POST", f"/nodes/{run.node}/status", command="reboot")
            if not returns:
                lab(run.world, "power", "off", run.node)
        if not returns:
            run.stay_lost(record, run.node, extra_s=REBOOT_WAIT_S)


def stop_vms_that_cannot_leave(run):
    """The policy `migrate` retries a migration that fails for about 12 minutes, which is too long for a round."""
    world = run.world
    can_leave = availability.can_run_without(world, run.node, census(run.cluster, run.nodes))
    for vmid, vm in world.vms.items():
        has_snapshots = any(vm.seen.get(f"snapshot:{name}") for name in SNAPSHOTS)
        if (vm.seen.get("ha") and vm.seen["node"] == run.node and vm.seen["power"] != "stopped"
                and (vmid not in can_leave or has_snapshots)):
            step = {"operation": "stop", "vm": vmid, "user": "root", "pick": 0}
            world.operate(step)
            world.clean_up.callback(world.operate, step | {"operation": "start"})


def prepare_reboot(run):
    run.set_options(ha=f"shutdown_policy={run.variant}")
    run.create_vms({}, {"storage": "local", "replication": "scheduled"})
    if run.variant == "migrate":
        stop_vms_that_cannot_leave(run)


@event(*POLICIES)
def reboot_and_return(run):
    prepare_reboot(run)
    reboot_node(run)


@event(*POLICIES)
def reboot_without_return(run):
    prepare_reboot(run)
    with contextlib.suppress(Refused):  # an older release has no such limit
        options = run.cluster.get("/cluster/options")["ha"] | {"reboot_wait": REBOOT_WAIT_S}
        run.cluster.change(run.node, "PUT", "/cluster/options", ha=",".join(f"{key}={options[key]}" for key in options))
    reboot_node(run, returns=False)


@event("plain", "reboot")
def maintenance_with_local_vm(run):
    """One VM can leave the node. The other cannot, and must keep running until the node reboots."""
    mobile, _ = run.create_vms({}, {"storage": "local"})
    run.world.in_maintenance.add(run.node)
    time.sleep(preflights.FRESH_S)
    run.world.events.append(record := Event("maintenance", nodes=(run.node,), outcome="ok", ended=time.monotonic()))
    with preflights.compared(run.world, "maintenance", run.node, own=(record,)):
        run.change("POST", "/cluster/ha/status/node-maintenance", node=run.node, action="enable")
        if not holds_within(LEAVE_S, lambda: settle.executes(run.world, mobile) not in (None, run.node)):
            run.world.violations.append((10, f"VM {mobile} has not left {run.node} after {LEAVE_S} s of maintenance"))
    time.sleep(run.dice.uniform(0, 5))
    if run.variant == "reboot":
        reboot_node(run)


def active_tasks(run, node, kind):
    return [task["upid"] for task in run.cluster.get(f"/nodes/{node}/tasks", node, source="active")
            if task["type"] == kind and "endtime" not in task]


def cancel_tasks(run, kind):
    for node in run.world.online():
        for upid in active_tasks(run, node, kind):
            with contextlib.suppress(Refused):  # it has ended meanwhile
                run.cluster.change(node, "DELETE", f"/nodes/{node}/tasks/{urllib.parse.quote(upid, safe='')}")


@event("source", "target", "other")
def failure_during_migration(run):
    """Migrations occupy all workers of their source, which the failed node's VM prefers."""
    source, target = run.nodes[:2]
    failing = {"source": source, "target": target, "other": run.nodes[-1]}[run.variant]
    workers = run.dice.choice([1, 2])
    *migrating, victim = run.create_vms(*[{}] * workers, {"node": failing})
    if failing != source:
        run.change("POST", "/cluster/ha/rules", rule="event", type="node-affinity", resources=f"vm:{victim}",
                   nodes=f"{failing}:2,{source}:1")
    run.set_options(max_workers=workers, bwlimit=f"migration={SLOW_KIB_S}")
    for vmid in migrating:
        run.world.events.append(Event("move_by_ha", vmid=vmid, nodes=(source,), outcome="ok", ended=time.monotonic()))
        run.change("POST", f"/cluster/ha/resources/vm:{vmid}/migrate", node=target)
    run.await_that("the migrations run", lambda: all(len(run.world.observers.alive(vmid)) == 2 for vmid in migrating), 60)
    time.sleep(run.dice.uniform(0, 3))

    def end_migrations():
        run.change("PUT", "/cluster/options", bwlimit="migration=0")
        cancel_tasks(run, "qmigrate")

    run.lose_node(failing, then=end_migrations)


@event("own_node", "other_node")
def failure_during_backup(run):
    failing = run.node if run.variant == "own_node" else run.nodes[1]
    saved, _ = run.create_vms({"data_mib": 8}, {"node": failing})
    run.world.events.append(Event("slow_backup", vmid=saved, nodes=(run.node,), outcome="unknown", ended=time.monotonic()))
    run.cluster.call(run.node, "POST", f"/nodes/{run.node}/vzdump", vmid=saved, storage="backups", bwlimit=32)
    run.await_that("the backup runs", lambda: run.cluster.get(f"/nodes/{run.node}/qemu/{saved}/config").get("lock"), 60)
    time.sleep(run.dice.uniform(0, 3))
    run.lose_node(failing, then=lambda: cancel_tasks(run, "vzdump"))


def unit(name):
    return name if name == "corosync" else f"quorate-{name}"


@event("every_daemon", "some")
def joint_restart(run):
    """As needrestart does after an update of a library."""
    run.create_vms({})
    names = DAEMONS if run.variant == "every_daemon" else run.dice.sample(DAEMONS, run.dice.randint(2, 5))
    stops = (("corosync",), ("apid", "crmd", "lrmd", "schedd"), ("cfsd", "netd", "proxyd", "watchdogd"))
    starts = (("watchdogd", "cfsd", "netd"), ("corosync", "apid", "schedd"), ("crmd", "proxyd", "lrmd"))
    requests = [" ".join([verb, *(unit(name) for name in group if name in names)])
                for verb, groups in (("stop", stops), ("start", starts)) for group in groups]
    with run.fault("joint_restart", nodes=(run.node,), harmless=True):
        run.world.log(f"on {run.node}: {requests}")
        run.cluster.on(run.node, "python3", "-ISc", SERVICES_SCRIPT, *requests)
        time.sleep(availability.tolerance_s(run.world) + 5)  # a lease that was not continued expires


def power_all(run, state, nodes):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: lab(run.world, "power", state, node), nodes))


@event("all_return", "one_stays_lost", "long_and_one_stays_lost")
def blackout(run):
    """It may be longer than max-loss. Of two nodes both return, because one alone may get no quorum from the witness."""
    run.set_options(ha=f"grace={GRACE_S}")
    is_long = run.variant == "long_and_one_stays_lost"
    replication = "scheduled" if is_long else run.dice.choice(["scheduled", "sync"])
    run.create_vms({}, {"storage": "local", "replication": replication})
    with run.fault("blackout", nodes=tuple(run.nodes), restarts=True) as record:
        power_all(run, "off", run.nodes)
        time.sleep(LONG_BLACKOUT_S if is_long else run.dice.choice([1, 5, 20, LONG_BLACKOUT_S]))
        if run.variant == "all_return" or len(run.nodes) == 2:
            power_all(run, "on", run.nodes)
            return
        power_all(run, "on", run.nodes[1:])
        run.await_that("the others have quorum",
                       lambda: sum(row["quorate"] for row in run.cluster.status()["nodes"]) == len(run.nodes) - 1)
        run.stay_lost(record, run.node, extra_s=GRACE_S)

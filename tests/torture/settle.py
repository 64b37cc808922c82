"""Waits until the cluster has settled after a round: checks 2 (states and status) and 4 (effects)."""
import contextlib
import re
import time

from cluster import Refused, Unknown
from model import facts_of
from remedies import AFTER_COMMAND_S, Remedies

SETTLE_S = 100
UPDATE_S, UPDATE_RUNS = 120, (2, "the rolling update still runs")  # it may wait that long for HA before it fails
BOOT_S = 200  # an emulated Linux guest on an overloaded machine
SILENT_S = 2.5  # a guest that executes reports more often
HA_AT_REST = ("started", "stopped", "disabled", "ignored", "error")


def nodes_of(world, vm):
    """Where the VM has been in this round."""
    since_ms = world.round_began * 1000
    return {vm.seen.get("node"), world.places.get(vm.vmid),
            *(process["node"] for process in world.observers.processes
              if process["vmid"] == vm.vmid and (process["end_ms"] or since_ms) >= since_ms)}


def harm_to(world, vm):
    """The faults of this round that have hit the VM's own node, storage or QEMU."""
    nodes = nodes_of(world, vm)
    storages = {vm.seen.get("storage"), *vm.facts.get("storage", world.setup["storages"])}
    if vm.may_be("virtio1", True) or vm.setup.get("tpm") or any(vm.may_be(f"snapshot:{name}", True) for name in "ab"):
        storages |= set(world.setup["storages"])  # its other volumes may be anywhere

    def fails_storage(event):
        # Writes to a shared directory cannot be blocked, so a VM that uses one is killed if its writes do not finish.
        return storages & set(event.storages) or ("shared" in storages and storages & set(event.stalls))

    return [event for event in world.events if event.outcome == "fault" and (
        event.vmid == vm.vmid or (nodes & set(event.nodes) and (event.restarts or fails_storage(event))))]


def allowed(world, vm, fact):
    """None: any value."""
    values = vm.facts.get(fact)
    mine = [event for event in world.events if event.vmid == vm.vmid and event.outcome != "fault"]
    was_ha = vm.seen.get("ha") or any(event.effects.get("ha") for event in mine)
    if values is None or (fact == "node" and (was_ha or world.updating)):  # HA also moves VMs by itself
        return None
    if fact != "power":
        return values
    values = set(values)
    is_ha = vm.facts.get("ha") == {True} and vm.seen.get("ha")
    if was_ha and any(event.name == "toggle_ha" and event.effects for event in mine):
        values |= {vm.seen["power"], *(event.effects.get("power") for event in mine)}  # requests that HA had not carried out
        values |= {"stopped"} if any(event.restarts for event in mine) else set()
    if was_ha and "paused" in values and (any(event.restarts for event in mine) or harm_to(world, vm)):
        values.add("running")
    if not is_ha and harm_to(world, vm):
        values.add("stopped")
    return values


def interrupted_rollback(world, vmid):
    """The name of its snapshot, or None. The VM stays locked until an administrator repeats it."""
    return next((event.snapshot for event in reversed(world.events)
                 if event.vmid == vmid and event.snapshot and event.outcome == "unknown"), None)


def read_vm(world, vmid, row, ha_row):
    """Its facts as the API states them, and how the API's statements differ from each other."""
    if row is None:
        return facts_of(None, None, (), False) | {"power": "stopped"}, []
    node, path = row["node"], f"/nodes/{row['node']}/qemu/{vmid}"
    config, current = world.cluster.get(f"{path}/config", node), world.cluster.get(f"{path}/status/current", node)
    entries = world.cluster.get(f"{path}/snapshot", node)
    snapshots = [entry["name"].removeprefix("snap") for entry in entries]
    power = "stopped" if current["status"] == "stopped" else current.get("qmpstatus")
    problems = [f"{entry['name']} has the snapstate '{entry['snapstate']}'" for entry in entries if "snapstate" in entry]
    if (row["status"] == "stopped") != (power == "stopped"):
        problems.append(f"/cluster/resources says {row['status']}, and its node says {power}")
    if ha_row and ha_row["state"] != "error" and (
            ha_row["state"] not in HA_AT_REST or ha_row["node"] != node
            or (ha_row["state"] == "started") == (power == "stopped")):
        problems.append(f"HA says {ha_row['status']}, and it is {power} on {node}")
    if config.get("lock") == "rollback" and interrupted_rollback(world, vmid):
        power = "locked"
    elif config.get("lock", "suspended") != "suspended":
        problems.append(f"it has the lock '{config['lock']}'")
    return facts_of(node, config, snapshots, ha_row is not None) | {"power": power}, problems


def executes(world, vmid):
    return world.observers.executes_on(vmid, time.monotonic() - SILENT_S)


def compare_with_outside(world, vmid, facts):
    alive = [process["node"] for process in world.observers.alive(vmid)]
    executing = executes(world, vmid)
    if alive != ([] if facts["power"] == "stopped" else [facts["node"]]):
        yield f"it is said to be {facts['power']} on {facts['node']}, and has QEMU processes on {alive}"
    elif alive and executing != (facts["node"] if facts["power"] == "running" else None):
        yield f"it is said to be {facts['power']} on {facts['node']}, and its guest executes on {executing}"


def look(world):
    """Returns the facts of all VMs, the problems, and the VMs that an interrupted rollback has left locked."""
    cluster = world.cluster
    unwell = [node["node"] for node in cluster.status()["nodes"] if not (node["member"] and node["quorate"])]
    if unwell:
        return {}, [(2, f"{unwell} are not in the cluster")], []
    problems, seen, locked = [], {}, []
    for node in cluster.nodes:
        problems += [(2, f"task {task['upid']} still runs")
                     for task in cluster.get(f"/nodes/{node}/tasks", node, source="active") if "endtime" not in task]
    problems += [(2, f"/cluster/tasks says that {task['upid']} still runs")
                 for task in cluster.get("/cluster/tasks") if "endtime" not in task]
    rows = {row["vmid"]: row for row in cluster.get("/cluster/resources", type="vm")}
    world.places = {vmid: row["node"] for vmid, row in rows.items()}
    ha_rows = {row["sid"]: row for row in cluster.get("/cluster/ha/status/current") if row["type"] == "service"}
    for vmid, vm in world.vms.items():
        ha_row = ha_rows.get(f"vm:{vmid}")
        seen[vmid], differences = read_vm(world, vmid, rows.get(vmid), ha_row)
        facts = seen[vmid]
        if facts["power"] == "locked":
            locked.append(vmid)
            continue
        problems += [(2, f"VM {vmid}: {text}") for text in (*differences, *compare_with_outside(world, vmid, facts))]
        if (ha_row or {}).get("state") == "error":
            problems.append((2, f"VM {vmid} is in HA's state error"))
        for fact, value in facts.items():
            values = allowed(world, vm, fact)
            if values is not None and value not in values and (facts["exists"] or fact == "exists"):
                problems.append((2 if fact == "power" else 4, f"VM {vmid}: {fact} is {value!r}, not one of {values}"))
    return seen, problems, locked


def end_planned_work(world):
    """Arms HA, and ends maintenance and a rolling update that has stopped. Returns whether an update still runs."""
    cluster = world.cluster
    if world.disarmed:
        cluster.change("node1", "POST", "/cluster/ha/status/arm-ha")
        world.disarmed = False
    if world.updating:
        with contextlib.suppress(Refused):
            state = cluster.get("/cluster/rolling-update").get("state")
            if state == "running":
                return True
            if state == "failed":
                world.log("cancelling the rolling update that has failed")
                cluster.change("node1", "POST", "/cluster/rolling-update/cancel")
                world.in_maintenance |= set(cluster.nodes)
    for node in sorted(world.in_maintenance):
        cluster.change(node, "POST", "/cluster/ha/status/node-maintenance", node=node, action="disable")
        world.in_maintenance.remove(node)
    return False


def only_linux_is_silent(world, problems):
    silent = [re.fullmatch(r"VM (\d+): it is said to be running .* executes on None", text) for _, text in problems]
    return bool(silent) and all(match and world.vms[int(match[1])].setup.get("agent") for match in silent)


def settle(world):
    """Returns what look() returns, once it has found the same, and no problem, twice in a row."""
    began = time.monotonic()
    deadline, before, remedies = began + SETTLE_S, None, Remedies(world)
    while True:
        try:
            world.power_on_fenced_nodes()
            result = ({}, [UPDATE_RUNS], []) if end_planned_work(world) else look(world)
        except (Refused, Unknown) as error:
            result = {}, [(2, f"the API fails: {error}")], []
        if result[1] == [UPDATE_RUNS] and time.monotonic() - began < UPDATE_S:
            deadline = time.monotonic() + SETTLE_S
        if only_linux_is_silent(world, result[1]):
            deadline = max(deadline, began + BOOT_S)
        down = [vmid for vmid, facts in result[0].items() if facts["ha"] and vmid not in result[2]
                and allowed(world, world.vms[vmid], "power") == {"running"} and not executes(world, vmid)]
        if remedies.apply(down, is_late=time.monotonic() > deadline):
            deadline = max(deadline, time.monotonic() + AFTER_COMMAND_S)
        if time.monotonic() > deadline:
            result[1].extend((9, f"VM {vmid} is still down after {time.monotonic() - began:.0f} s") for vmid in down)
            return result
        if result == before and not result[1]:
            return result
        if result[1] and (not before or result[1][:1] != before[1][:1]):
            world.log(f"waiting: {result[1][0][1]}")
        before = result
        time.sleep(2)


def repeat_rollbacks(world, vmids):
    """Their disks are half rolled back, so the round has lost data."""
    for vmid in vmids:
        node, snapshot = world.places[vmid], interrupted_rollback(world, vmid)
        world.log(f"repeating the rollback of VM {vmid}")
        with contextlib.suppress(Refused, Unknown):  # the next look reports it
            world.cluster.change(node, "POST", f"/nodes/{node}/qemu/{vmid}/snapshot/{snapshot}/rollback", start=1)
        world.vms[vmid].apply({"power": "running"}, True)

"""`pvecm shutdown`, sometimes with a second call or a lost node, and a cold start in any order."""
import contextlib
import time

from cluster import Refused, Unknown
from copy_faults import FAULTS, start_all, wait_until
from faults import fault, lab

__all__ = ["FAULTS"]  # with that of this file

TIMEOUT_S = 90


def powered_nodes(world):
    return [row["node"] for row in world.cluster.status()["nodes"] if row["power"] != "off"]


def call(world, node):
    world.log(f"cluster shutdown through {node}")
    world.cluster.call(node, "POST", "/cluster/shutdown", timeout=TIMEOUT_S)


def go_down(world, node, dice):
    deadline = time.monotonic() + TIMEOUT_S
    call(world, node)
    if dice.random() < 0.5:
        with contextlib.suppress(Unknown):  # it may be off already
            call(world, dice.choice(world.cluster.nodes))
    if dice.random() < 0.3:
        time.sleep(dice.uniform(0, 4))
        lab(world, "power", "off", dice.choice(world.cluster.nodes))
    wait_until(lambda: not powered_nodes(world) or time.monotonic() > deadline)
    for late in powered_nodes(world):
        world.violations.append((2, f"{late} is still on {TIMEOUT_S} s after the cluster shutdown began"))
        lab(world, "power", "off", late)


def startup_problems(world, ran):
    problems = [f"VM {vmid} has not started" for vmid in ran if not world.observers.alive(vmid)]
    try:
        if world.cluster.get("/cluster/shutdown")["state"] != "done":
            problems.append("the startup has not finished")
        if any("resource_mode" in row for row in world.cluster.get("/cluster/ha/status/current")):
            problems.append("HA is not armed")
    except (Refused, Unknown) as error:
        problems.append(f"the API fails: {error}")
    return problems


@fault(4, (1, 3), restarts=True, planned=True, alone=True)
def cluster_shutdown(world, node, dice, event):
    event.nodes = tuple(world.cluster.nodes)
    ran = [vmid for vmid, vm in world.vms.items() if vm.seen.get("power") in ("running", "paused")]
    try:
        go_down(world, node, dice)
    except (Refused, Unknown) as error:
        world.violations.append((2, f"the cluster shutdown has failed: {error}"))
    yield
    start_all(world, dice)
    for vmid in ran:
        world.vms[vmid].apply({"power": "running"}, True)
    wait_until(lambda: not startup_problems(world, ran))
    world.violations += [(2, f"after the cluster shutdown, {text}") for text in startup_problems(world, ran)]

"""Nodes that are replaced, deleted or leave. Each joins again in the same round, so the plan's nodes stay valid."""
import contextlib
import json
import time

import preflights
from cluster import Refused, Unknown
from copy_faults import power_off_disks, request, status_of, wait_until
from faults import fault, lab
from setup import until_done


def run(world, node, *words):
    """Repeats the command while the cluster refuses it, as it does until a dead node is fenced."""
    name = " ".join(str(word) for word in words if "#" not in str(word))  # without the token
    try:
        until_done(world.cluster.on, node, *words)
    except (Refused, Unknown) as error:
        world.violations.append((4, f"{name} fails on {node}: {error}"))
    else:
        world.log(f"{name} on {node}: ok")


def running_vms(world, node):
    return [vm for vm in world.vms.values() if any(process["node"] == node for process in world.observers.alive(vm.vmid))]


def discard_diverged(world, node):
    """A reinstalled node no longer lists these sets, so their volumes would be leftovers."""
    for row in json.loads(world.cluster.on(node, "pvesr", "diverged", "list", "--output-format", "json")):
        run(world, node, "pvesr", "diverged", "discard", row["name"])
    for vm in world.vms.values():
        vm.survivors = [survivor for survivor in vm.survivors if survivor.node != node]


def lose_system_disk(world, node, member):
    discard_diverged(world, node)
    vms = running_vms(world, node)
    power_off_disks(world, node)
    world.cluster.lab("reinstall", node)

    def is_removable():
        for vm in vms:
            if not vm.seen.get("ha"):
                world.cluster.on(member, "qm", "recover", vm.vmid, "--node-is-off", node, check=False)
        return world.cluster.on(member, "pvecm", "delnode", node, "--force", 1, "--dry-run", 1)

    wait_until(is_removable)


def join(world, node, member, event, *options):
    def is_ready():
        if status_of(world, node)["power"] == "off":  # a fence device may switch it off once more
            lab(world, "power", "on", node)
        return world.cluster.on(node, "ls", f"/etc/pve/nodes/{node}/pve-ssl.pem")

    wait_until(is_ready)
    number = node.removeprefix("node")
    token = until_done(world.cluster.on, member, "pvecm", "token").strip()

    def ask():
        return json.loads(world.cluster.on(node, "pvecm", "preflight", "join", "--output-format", "json"))

    # HA may migrate VMs back to a node that has replaced their home.
    with contextlib.nullcontext() if options else preflights.compared(world, "join", own=(event,), via=member, ask=ask):
        run(world, node, "pvecm", "add", "--token", token, "--link0", f"10.77.0.{number}", "--link1", f"10.77.1.{number}",
            *options)
    until_done(world.cluster.log_in)  # the ticket key has changed


@fault(2, (1, 6), restarts=True, alone=True)
def replace_node(world, node, dice, event):
    member = world.next_node(node, dice.randrange(100))
    lose_system_disk(world, node, member)
    yield
    join(world, node, member, event, "--replace", 1)


@fault(1, (1, 6), restarts=True, alone=True)
def delete_and_join(world, node, dice, event):
    member = world.next_node(node, dice.randrange(100))
    lose_system_disk(world, node, member)
    time.sleep(preflights.STAYS_DOWN_S)  # HA recovers its VMs
    with preflights.compared(world, "leave", node, own=(event,), via=member):
        run(world, member, "pvecm", "delnode", node, "--force", 1)
        until_done(world.cluster.log_in, member)
    yield
    join(world, node, member, event)


@fault(1, (1, 6), restarts=True, planned=True, alone=True)
def leave_and_join(world, _node, dice, event):
    """An HA VM that cannot migrate would keep its node's lease, so a node without HA VMs leaves."""
    homes = {vm.seen.get("node") for vm in world.vms.values() if vm.seen.get("ha")}
    nodes = [node for node in world.cluster.nodes if node not in homes | world.in_maintenance]
    event.nodes = tuple(dice.sample(nodes, min(len(nodes), 1)))
    if not event.nodes:
        world.log("no node can leave")
        yield
        return
    node = event.nodes[0]
    vms = running_vms(world, node)
    for vm in vms:
        request(world, vm.vmid, node, "stop")
    run(world, node, "ha-manager", "crm-command", "node-maintenance", "enable", node)
    wait_until(lambda: "maintenance" in world.cluster.on(node, "cat", f"/etc/pve/nodes/{node}/lrm_status"))
    member = world.next_node(node, dice.randrange(100))
    time.sleep(preflights.FRESH_S)
    with preflights.compared(world, "leave", node, own=(event,), via=member):
        run(world, node, "pvecm", "leave", "--force", 1)
        until_done(world.cluster.log_in, member)
    yield
    join(world, node, member, event)
    for vm in vms:
        run(world, node, "qm", "start", vm.vmid)
        vm.allow("power", "running")

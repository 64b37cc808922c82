"""The loss of a failure domain. Its nodes have their labels for this round only."""
import concurrent.futures
import contextlib
import subprocess
import time

import availability
import predictions
import settle
import setup
from copies import census
from damage import wait_until_at_rest
from events import event
from faults import lab
from model import SCHEDULE, SCHEDULE_S

LOST = "room-a"
FAILBACK_S = 100


def draw_domains(run):
    """The label of each node. The first node is in the domain that is lost."""
    count = len(run.nodes)
    size = count // 2 + 1 if run.variant == "majority" and count > 2 else count // 2
    others = ["room-b"] * (count // 2) + ["room-c"]
    return dict(zip(run.nodes, [LOST] * size + others, strict=False))


@contextlib.contextmanager
def labels(run, domains):
    for node, domain in domains.items():
        run.change("PUT", f"/nodes/{node}/config", failure__domain=domain)
    yield
    for node in domains:
        run.change("PUT", f"/nodes/{node}/config", delete="failure-domain")


@contextlib.contextmanager
def witness(run):
    """Four nodes need one in order to survive the loss of two. Two nodes have one already."""
    if len(run.nodes) != 4:
        yield
        return
    token = subprocess.check_output(setup.witness_command(run.cluster, "setup", "10.77.0.254"), text=True,
                                    stderr=subprocess.DEVNULL).strip()
    run.world.witness = setup.start_witness(run.cluster)
    run.shell([run.node], 'pvecm qdevice setup "$0"', token)
    run.await_that("all nodes reach the witness", lambda: all(
        "in force, reachable" in run.cluster.on(node, "pvecm", "status") for node in run.nodes))
    yield
    run.shell([run.node], "pvecm qdevice remove")
    run.world.witness.kill()
    run.world.witness.wait()


def protect(run, vmid):
    """The product chooses the target."""
    run.shell([run.node], 'ha-manager protect "$0" --schedule "$1"', vmid, SCHEDULE)
    run.await_that(f"VM {vmid} is protected", lambda: run.is_protected(vmid))
    row = {"node": run.node, "status": "running"}
    run.world.vms[vmid].settle(settle.read_vm(run.world, vmid, row, None)[0] | {"ha": True})
    run.world.traffic.restart()


def as_admission(domain, cut):
    """The findings of DOMAIN, in the form in which check 8 compares admission with the outcome."""
    findings = domain["findings"]
    loss = {"nodes": [cut.node], "quorate": not any(row["kind"] in ("domain-votes", "domain-quorum") for row in findings),
            "unplaced": [{"sid": f"vm:{row['vmid']}"} for row in findings if "vmid" in row]}
    named = {row["sid"] for row in loss["unplaced"]}
    is_silent = loss["quorate"] and not any(f"vm:{vmid}" in named for vmid in cut.vms)
    text = f"The VMs survive the loss of {LOST}" if is_silent else "; ".join(row["text"] for row in findings)
    return {"summary": text, "one": {"losses": [loss]}}


def predict(run, cut, lost):
    world = run.world
    cut.is_dynamic = "dynamic" in world.setup["options"].get("crs", "")
    cut.images = census(run.cluster, run.nodes, timeout=120)
    time.sleep(predictions.FRESH_S)
    cut.vms = {vmid: vm.facts.get("ha") == {True} for vmid, vm in world.vms.items()
               if any(process["node"] in lost for process in world.observers.alive(vmid))}
    domains = run.cluster.get("/cluster/failure-domains")["domains"]
    cut.asked = time.monotonic()
    cut.what_if = run.cluster.call(run.nodes[-1], "POST", "/cluster/ha/what-if", fail=f"domain:{LOST}")
    cut.admission = as_admission(next(row for row in domains if row["domain"] == LOST), cut)
    world.log(f"what-if for {LOST}: {cut.what_if}; findings: {cut.admission['summary']}")


def switch_power(run, nodes, state):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: lab(run.world, "power", state, node), nodes))


def cut_power(run, lost, protected):
    world = run.world
    survives = 2 * len(lost) <= len(run.nodes)
    wait_until_at_rest(world)
    time.sleep((SCHEDULE_S / 2 - time.time()) % SCHEDULE_S)  # between two replication runs
    with run.fault("power", nodes=tuple(lost if survives else run.nodes), restarts=True) as record:
        cut = predictions.Cut(run.node, record, others=tuple(lost[1:]))
        predict(run, cut, lost)
        world.cuts.append(cut)
        world.summary.predicted_cuts += 1
        cut.time = time.monotonic()
        switch_power(run, lost, "off")
        record.images = census(run.cluster, set(run.nodes) - set(lost))
        while not predictions.is_decided(world, cut):
            time.sleep(0.5)
        time.sleep(predictions.FRESH_S)  # for the guests' first reports, and the probes' writes
        if survives:
            world.lost.update(lost)
            availability.require_running(world, protected, f"while {LOST} stays lost")
            world.lost.difference_update(lost)
        predictions.observe(world, cut)
        switch_power(run, lost, "on")


@event("survivable", "majority")
def domain_loss(run):
    """Two VMs are kept in different domains, and a third has the replica that `protect` chooses."""
    domains = draw_domains(run)
    lost = [node for node in run.nodes if domains[node] == LOST]
    first, second, local = run.create_vms({}, {"node": run.nodes[-1]}, {"storage": "local"})

    def are_separate():
        nodes = [settle.executes(run.world, vmid) for vmid in (first, second)]
        return all(nodes) and domains[nodes[0]] != domains[nodes[1]]

    with labels(run, domains), witness(run):
        run.change("POST", "/cluster/ha/rules", rule="rooms", type="resource-affinity", affinity="negative",
                   resources=f"vm:{first},vm:{second}", scope="domain", strict=0)
        protect(run, local)
        cut_power(run, lost, [first, second, local])
        run.await_that("all nodes are back", lambda: all(
            node["member"] and node["quorate"] for node in run.cluster.status()["nodes"]))
        if not availability.holds_within(FAILBACK_S, are_separate):
            run.world.violations.append((10, f"VMs {first} and {second} still share a domain {FAILBACK_S} s after "
                                             f"{LOST} has returned"))
        run.change("DELETE", "/cluster/ha/rules/rooms")

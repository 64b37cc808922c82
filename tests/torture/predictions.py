"""Check 8: records what HA predicts for a power cut, and compares that with the processes and the guests' records."""
import contextlib
import dataclasses
import statistics
import time

from cluster import Refused, Unknown
from copies import CLOCK_SLACK_S, census
from observers import seconds_after

FRESH_S = 2  # the product may not know of a more recent change
STAYS_DOWN_S = 40  # longer than HA waits for a node with a replica
SLACK_S, START_CPU_S = 1, 0.5
DECISION_FSYNCS, START_FSYNCS, REPLICA_START_FSYNCS = 10, 2, 14  # in a row; measured with a delay of 1.5 s
MIRROR_LAG = 10  # records; a census does not read all nodes at the same instant


@dataclasses.dataclass
class Cut:
    """A power cut. Times are those of the monotonic clock, in seconds."""
    node: str
    event: object
    damage: list = dataclasses.field(default_factory=list)  # the events that have prepared it
    others: tuple = ()  # the nodes of its failure domain that lose power with it
    fsync_delay_s: float = 0
    is_dynamic: bool = False  # HA places VMs by their measured load
    images: list = dataclasses.field(default_factory=list)  # FRESH_S before the prediction
    vms: dict = dataclasses.field(default_factory=dict)  # VM ID of each QEMU on the node: whether it is under HA
    what_if: dict | None = None
    admission: dict | None = None
    asked: float = 0
    time: float = 0
    ended: float = 0  # the power has returned
    kept_quorum: bool = False  # a write to /etc/pve was acknowledged in between
    load: float = 0  # runnable threads for each CPU in between

    def recovery(self, vmid):
        """The move after which the VM is predicted to run. HA may also give a VM to a node that cannot start it."""
        if any(row["sid"] == f"vm:{vmid}" for row in self.what_if["unplaced"]):
            return None
        return next((row for row in self.what_if["moves"]
                     if (row["sid"], row["action"]) == (f"vm:{vmid}", "recover") and not needs_hook(row)), None)


def needs_hook(move: dict) -> bool:
    """The start is predicted to fail unless the hook script creates what is missing. Ours creates nothing."""
    return "the start fails unless the pre-start hook creates it" in move.get("warning", "")


@dataclasses.dataclass
class Run:
    """The first run of a VM on another node."""
    node: str
    after_s: float
    lost_s: float | None = None  # None: no record was lost, or the guest does not say


def time_limit_s(cut):
    starts = [row for vmid in cut.vms if (row := cut.recovery(vmid))]
    fsyncs = DECISION_FSYNCS + sum(REPLICA_START_FSYNCS if "replica" in row else START_FSYNCS for row in starts)
    return (cut.what_if["time"]["seconds"] + SLACK_S + fsyncs * cut.fsync_delay_s
            + len(starts) * START_CPU_S * max(cut.load - 1, 0))


def first_run(cut, vmid, processes, reports):
    process = next((process for process in processes if process["vmid"] == vmid and process["node"] != cut.node
                    and process["cont_ms"] and cut.time < process["cont_ms"] / 1000 <= cut.ended), None)
    if not process:
        return None
    run = Run(process["node"], process["cont_ms"] / 1000 - cut.time)
    began = process["start_ms"] / 1000
    last = next((report for report in reversed(reports) if report.time < began), None)
    first = next((report for report in reports if report.time >= began), None)
    if last and first and first.found is not None and first.found < last.newest:
        run.lost_s = seconds_after(reports, last, first.found)
    return run


def disturbance(cut, events, until):
    """Another fault of the round, or an operation that may have changed a fact between the prediction and UNTIL."""
    for event in events:
        if any(event is own for own in (cut.event, *cut.damage)) or event.began > until:
            continue
        if event.outcome == "fault":
            return "another fault"
        if event.outcome != "refused" and event.name != "browse" and (event.ended or until) > cut.asked - FRESH_S:
            return "an operation"
    return None


def has_replica_advanced(cut):
    """A replication run has ended around the prediction. A synchronous mirror is always current, and does not count."""
    def newest(images, vmid, node):
        return max((number for image in images if (image.vmid, image.node) == (vmid, node) and not image.is_diverged
                    for number in image.records.values()), default=0)

    for vmid, node in {(image.vmid, image.node) for image in cut.event.images if image.vmid in cut.vms}:
        before = newest(cut.images, vmid, node)
        source = max(newest(cut.images, vmid, lost) for lost in (cut.node, *cut.others))
        if before + MIRROR_LAG < source and newest(cut.event.images, vmid, node) != before:
            return True
    return False


def why_void(cut, runs, events, processes):
    all_run = cut.what_if and runs and all(runs.values())
    if why := disturbance(cut, events, cut.time + max(run.after_s for run in runs.values()) if all_run else cut.ended):
        return why
    if not cut.what_if:
        return "no node gave a prediction"
    if not any(cut.vms.values()):
        return "no HA VM ran on the node"
    changes = [process[key] / 1000 for process in processes for key in ("start_ms", "end_ms") if process[key]]
    if cut.what_if["pending"] or any(cut.asked - FRESH_S < change < cut.time for change in changes):
        return "a VM was starting, stopping or migrating"
    if cut.ended < cut.time + wait_s(cut, runs):
        return "the power returned too early"
    return None


def wait_s(cut, runs):
    """How long the node has to stay off, given the RUNS so far, before a VM or the quorum counts as lost."""
    is_down = any(is_ha and not runs[vmid] for vmid, is_ha in cut.vms.items())
    return max(time_limit_s(cut), STAYS_DOWN_S) if is_down or not cut.kept_quorum else 0


def what_if_errors(cut, runs):
    if bool(cut.what_if["quorate"]) != cut.kept_quorum:
        yield f"quorum would {'remain, and no' if cut.what_if['quorate'] else 'be lost, and a'} write to /etc/pve succeeded"
    copies = {(f"vm:{image.vmid}", image.node) for image in (*cut.images, *cut.event.images)}
    for row in (*cut.what_if["moves"], *cut.what_if["unplaced"]):
        if "replica" in row and (row["sid"], row["replica"]) not in copies:
            yield f"{row['sid']} had a replica on {row['replica']}, which has no image of it"
    unplaced = {row["sid"]: row["why"] for row in cut.what_if["unplaced"]}
    unplaced |= {row["sid"]: row["warning"] for row in cut.what_if["moves"] if needs_hook(row)}
    for vmid, run in runs.items():
        row = cut.recovery(vmid)
        if not row:
            if run:
                yield f"VM {vmid} would not run ({unplaced.get(f'vm:{vmid}', 'no move')}), and it ran on {run.node}"
            elif cut.vms[vmid] and f"vm:{vmid}" not in unplaced:
                yield f"nothing of VM {vmid}, and it stayed down"
            continue
        if not run:
            yield f"VM {vmid} would run on {row['to']}, and it stayed down for {cut.ended - cut.time:.0f} s"
            continue
        if run.node != row["to"] and ("replica" in row or not cut.is_dynamic):
            yield f"VM {vmid} would run on {row['to']}, and it ran on {run.node}"
        if run.after_s > time_limit_s(cut):
            yield (f"VM {vmid} would run after {cut.what_if['time']['seconds']:.1f} s ({time_limit_s(cut):.1f} s with "
                   f"delays and load), and it took {run.after_s:.1f} s")
        loss_s = row.get("loss", None if "replica" in row else 0)  # None: it states no limit
        if run.lost_s is not None and loss_s is not None and (
                not loss_s or run.lost_s > loss_s + cut.time - cut.asked + CLOCK_SLACK_S):
            yield f"VM {vmid} would lose {loss_s} s of writes, and it lost completed records of {run.lost_s:.1f} s"


def admission_errors(cut, runs):
    text = cut.admission["summary"]
    loss = next((loss for loss in cut.admission["one"]["losses"] if loss["nodes"] == [cut.node]), {})
    unplaced = [row["sid"] for row in loss.get("unplaced", [])]
    for vmid, run in runs.items():
        if run and (f"vm:{vmid}" in unplaced or not loss.get("quorate", True)):
            yield f"that VM {vmid} would not run ('{text}'), and it ran on {run.node}"
        if not run and cut.vms[vmid] and " survive " in text:
            yield f"'{text}', and VM {vmid} stayed down"


def compare(cut, events, processes, reports):
    """Returns why the comparison is void or None, the runs, and the wrong statements. REPORTS: by VM ID."""
    runs = {vmid: first_run(cut, vmid, processes, reports.get(vmid, [])) for vmid in cut.vms}
    if why := why_void(cut, runs, events, processes):
        return why, runs, []
    wrong = [f"what-if said {text}" for text in what_if_errors(cut, runs)]
    admitted = [f"admission said {text}" for text in admission_errors(cut, runs)]
    if (wrong or admitted) and has_replica_advanced(cut):
        return "a replication run", runs, []
    if wrong and not admitted and cut.damage and cut.what_if.get("unknown"):
        return "what-if named unknown facts", runs, []
    return None, runs, wrong + admitted


def ask(world, node, dice):
    """The responses of what-if and admission, from any node that gives both."""
    for via in dice.sample(world.cluster.nodes, len(world.cluster.nodes)):
        try:
            admission = world.cluster.call(via, "GET", "/cluster/safety")
            return world.cluster.call(via, "POST", "/cluster/ha/what-if", fail=node), admission
        except (Refused, Unknown) as error:
            world.log(f"no prediction from {via}: {error}")
    return None, None


def record(world, cut, dice):
    cut.is_dynamic = "dynamic" in world.setup.get("options", {}).get("crs", "")
    cut.asked = time.monotonic()
    if disturbance(cut, world.events, cut.asked):
        return  # it is void already, and the cut must not miss the operation that it is aimed at
    cut.images = census(world.cluster, world.cluster.nodes, timeout=120)  # all are up; a slow one has images too
    time.sleep(FRESH_S)
    cut.vms = {vmid: vm.facts.get("ha") == {True} for vmid, vm in world.vms.items()
               if any(process["node"] == cut.node for process in world.observers.alive(vmid))}
    cut.asked = time.monotonic()
    cut.what_if, cut.admission = ask(world, cut.node, dice)
    if cut.what_if:
        stated = {key: cut.what_if.get(key) for key in ("quorate", "pending", "moves", "unplaced", "unknown", "time")}
        world.log(f"what-if for {cut.node}: {stated}; admission: {cut.admission['summary']}")


def observe(world, cut):
    cut.ended = time.monotonic()
    cut.kept_quorum = world.observers.wrote > cut.time + FRESH_S
    cut.load = statistics.fmean([load for when, load in world.observers.loads if when > cut.time] or [0])


def is_decided(world, cut):
    observe(world, cut)
    if not cut.what_if:
        return True
    runs = {vmid: first_run(cut, vmid, world.observers.processes, []) for vmid in cut.vms}
    return cut.ended >= cut.time + wait_s(cut, runs)


@contextlib.contextmanager
def power_cut(world, cut, dice):
    record(world, cut, dice)
    world.cuts.append(cut)
    world.log(f"lab power off {cut.node}")
    cut.time = time.monotonic()
    world.cluster.lab("power", "off", cut.node, check=False)
    yield
    observe(world, cut)
    world.log(f"lab power on {cut.node}")
    world.cluster.lab("power", "on", cut.node, check=False)


def check(world):
    while world.cuts:
        cut = world.cuts.pop(0)
        void, runs, wrong = compare(cut, world.events, world.observers.processes, world.observers.reports)
        world.summary.predictions[void] += 1
        world.log(f"the prediction for {cut.node} is void: {void}" if void else
                  f"the prediction for {cut.node} is compared: {runs}, limit {time_limit_s(cut):.1f} s, load {cut.load:.1f}")
        damage = "".join(f", {event.name} on {' and '.join(event.nodes)}" for event in cut.damage)
        yield from ((8, f"power cut of {cut.node}{damage}: {text}") for text in wrong)

"""Check 16: records the preflight of an action, and compares that with the processes and the configuration afterwards."""
import collections
import contextlib
import dataclasses
import time

from availability import holds_within
from cluster import Refused, Unknown
from predictions import FRESH_S, STAYS_DOWN_S

OUTCOME_S = 90  # for all predicted migrations, stops and starts
AFTERMATH_S = 3  # for a stop or migration that was not predicted
WAITS_S = 15  # less than the shortest reboot_wait
STOPS = ("vm-stops", "vm-stays-off", "vm-restarts")
HALTS = ("vm-suspended", "vm-killed")
# Kinds that a comparison of the configuration shows, for the actions that migrate no VM.
LOSSES = {"remove-replication": ("vm-loses-replica",), "remove-backup": ("vm-loses-backup",),
          "remove-storage": ("vm-loses-replica",), "leave": ("vm-loses-replica", "vm-orphaned"),
          "revert": ("vm-loses-replica", "vm-loses-backup", "vm-leaves-ha")}


@dataclasses.dataclass
class Preflight:
    """Times are those of the monotonic clock, in seconds."""
    action: str
    subject: str | None
    own: tuple = ()  # the events of the action itself
    is_dynamic: bool = False  # HA places VMs by their measured load
    consequences: list | None = None
    asked: float = 0
    ended: float = 0
    before: dict = dataclasses.field(default_factory=dict)  # of holdings()
    after: dict = dataclasses.field(default_factory=dict)

    def of_vm(self, vmid):
        return {row["kind"]: row for row in self.consequences if row.get("vmid") == vmid}

    def vmids(self, kind):
        return {row["vmid"] for row in self.consequences or () if row["kind"] == kind}


@dataclasses.dataclass
class Fate:
    """The first thing that has happened to a running VM."""
    what: str  # "kept running", "migrated" or "stopped"
    node: str | None = None  # where it ran next
    down_s: float = 0
    was_suspended: bool = False

    def __str__(self):
        return self.what + (f", and then ran on {self.node}" if self.node else "")


def fate_of(process, processes, since, until):
    later = [other for other in processes if other["vmid"] == process["vmid"] and other["cont_ms"]
             and since < other["start_ms"] / 1000 <= until]
    # A kill freezes the process first, also that of a migration's source.
    was_suspended = any(since < from_ms / 1000 <= until and (to_ms or not one["end_ms"])
                        for one in (process, *later) for from_ms, to_ms in one["suspended"])
    if not process["end_ms"] or process["end_ms"] / 1000 > until:
        return Fate("kept running", was_suspended=was_suspended)
    if not later:
        return Fate("stopped", was_suspended=was_suspended)
    is_live = later[0]["how"] == "incoming" and later[0]["start_ms"] <= process["end_ms"]
    return Fate("migrated" if is_live else "stopped", later[0]["node"], (later[0]["start_ms"] - process["end_ms"]) / 1000,
                was_suspended)


def is_as_predicted(preflight, process, fate):
    rows = preflight.of_vm(process["vmid"])
    if rows.keys() & HALTS:  # a VM whose writes cannot be blocked in time is killed
        return fate.was_suspended or fate.what == "stopped"
    if fate.was_suspended:
        return False
    if row := rows.get("vm-migrates") or rows.get("vm-restarts"):
        may_differ = preflight.is_dynamic or row.get("cause") == "not-ha" or "target" not in row
        return (fate.what == ("migrated" if row["kind"] == "vm-migrates" else "stopped")
                and fate.node not in (None, process["node"]) and (may_differ or fate.node == row["target"]))
    if rows.get("vm-stops", {}).get("cause") == "migration":  # it may end in time
        return fate.what != "kept running"
    if rows.keys() & STOPS:
        return fate.what == "stopped" and (fate.node in (None, process["node"]) or fate.down_s > WAITS_S)
    return fate.what == "kept running"


def process_errors(preflight, processes):
    for process in processes:
        if process["start_ms"] / 1000 < preflight.asked < (process["end_ms"] or float("inf")) / 1000:
            fate = fate_of(process, processes, preflight.asked, preflight.ended)
            if not is_as_predicted(preflight, process, fate):
                texts = [row["text"] for row in preflight.of_vm(process["vmid"]).values()]
                yield (f"{texts or 'nothing of it'}, and VM {process['vmid']} on {process['node']} {fate}"
                       + (", and was suspended" if fate.was_suspended else ""))


def loss_errors(preflight):
    for kind in preflight.before.keys() & preflight.after.keys():
        lost = set(preflight.before[kind] - preflight.after[kind])
        if kind != "vm-orphaned":  # such a VM loses everything
            lost -= preflight.vmids("vm-orphaned")
        if lost != preflight.vmids(kind):
            yield f"{kind} of the VMs {sorted(preflight.vmids(kind))}, and that happened to {sorted(lost)}"


def disturbance(preflight, events):
    """Another fault or operation that may have changed a fact since just before the preflight."""
    for event in events:
        if (any(event is own for own in preflight.own) or event.outcome == "refused" or event.name == "browse"
                or event.began > (preflight.ended or preflight.asked)):
            continue
        if event.outcome == "fault":
            return "another fault"
        if (event.ended or preflight.asked) > preflight.asked - FRESH_S:
            return "an operation"
    return None


def compare(preflight, events, processes):
    """Returns why the comparison is void or None, and the wrong statements."""
    if why := disturbance(preflight, events):
        return why, []
    if preflight.consequences is None:
        return "no node gave a preflight", []
    if not preflight.ended or any(row["kind"] == "refused" for row in preflight.consequences):
        return "the action was refused", []
    if any(row["kind"] == "unknown" for row in preflight.consequences):
        return "the preflight was incomplete", []
    changes = [process[key] / 1000 for process in processes for key in ("start_ms", "end_ms") if process[key]]
    if any(preflight.asked - FRESH_S < change < preflight.asked for change in changes):
        return "a VM was starting, stopping or migrating", []
    return None, [*process_errors(preflight, processes), *loss_errors(preflight)]


def holdings(cluster, via, kinds):
    """For each of KINDS, how much each VM has that it could lose in that way."""
    members = {row["node"] for row in cluster.get("/nodes", via)}
    vms = {row["vmid"]: row["node"] for row in cluster.get("/cluster/resources", via, type="vm")}
    found = {
        "vm-loses-replica": lambda: (job["guest"] for job in cluster.get("/cluster/replication", via)
                                     if job["target"] in members and not job.get("disable") and not job.get("remove_job")),
        "vm-loses-backup": lambda: vms.keys() - {row["vmid"] for row in
                                                 cluster.get("/cluster/backup-info/not-backed-up", via)},
        "vm-leaves-ha": lambda: (int(row["sid"].removeprefix("vm:")) for row in cluster.get("/cluster/ha/resources", via)),
        "vm-orphaned": lambda: (vmid for vmid, node in vms.items() if node in members),
    }
    return {kind: collections.Counter(found[kind]()) for kind in kinds if kind in found}


def record(world, preflight, via, ask, options):
    preflight.is_dynamic = "dynamic" in world.setup.get("options", {}).get("crs", "")
    preflight.asked = time.monotonic()
    if disturbance(preflight, world.events):
        return  # it is void already, and a fault must not miss the operation that it is aimed at
    try:
        preflight.before = holdings(world.cluster, via, LOSSES.get(preflight.action, ()))
        options |= {"id": preflight.subject} if preflight.subject else {}
        report = ask() if ask else world.cluster.get("/cluster/preflight", via, action=preflight.action, **options)
    except (Refused, Unknown) as error:
        world.log(f"no preflight from {via}: {error}")
        return
    if not report:  # of an older release
        return
    preflight.asked, preflight.consequences = time.monotonic(), report["consequences"]
    world.log(f"preflight of {preflight.action} {preflight.subject}: {[row['text'] for row in preflight.consequences]}")


def observe(world, preflight, via):
    def is_decided():
        preflight.ended = time.monotonic()
        with contextlib.suppress(Refused, Unknown):
            if preflight.before:
                preflight.after = holdings(world.cluster, via, preflight.before)
        return not compare(preflight, world.events, world.observers.processes)[1]

    if holds_within(OUTCOME_S, is_decided) and preflight.consequences is not None:
        time.sleep(AFTERMATH_S)
        is_decided()


@contextlib.contextmanager
def compared(world, action, subject=None, *, own=(), via=None, ask=None, **options):
    """Around an action. OWN: its events. VIA: a node that stays in the cluster. ASK returns the report of a dry run.

    It returns when the predicted outcome is there, or is overdue.
    """
    preflight = Preflight(action, subject, tuple(own))
    via = via or next(node for node in world.online() if node != subject)
    record(world, preflight, via, ask, options)
    world.preflights.append(preflight)
    yield preflight
    observe(world, preflight, via)


def compare_protection(world, preflight, node, vmids):
    """After a power cut of NODE: of its HA VMs VMIDS, those stay down that the preflight has named."""
    def runs(vmid):
        return any(process["node"] != node and process["cont_ms"] for process in world.observers.alive(vmid))

    if preflight.consequences is None:
        return
    named = preflight.vmids("vm-unprotected") | preflight.vmids("vm-cannot-start") | preflight.vmids("vm-leaves-ha")
    began = time.monotonic()
    holds_within(OUTCOME_S + STAYS_DOWN_S, lambda: all(runs(vmid) for vmid in vmids if vmid not in named))
    time.sleep(max(began + STAYS_DOWN_S - time.monotonic(), AFTERMATH_S) if named else 0)
    for vmid in vmids:
        if runs(vmid) == (vmid in named):
            what = "not restart, and it did" if vmid in named else "stay protected, and it stayed down"
            world.violations.append((16, f"the preflight of {preflight.action} said that VM {vmid} would {what}"))


def check(world):
    while world.preflights:
        preflight = world.preflights.pop(0)
        void, wrong = compare(preflight, world.events, world.observers.processes)
        world.summary.preflights[void] += 1
        name = f"the preflight of {preflight.action} {preflight.subject or ''}".strip()
        world.log(f"{name} is void: {void}" if void else f"{name} is compared")
        yield from ((16, f"{name} said {text}") for text in wrong)

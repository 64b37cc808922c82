"""Checks 9, 10, 12 and 21: VMs run and respond, planned work ends, and the doctor and the verdict report what is broken."""
import contextlib
import pathlib
import re
import time

import replicas
import settle
import verdicts
from cluster import Refused, Unknown
from copies import census, copy_holders
from remedies import AFTER_COMMAND_S, Remedies
from setup import until_done

FAILOVER_S = 55  # beyond the tolerance: the lease, 30 s for a node with a replica, and the starts
GOES_DOWN_S = 100  # less than the 120 s after which a lab host no longer waits for its LRM
RESPONDS_S, DOCTOR_S = 20, 75
# The kinds of findings that the loss of any node causes.
WITHOUT_A_NODE = ("quorum-at-risk", "vm-stays-down", "recovery-at-risk", "overcommit", "survivors-suspended",
                  "node-not-ready", "failover-unknown", "replica-sync", "replica-age", "redundancy")


def holds_within(seconds, condition, every_s=0.5):
    deadline = time.monotonic() + seconds
    while True:
        with contextlib.suppress(Refused, Unknown):
            if condition():
                return True
        if time.monotonic() > deadline:
            return False
        time.sleep(every_s)


def host_of(world, node):
    """The directory in /proc of its first process, which exists until this boot of it ends. None if it is off."""
    pid = next(row["pid"] for row in world.cluster.status()["nodes"] if row["node"] == node)
    return pid and pathlib.Path(f"/proc/{pid}")


@contextlib.contextmanager
def goes_down(world, node, request, seconds=GOES_DOWN_S):
    """Around the REQUEST of a reboot or shutdown. Returns as soon as the node is off."""
    host, began = host_of(world, node), time.monotonic()
    yield
    if host and not holds_within(began + seconds - time.monotonic(), lambda: not host.exists(), 0.05):
        world.violations.append((10, f"{node} is still up {seconds} s after its {request} was requested"))
        world.cluster.lab("power", "reset" if request == "reboot" else "off", node, check=False)


def responses(world, vmids):
    if len(world.online()) == 1:  # only another node can observe the response of records.s
        vmids = [vmid for vmid in vmids if world.vms[vmid].setup.get("agent")]
    since = time.monotonic() - 2
    holds_within(RESPONDS_S, lambda: all(world.observers.responds(vmid, since) for vmid in vmids))
    for vmid in vmids:
        if not world.observers.responds(vmid, since):
            yield 9, f"VM {vmid} does not respond on its network"


def tolerance_s(world):
    given = re.search(r"tolerance=(\d+)", world.setup["options"].get("ha", ""))
    return int(given[1]) if given else 5


def require_running(world, vmids, situation, extra_s=0):
    """The HA VMs must run on online nodes and respond, if need be after their commands. Returns whether they do."""
    began, remedies = time.monotonic(), Remedies(world)
    deadline = began + tolerance_s(world) + FAILOVER_S + extra_s

    def has_started(vmid):
        return any(process["node"] not in world.lost and process["cont_ms"] for process in world.observers.alive(vmid))

    while down := [vmid for vmid in vmids if settle.executes(world, vmid) not in world.online()]:
        if all(has_started(vmid) and world.vms[vmid].setup.get("agent") for vmid in down):
            deadline = max(deadline, began + settle.BOOT_S)
        if remedies.apply(down, is_late=time.monotonic() > deadline):
            deadline = max(deadline, time.monotonic() + AFTER_COMMAND_S)
        if time.monotonic() > deadline:
            world.violations += [(9, f"VM {vmid} is still down after {time.monotonic() - began:.0f} s, {situation}")
                                 for vmid in down]
            return False
        time.sleep(2)
    world.log(f"VMs {vmids} run after {time.monotonic() - began:.0f} s, {situation}")
    world.violations += responses(world, vmids)
    return True


def can_run_without(world, node, images):
    """The running HA VMs that do not need NODE. IMAGES: a census from before it was lost."""
    rules = until_done(world.cluster.get, "/cluster/ha/rules")
    jobs = until_done(world.cluster.get, "/cluster/replication")

    def can_run(vmid):
        if any(rule.get("affinity") and f"vm:{vmid}" in rule["resources"].split(",") for rule in rules):
            return False
        targets = {job["target"] for job in jobs if job["guest"] == vmid and replicas.is_active(job)}
        return (not any((image.vmid, image.node) == (vmid, node) for image in images)
                or targets & set(copy_holders(world, images, vmid, node)))

    return [vmid for vmid, vm in world.vms.items()
            if vm.facts.get("ha") == {True} and vm.facts.get("power") == {"running"} and can_run(vmid)]


def check_without(world, node, images, extra_s=0, then=None):
    """The checks while NODE stays lost. THEN ends the round's other faults, which must not have delayed the recoveries."""
    world.lost.add(node)
    all_run = require_running(world, can_run_without(world, node, images), f"while {node} stays lost", extra_s)
    if then:
        then()
    if all_run:
        world.violations += [*replicas.check_jobs(world, 0), *doctor(world)]
    world.violations += verdict(world)
    world.lost.remove(node)


def lacks_hourly_backup(world):
    """Whether the storage has no archive from the job's latest run, which any fault at that time may have prevented."""
    node, vmid = world.online()[0], world.setup["vms"][-1]["vmid"]
    clock = world.cluster.get(f"/nodes/{node}/time")
    archives = world.cluster.get(f"/nodes/{node}/storage/backups/content", vmid=vmid)
    return not any(0 <= clock["time"] - archive["ctime"] <= clock["localtime"] % 3600 for archive in archives)


def is_true(world, finding):
    kind, vmid = finding["kind"], finding.get("vmid")
    if kind in verdicts.STANDING and finding.get("case") != "overdue":
        return True
    if kind == "vm-stays-down" and finding.get("nodes"):  # a prediction, which check 8 compares
        return True
    if kind == "unencrypted":
        return world.setup["options"].get("migration") == "insecure"
    if (kind in ("backup-overdue", "no-backup") and vmid == world.setup["vms"][-1]["vmid"]) or (
            kind == "backup-job-failed" and finding["job"] == "hourly"):
        return lacks_hourly_backup(world)
    if kind == "vm-down":
        return not world.observers.alive(vmid)
    if kind == "diverged-data" and finding["node"] not in world.lost:
        return any(image.vmid == vmid and image.is_diverged for image in census(world.cluster, [finding["node"]]))
    if not world.lost:
        return False
    stranded = {vmid for vmid, reports in list(world.observers.reports.items()) if reports[-1].node in world.lost}
    nodes = {finding.get("node"), finding.get("target"), *finding.get("nodes", [])}
    return kind in WITHOUT_A_NODE or vmid in stranded or bool(nodes & world.lost)


def doctor(world):
    untrue = [{"kind": "doctor", "text": "it does not respond"}]

    def is_content():
        findings = world.cluster.get("/cluster/doctor", world.online()[0])["findings"]
        untrue[:] = [finding for finding in findings if not is_true(world, finding)]
        return not untrue

    began = time.monotonic()
    holds_within(DOCTOR_S, is_content, 3)
    if time.monotonic() > began + 3:
        world.log(f"waited {time.monotonic() - began:.0f} s for the doctor")
    for finding in untrue:
        yield 12, f"the doctor reports what the round has not left broken: {finding['kind']}: {finding['text']}"


def verdict(world):
    objections = ["it does not respond"]

    def agrees():
        account, objections[:] = verdicts.compare(world)
        if not objections:
            missing = sorted(account.replicas - account.images)
            world.log(f"the verdict agrees: VMs down {sorted(account.down)}, replicas missing {missing}")
            world.summary.verdicts.append((bool(account.down), bool(missing)))
        return not objections

    holds_within(DOCTOR_S, agrees, 3)
    for objection in objections:
        yield 21, f"the verdict differs from the test's account: {objection}"

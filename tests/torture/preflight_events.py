"""Actions that stand alone in their round, so that their preflight is compared (preflights.py)."""
import contextlib
import time

import availability
import preflights
from cluster import Refused
from events import event
from faults import lab
from model import Event

REPLICATED = {"storage": "local", "replication": "scheduled"}


def note(run, name):
    """Records an action that stops no VM."""
    run.world.events.append(record := Event(name, nodes=(run.node,), outcome="ok", ended=time.monotonic()))
    return (record,)


def cut_power(run, preflight, vmids):
    with run.fault("power", nodes=(run.node,), restarts=True):
        lab(run.world, "power", "off", run.node)
        preflights.compare_protection(run.world, preflight, run.node, vmids)
        lab(run.world, "power", "on", run.node)


def remove(run, path):
    """For the clean-up of an object that the event may have removed."""
    with contextlib.suppress(Refused):
        run.cluster.change(run.node, "DELETE", path)


def add_rule(run, vmid, nodes, strict):
    text = f"node-affinity event resources=vm:{vmid} nodes={nodes} strict={strict}"
    run.world.clean_up.callback(remove, run, "/cluster/ha/rules/event")
    with preflights.compared(run.world, "rule", text, own=note(run, "change_rule")) as preflight:
        run.change("POST", "/cluster/ha/rules", rule="event", type="node-affinity", resources=f"vm:{vmid}", nodes=nodes,
                   strict=strict)
    return preflight


def job_of(run, vmid):
    return next(job["id"] for job in run.cluster.get("/cluster/replication") if job["guest"] == vmid)


@event("strict_rule", "replication_job")
def lost_protection(run):
    """The action leaves one of two VMs unprotected. Then their node loses power."""
    vmids = run.create_vms(REPLICATED if run.variant == "replication_job" else {}, {})
    time.sleep(preflights.FRESH_S)
    if run.variant == "strict_rule":
        preflight = add_rule(run, vmids[0], run.node, 1)
    else:
        job = job_of(run, vmids[0])
        with preflights.compared(run.world, "remove-replication", job, own=note(run, "delete_job")) as preflight:
            run.change("DELETE", f"/cluster/replication/{job}")
        run.await_that("the job is gone", lambda: all(row["id"] != job for row in run.cluster.get("/cluster/replication")))
    cut_power(run, preflight, vmids)


@event("rule", "update", "backup_job", "revert")
def checked_action(run):
    vmid, = run.create_vms({})
    time.sleep(preflights.FRESH_S)
    if run.variant == "rule":
        add_rule(run, vmid, f"{run.nodes[1]}:2", 0)
    elif run.variant == "update":
        run.world.updating = True
        with (contextlib.suppress(Refused),  # a VM of the set-up may be unable to migrate
              preflights.compared(run.world, "update", run.node, own=note(run, "rolling_update"), reboot=0)):
            run.cluster.change(run.node, "POST", "/cluster/rolling-update", nodes=run.node, command="true", reboot=0)
    else:
        run.change("POST", "/cluster/backup", id="event", vmid=vmid, storage="backups", schedule="2099-01-01")
        run.world.clean_up.callback(remove, run, "/cluster/backup/event")
        revision = max(row["revision"] for row in run.cluster.get("/cluster/revisions", path="jobs.cfg"))

        def revert(**options):
            return run.change("POST", "/cluster/revisions", revision=revision, **options)

        if run.variant == "revert":
            with preflights.compared(run.world, "revert", own=note(run, "revert"),
                                     ask=lambda: revert(dry__run=1).get("preflight")):
                revert()
        else:
            with preflights.compared(run.world, "remove-backup", "event", own=note(run, "delete_job")):
                run.change("DELETE", "/cluster/backup/event")


@event("shutdown")
def decisive_node(run):
    """As many nodes lose power as the quorum allows, and one more is shut down. Of two nodes, the other has the witness."""
    leaving, *others = run.nodes[1:]
    lost = others[:(len(run.nodes) - 1) // 2]
    run.create_vms({})
    with run.fault("outage", nodes=(leaving, *lost), restarts=True) as record:
        run.world.lost |= set(lost)
        for node in lost:
            lab(run.world, "power", "off", node)
        time.sleep(availability.tolerance_s(run.world) + preflights.STAYS_DOWN_S if lost else 0)  # HA recovers their VMs
        with (preflights.compared(run.world, "shutdown", leaving, own=(record,)),
              availability.goes_down(run.world, leaving, "shutdown")):
            lab(run.world, "shutdown", leaving)
        record.nodes = tuple(run.nodes) if lost else record.nodes  # a VM that cannot be suspended is killed
        run.world.lost -= set(lost)
        for node in (leaving, *lost):
            lab(run.world, "power", "on", node)

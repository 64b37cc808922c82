"""Check 13: each end and each suspension of a QEMU that has run its guest needs a cause in the test's own record."""
import math
import time

from setup import until_done

AFTERMATH_S = 30  # a lease may expire, and a watchdog fire, after the fault has ended
HANDOVER_S = 30
# Operations that must not even stall their VM.
UNNOTICED = ("browse", "change_cluster_firewall", "change_rule", "change_vm_firewall", "change_vnet", "apply_sdn",
             "describe", "disarm_ha", "protect_archive", "prune", "restart_service", "set_ha_options", "toggle_hook")
# Faults after which a node is simply gone. One of them alone costs no other node its lease.
CLEAN_LOSSES = ("power", "predicted_power_cut", "reboot", "shutdown")


def lease_faults(events, node, when, size):
    """The faults that may have kept NODE, one of SIZE nodes, from renewing its lease at that time."""
    faults = [event for event in events if event.outcome == "fault" and event.vmid is None and not event.harmless
              and event.began <= when <= (event.ended or when) + AFTERMATH_S]
    if len(faults) == 1 and faults[0].name in CLEAN_LOSSES and node not in faults[0].nodes and size > 2:
        return []
    return faults


def has_handed_over(process, processes):
    def has_taken_over(target):
        """The vCPUs of a VM that was paused before its migration do not run on the target."""
        was_paused = (process["ran_ms"] or 0) < target["start_ms"]
        return target["cont_ms"] or (was_paused and (target["end_ms"] or math.inf) > process["end_ms"])

    return any(other["vmid"] == process["vmid"] and other["how"] == "incoming" and other is not process
               and process["start_ms"] < other["start_ms"] <= process["end_ms"] and has_taken_over(other)
               for other in processes)


def may_end(process, processes, events, relocates):
    """RELOCATES: its HA resource has storage-loss relocate."""
    ended, node = process["end_ms"] / 1000, process["node"]
    past = [event for event in events if event.began <= ended and event.outcome != "refused"]
    faults = [event for event in past if event.outcome == "fault" and not event.harmless]
    is_requested = any(event.vmid == process["vmid"] and (event.restarts or event.effects.get("power") == "stopped")
                       for event in past)
    is_hit = any(node in event.nodes and (event.restarts or event.stalls or (relocates and event.storages))
                 for event in faults)
    is_cut_short = process["how"] == "incoming" and ended < process["start_ms"] / 1000 + HANDOVER_S and any(
        event.restarts or event.name in ("kill_task", "outage") for event in faults)
    return is_requested or is_hit or is_cut_short or has_handed_over(process, processes)


def judge(processes, events, since, size, has_run, relocating):
    """HAS_RUN: whether a process's guest has reported. RELOCATING: the IDs of the VMs with storage-loss relocate."""
    for process in filter(has_run, processes):
        name = f"VM {process['vmid']} on {process['node']}"
        has_ended = (process["end_ms"] or 0) > since * 1000
        if has_ended and not may_end(process, processes, events, process["vmid"] in relocating):
            yield 13, f"{name} was stopped without a cause ({process['end']})"
            continue
        for from_ms, to_ms in process["suspended"]:
            if from_ms > since * 1000 and to_ms and not lease_faults(events, process["node"], from_ms / 1000, size):
                yield 13, f"{name} was suspended for {(to_ms - from_ms) / 1000:.1f} s without a cause"


def check(world):
    def has_run(process):
        began, ended = process["start_ms"] / 1000, (process["end_ms"] or time.monotonic() * 1000) / 1000
        return process["vmid"] in world.vms and any(
            report.node == process["node"] and began < report.time < ended
            for report in reversed(world.observers.reports.get(process["vmid"], [])))

    resources = until_done(world.cluster.get, "/cluster/ha/resources")
    relocating = {int(row["sid"].removeprefix("vm:")) for row in resources if row.get("storage-loss") == "relocate"}
    return judge(world.observers.processes, world.events, world.round_began, len(world.cluster.nodes), has_run, relocating)

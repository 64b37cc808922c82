"""Check 14: runs the command that `ha-manager explain` prints for a VM that waits, and judges whether it may be needed."""
import contextlib
import json
import time

import copies
from cluster import Refused, Unknown

PATIENCE_S = 15  # of an administrator who reads that a wait does not end by itself
AFTER_COMMAND_S = 40
UNNOTICED_S = 20  # after a node's loss, the others cannot know yet that its VMs have stopped
NOTIFICATIONS = {"recovery-held": "ha-held", "error": "ha-error"}  # by HA's state


def has_lost_data(world, vm):
    """By the test's own record: its disks were erased, or no online node has a copy within max-loss."""
    if any(vm.vmid in event.erased for event in (*vm.events, *world.events)):
        return True
    reports = world.observers.reports.get(vm.vmid)
    if not reports or reports[-1].node not in world.lost:
        return False
    images = [image for image in copies.census(world.cluster, world.online())
              if image.vmid == vm.vmid and not image.is_diverged]
    if not images:  # its disks are shared
        return False
    kept = max(image.records.get(reports[-1].boot, 0) for image in images)
    missing = [report.time for report in reports if report.boot == reports[-1].boot and report.newest > kept]
    loss_ended = min(time.monotonic(), reports[-1].time + UNNOTICED_S)  # a blackout or a wait adds no loss
    return bool(missing) and loss_ended - missing[0] > copies.max_loss_s(world, vm) - copies.CLOCK_SLACK_S


class Remedies:
    """Each VM gets one command at most.

    No fault here destroys the proof of a stop. So only lost data justifies a command, or the shutdown policy `freeze`,
    with which the administrator has asked the VM to wait for its node.
    """

    def __init__(self, world):
        self.world = world
        self.since = {}  # (VM ID, command): when it was first printed
        self.done = set()  # VM IDs

    def explain(self, vmid):
        with contextlib.suppress(Refused, Unknown, ValueError):
            return json.loads(self.world.cluster.on(self.world.online()[0], "ha-manager", "explain", f"vm:{vmid}",
                                                    "--output-format", "json", timeout=20))
        return {}

    def apply(self, down, is_late):
        """DOWN: the HA VMs that should run and do not. IS_LATE: their time is over. Returns whether it ran a command."""
        before = len(self.done)
        for vmid in set(down) - self.done:
            explained = self.explain(vmid)
            wait = explained.get("wait", {})
            if "command" not in wait:
                if is_late:
                    said = {key: explained.get(key) for key in ("state", "wait", "waits", "why")}
                    self.world.log(f"VM {vmid} is down, and explain prints no command: {said}")
                continue
            since = self.since.setdefault((vmid, wait["command"]), time.monotonic())
            if is_late or (not wait["automatic"] and time.monotonic() > since + PATIENCE_S):
                self.run(self.world.vms[vmid], wait, explained.get("state"))
        return len(self.done) > before

    def run(self, vm, wait, state):
        world = self.world
        self.done.add(vm.vmid)
        world.log(f"VM {vm.vmid} waits ({wait['reason']}): {wait['text']}; running: {wait['command']}")
        if has_lost_data(world, vm):
            vm.loss_accepted = True
        elif not any(event.freezes and vm.seen.get("node") in event.nodes and world.lost for event in world.events):
            world.violations.append((14, f"VM {vm.vmid} needed '{wait['command']}', but has lost no data: {wait['text']}"))
        if state in NOTIFICATIONS:
            world.violations += world.notifications.require([(NOTIFICATIONS[state], vm.vmid)])
        try:
            world.cluster.on(wait.get("run-on", world.online()[0]), "sh", "-ec", wait["command"], timeout=90)
        except (Refused, Unknown) as error:
            world.violations.append((9, f"the command for VM {vm.vmid} fails: {error}"))

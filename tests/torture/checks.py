"""The checks after a round. Each yields (number of the check, text); docs/internals/torture.md has the list."""
import contextlib
import itertools
import pathlib
import re
import time

import availability
import copies
import interruptions
import predictions
import preflights
import replicas
import settle
from cluster import Refused, Unknown
from model import FAR_DATA, SCRATCH_VMID, has_large_disk
from observers import seconds_after
from setup import until_done

STALL_S = 8
UNEXPECTED = re.compile("migration (problems|aborted)|ended without result|invalid .*ticket|certificate")
HARMLESS_FAULTS = ("clock", "one_link")
DAEMON = re.compile(r"quorate-(cfsd|crmd|lrmd|apid|proxyd|schedd|netd|watchdo)")


class Checks:
    def __init__(self, world):
        self.world = world
        self.cluster = world.cluster
        self.observers = world.observers
        self.archives = set()
        self.failovers = set()
        self.usage = {}  # of each daemon process when it was first seen
        self.long_stalls = set()  # VM IDs, in this round
        self.job_runs = 0
        self.watched_since = time.monotonic()

    def after_round(self):
        world = self.world
        healed = time.monotonic()
        seen, problems, locked = settle.settle(world)
        unnotified = []
        if locked and not problems:
            unnotified = list(world.notifications.require([("vm-locked", vmid) for vmid in locked]))
            settle.repeat_rollbacks(world, locked)
            seen, problems, locked = settle.settle(world)
            problems += [(2, f"VM {vmid} is still locked after its rollback was repeated") for vmid in locked]
        world.log("settled" if not problems else "not settled")
        found = [*world.violations, *self.overlaps(), *self.guests(), *self.packets(), *self.failures(), *problems,
                 *unnotified, *predictions.check(world), *preflights.check(world), *interruptions.check(world)]
        if not problems:
            for check in (self.files, self.survivors, self.large_disks, self.restores, self.leftovers, self.growth):
                found += check()
            found += self.reachable(seen)
            found += availability.responses(world, [vmid for vmid in seen if seen[vmid]["power"] == "running"])
            found += world.notifications.require(list(self.expected_notifications()))
            found += replicas.check_jobs(world, healed)
            found += availability.doctor(world)
            found += self.job_runs_once()
        found += availability.verdict(world)
        found += world.traffic.check()
        for vmid, facts in seen.items():
            world.vms[vmid].settle(facts)
        world.updating, world.violations = False, []
        return found

    def overlaps(self):
        if text := self.cluster.lab("history", "--overlaps", check=False).strip():
            yield 1, f"a VM ran twice: {text}"

    def stated_losses(self):
        """The seconds of writes that HA has stated to be lost in this round, by VM ID."""
        losses = {}
        with contextlib.suppress(Refused, Unknown):
            for failover in self.cluster.get("/cluster/ha/timeline"):
                for row in failover.get("services") or []:
                    key = (failover["node"], failover["begin_s"], row["sid"])
                    if "lost_s" in row and key not in self.failovers:
                        self.failovers.add(key)
                        vmid = int(row["sid"].removeprefix("vm:"))
                        losses[vmid] = max(losses.get(vmid, 0), row["lost_s"])
        return losses

    def guests(self):
        losses, self.long_stalls = self.stated_losses(), set()
        for vmid, vm in self.world.vms.items():
            mine = [event for event in self.world.events if event.vmid == vmid and event.outcome != "fault"]
            vm.may_rewind |= any(event.rewinds for event in mine)
            vm.survivors = [] if vm.may_rewind or vm.may_be("exists", False) else vm.survivors
            vm.events += self.world.events
            vm.may_boot |= any(event.restarts for event in mine) or bool(settle.harm_to(self.world, vm))
            vm.stated_loss_s = max(vm.stated_loss_s, losses.get(vmid, 0))
            reports = list(self.observers.reports.get(vmid, []))
            for before, after in itertools.pairwise(reports[max(vm.checked_reports - 1, 0):]):
                if after.wrong > (before.wrong if after.boot == before.boot else 0):
                    yield 1, f"VM {vmid} on {after.node} found a block that it had not written there, at {after.newest}"
                if after.boot != before.boot and not vm.may_boot:
                    yield 3, f"VM {vmid} was restarted ({before.node} to {after.node}) without a fault of its own"
                if after.time - before.time > STALL_S and before.time > self.world.round_began:
                    self.world.log(text := f"VM {vmid} made no progress for {after.time - before.time:.0f} s")
                    if after.time - before.time > 3 * STALL_S and after.boot == before.boot:
                        self.long_stalls.add(vmid)
                    if not self.may_stall(vm):
                        yield 3, f"{text} without a fault of its own"
                kept = after.newest if after.boot == before.boot or after.found is None else after.found
                if kept < before.newest and not vm.may_rewind:
                    yield from self.judge_loss(vm, reports, before, kept)
            if len(reports) > vm.checked_reports and self.observers.executes_on(vmid, time.monotonic() - settle.SILENT_S):
                vm.may_boot, vm.may_rewind, vm.stated_loss_s = False, False, 0
                vm.loss_accepted, vm.events = False, []
            vm.checked_reports = len(reports)

    def may_stall(self, vm):
        """After an operation on it, a fault of one of its nodes, or faults that leave no healthy majority."""
        events = [event for event in self.world.events
                  if event.outcome != "refused" and not event.harmless and event.name not in interruptions.UNNOTICED]
        faulty = {node for event in events if event.outcome == "fault" for node in event.nodes}
        return (vm.may_boot or any(event.vmid == vm.vmid or event.name == "cpu_load" for event in events)
                or faulty & settle.nodes_of(self.world, vm) or 2 * len(faulty) >= len(self.cluster.nodes))

    def failures(self):
        """Errors other than a refusal need a cause."""
        for event in self.world.events:
            causes = [other for other in self.world.events if other is not event and other.began < event.ended and (
                other.name not in HARMLESS_FAULTS if other.outcome == "fault" else
                other.vmid == event.vmid or other.name in ("restart_service", "rolling_update"))]
            if not causes and UNEXPECTED.search(event.problem) and "clock" not in event.problem:
                yield 4, f"{event.name} of VM {event.vmid} failed without a cause: {event.problem}"

    def judge_loss(self, vm, reports, last, kept):
        lost_s = seconds_after(reports, last, kept)
        self.world.log(text := f"VM {vm.vmid} has lost the completed records {kept + 1} to {last.newest} ({lost_s:.0f} s)")
        try:
            yield from ((1, f"{text}; {why}") for why in copies.objections(self.world, vm, last, kept, lost_s))
        except (Refused, Unknown) as error:
            yield 1, f"{text}, and the API fails: {error}"

    def survivors(self):
        for vmid, lost in copies.missing_survivors(self.world):
            yield 1, f"{lost.node} has not kept record {lost.record} of VM {vmid}, which the VM has lost"

    def packets(self):
        for vmid, vm in self.world.vms.items():
            if vm.setup.get("firewall") and self.observers.packets.pop((vmid, 9), None):
                yield 6, f"a packet has passed the DROP rule of VM {vmid}"

    def reachable(self, seen):
        def cut_off():
            return [vmid for vmid, facts in seen.items()
                    if facts["power"] == "running" and self.observers.packets.get((vmid, 7), 0) < since]

        since = time.monotonic() - 2
        while cut_off() and time.monotonic() < since + 15:
            time.sleep(1)
        for vmid in cut_off():
            yield 6, f"no allowed packet reaches VM {vmid}"
        addresses = [f"10.77.{link}.{number + 1}" for link in (0, 1) for number in range(1, len(self.cluster.nodes))]
        script = 'for address; do timeout 8 bash -c ": < /dev/tcp/$address/8006" || echo "$address"; done'
        for address in self.cluster.on("node1", "sh", "-c", script, "sh", *addresses, check=False).split():
            yield 6, f"node1 cannot reach the node with the address {address}"

    def probes_work(self):
        """Without this, the other checks could pass because they see nothing."""
        for vmid, vm in self.world.vms.items():
            if vm.setup.get("agent"):
                until_done(self.cluster.call, "node1", "POST", f"/nodes/{self.world.places[vmid]}/qemu/{vmid}/agent/ping")
        for node in self.cluster.nodes:
            if not any(name.startswith(node) for name in self.observers.files):
                yield 1, f"{node} has not written to /etc/pve"

    def files(self):
        acknowledged = dict(self.observers.files)
        for node in self.cluster.nodes:
            # The node's own write comes after all that was acknowledged anywhere.
            script = 'mkdir -p "../$0" && rmdir "../$0" && grep -ro "^[0-9]*" .'
            text = until_done(self.cluster.on, node, "sh", "-c", f"cd /etc/pve/torture && {script}", f"caught-up-{node}")
            stored = {name.removeprefix("./"): int(number) for name, number in re.findall(r"(.*):(\d+)", text)}
            for name, number in acknowledged.items():
                if stored.get(name, 0) < number:
                    yield 1, f"{node} has {stored.get(name)} in /etc/pve/torture/{name}, but {number} was acknowledged"

    def read_disk(self, node, vmid, arguments):
        volume = self.cluster.get(f"/nodes/{node}/qemu/{vmid}/config", node)["virtio0"].split(",")[0]
        path = self.cluster.on(node, "pvesm", "path", volume).strip()
        return self.cluster.on(node, "qemu-io", "-r", "-U", "-f", volume.rpartition(".")[2], "-c", f"read {arguments}", path)

    def far_data(self, node, vmid):
        if re.search(r"size=(\d+T|\d{7}M)", self.cluster.get(f"/nodes/{node}/qemu/{vmid}/config", node).get("virtio0", "")):
            try:
                self.read_disk(node, vmid, FAR_DATA)
            except Refused as error:
                yield 1, f"the disk of VM {vmid} on {node} lacks its data beyond 2 TiB: {error}"

    def large_disks(self):
        for vmid, vm in self.world.vms.items():
            if vm.seen.get("storage") == "large" and vm.seen.get("power") == "running":
                yield from self.far_data(self.world.node_of(vmid), vmid)

    def listed_backups(self):
        return {row["volid"]: row["vmid"] for storage in self.world.backup_storages
                for row in self.cluster.get(f"/nodes/node1/storage/{storage}/content")}

    def dirty_bitmaps(self):
        """A comparison reports each change that an incremental backup has missed, or that the next one would miss."""
        for vmid in sorted({vmid for volume, vmid in self.listed_backups().items() if volume.startswith("vault:")}):
            node = self.world.node_of(vmid)
            if node is None or vmid not in self.world.vms or self.world.vms[vmid].seen.get("storage") == "large":
                continue
            before = self.listed_backups()
            with contextlib.suppress(Refused):  # such as for a locked VM
                log = self.cluster.on(node, "sh", "-c", f"vzdump {vmid} --storage vault --compare 1 --remove 0 "
                                      "--prune-backups keep-all=1 --lockwait 1 2>&1")
                self.archives |= self.listed_backups().keys() - before.keys()
                if "lacked" in log:
                    yield 4, f"the dirty bitmaps of VM {vmid} lacked a change: {log}"

    def restores(self):
        listed = self.listed_backups()
        new = {volume: vmid for volume, vmid in listed.items() if volume not in self.archives}
        for event in self.world.events:
            if event.name == "back_up" and event.outcome == "ok" and event.vmid not in new.values():
                yield 4, f"the backup of VM {event.vmid} said OK, and there is no new archive"
        code = (self.cluster.directory / "shared/records.raw").read_bytes()[:512]
        for volume, vmid in new.items():
            try:
                self.cluster.change("node1", "POST", "/nodes/node1/qemu", vmid=SCRATCH_VMID, archive=volume,
                                    storage="large" if has_large_disk(self.world.setup) else "shared", unique=1)
                dump = self.read_disk("node1", SCRATCH_VMID, "-v 0 16")
                yield from self.far_data("node1", SCRATCH_VMID)
                if code[:16].hex(" ") not in dump and b"BEAT".hex(" ") not in dump:
                    yield 4, f"the disk that {volume} restores is not that of VM {vmid}"
                self.cluster.change("node1", "DELETE", f"/nodes/node1/qemu/{SCRATCH_VMID}")
            except (Refused, Unknown) as error:
                yield 4, f"{volume} is listed, and does not restore: {error}"
        self.archives = set(listed)
        yield from self.dirty_bitmaps()

    def roots(self):
        return {node["node"]: pathlib.Path(f"/proc/{node['pid']}/root") for node in self.cluster.status()["nodes"]}

    def delete_reported_disks(self):
        while self.world.undeleted:
            node, vmid = self.world.undeleted.pop()
            for storage in self.world.setup["storages"]:
                path = f"/nodes/{node}/storage/{storage}/content"
                for row in until_done(self.cluster.get, path, vmid=vmid):
                    with contextlib.suppress(Refused):  # a new VM with that ID uses it
                        self.cluster.change(node, "DELETE", f"{path}/{row['volid']}")

    def leftovers(self):
        self.delete_reported_disks()
        for _ in range(4):  # a busy machine is slow to look
            if "does not answer" not in (text := self.cluster.lab("leftovers", check=False)):
                break
        for line in text.splitlines():
            yield 5, f"left over: {line}"
        for node, root in self.roots().items():
            for path in (root / "sys/fs/cgroup/quorate.slice").glob("**/[1-9][0-9][0-9]"):
                time.sleep(0 if self.is_running_on(int(path.name), node) else 10)
                if path.exists() and not self.is_running_on(int(path.name), node):
                    yield 5, f"left over: the cgroup of VM {path.name} on {node}"
        for vmid in self.world.vms:
            node = self.observers.executes_on(vmid, time.monotonic() - settle.SILENT_S)
            if node and self.observers.reports[vmid][-1].found is None:
                path = f"/nodes/{node}/qemu/{vmid}/agent/fsfreeze-status"
                with contextlib.suppress(Refused, Unknown):  # it may be on its way to another node
                    if self.cluster.call(node, "POST", path)["result"] != "thawed":
                        yield 5, f"the file systems of VM {vmid} are still frozen"

    def is_running_on(self, vmid, node):
        return any(process["node"] == node for process in self.observers.alive(vmid))

    def growth(self):
        """A daemon may need some descriptors and threads for each VM, and caches."""
        for node, root in self.roots().items():
            for process in (root / "proc").glob("[0-9]*"):
                with contextlib.suppress(OSError):
                    status = dict(re.findall(r"(\w+):\s+(\S+)", (process / "status").read_text()))
                    if not DAEMON.match(status["Name"]) or status["PPid"] != "1" or "RssAnon" not in status:
                        continue
                    now = {"descriptors": len(list((process / "fd").iterdir())), "threads": int(status["Threads"]),
                           "KiB of memory": int(status["RssAnon"])}
                    if "libasan" in (process / "maps").read_text():
                        del now["KiB of memory"]  # the sanitizer holds on to freed memory
                    first = self.usage.setdefault((root, process.name), now)
                    slack = {"descriptors": 8 + 4 * len(self.world.vms), "threads": 12, "KiB of memory": 24 << 10}
                    for what, amount in now.items():
                        if amount > first[what] + slack[what]:
                            yield 5, f"{status['Name']} on {node} has grown from {first[what]} to {amount} {what}"

    def expected_notifications(self):
        faults = [event for event in self.world.events if event.outcome == "fault"]
        for event in self.world.events:
            is_undisturbed = not any(other is not event and other.overlaps(event) for other in faults)
            if event.name == "back_up" and event.outcome == "failed" and is_undisturbed:
                yield "vzdump", None
        since_ms = self.world.round_began * 1000
        for vmid, vm in self.world.vms.items():
            mine = [event for event in self.world.events if event.vmid == vmid]
            processes = [process for process in self.observers.processes
                         if process["vmid"] == vmid and (process["end_ms"] or since_ms) >= since_ms]
            is_untouched = not any(event.effects or event.name == "back_up" for event in mine)
            if vmid in self.long_stalls and is_untouched and [fault.name for fault in faults] == ["full_disk"]:
                yield "vm-paused", vmid
            if [event.name for event in mine] == ["kill_qemu"] and len(faults) == 1 and vm.seen.get("power") == "running":
                was_killed_lately = time.monotonic() - vm.killed_at < 120  # it is notified once a minute
                vm.killed_at = time.monotonic()
                if len(processes) <= 2 and not was_killed_lately:
                    yield "vm-crashed", vmid
            elif any(event.name == "kill_qemu" for event in mine):
                vm.killed_at = time.monotonic()
        if self.stated_failovers():
            yield "fencing", None

    def stated_failovers(self):
        fenced = {(row["node"], row["begin_s"]) for row in self.cluster.get("/cluster/ha/timeline")
                  if "fenced_s" in row and row.get("services")}
        new, self.failovers = fenced - self.failovers, self.failovers | fenced
        if new:
            self.world.log(f"new failovers in HA's timeline: {sorted(new)}")
        return new

    def job_runs_once(self):
        new = self.world.notifications.take_new()
        self.job_runs += sum((row.get("fields") or {}).get("job-id") == "hourly" for row in new)
        if self.job_runs > 2 + (time.monotonic() - self.watched_since) // 3600:
            yield 4, f"the hourly backup job has run {self.job_runs} times"

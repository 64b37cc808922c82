"""Check 11: each replication job works again, and has not sent more than its VM has changed."""
import collections
import itertools
import json
import subprocess
import time

from cluster import Refused, Unknown
from copies import census
from model import LOCAL_STORAGES, SCHEDULE, SCHEDULE_S
from setup import until_done

JOBS_S = 10 * SCHEDULE_S  # the retry after three failed runs, and the run
PORTS = "60000-60050"  # of replication and migration
RECORD_BYTES = 12 << 10  # two blocks of 4 KiB, with the headers of a synchronous job
RUN_BYTES = 512 << 10  # partly written blocks of 64 or 128 KiB, and metadata
TRANSFERS = ("change_replication", "migrate", "move_by_ha", "protect")  # from their node, also of a stopped VM
NEW_DISKS = (*TRANSFERS, "hibernate", "hotplug", "move_disk", "resize", "restore_in_place", "roll_back", "snapshot")


def is_active(job):
    return not job.get("disable") and "remove_job" not in job


def newest_record(world, vmid, before):
    """(boot, record) of the last report before that time, or None. The images of the Linux guest are not read."""
    reports = world.observers.reports.get(vmid, [])
    report = next((report for report in reversed(reports) if report.time < before), None)
    is_current = report and report.found is not None and report.boot == reports[-1].boot
    return (report.boot, report.newest) if is_current and world.observers.alive(vmid) else None


def has_local_disk(world, job, key=None):
    config = world.cluster.get(f"/nodes/{job['node']}/qemu/{job['guest']}/config", job["node"])
    return any(str(value).partition(":")[0] in (*LOCAL_STORAGES, "large")
               for name, value in config.items() if key in (None, name))


def job_problems(world, healed, requested):
    jobs = [job | {"node": node} for node in world.online() for job in world.cluster.get(f"/nodes/{node}/replication", node)
            if is_active(job) and job["target"] not in world.lost]
    problems, records = [], {}
    for job in jobs:
        is_frequent = job.get("schedule") == SCHEDULE or job.get("sync")
        if job.get("fail_count") or job.get("replica-problem") or job["state"] not in ("ok", "syncing") or (
                job.get("sync") and not job.get("in-sync") and world.observers.alive(job["guest"])):
            why = job.get("error") or job.get("replica-problem") or job.get("sync-reason")
            problems.append(f"job {job['id']} is not OK: {job['state']}, {why}")
            if f"pvesr delete {job['id']}" in job.get("error", "") and not has_local_disk(world, job):
                world.cluster.change(job["node"], "DELETE", f"/cluster/replication/{job['id']}")
            elif not is_frequent and job["id"] not in requested:  # its retry is minutes away
                requested.add(job["id"])
                world.cluster.change(job["node"], "POST", f"/nodes/{job['node']}/replication/{job['id']}/schedule_now")
        # The guest writes its records to its first disk, which may be on shared storage.
        elif (is_frequent and (record := newest_record(world, job["guest"], healed))
              and has_local_disk(world, job, "virtio0")):
            records[job["id"], job["guest"], job["target"]] = record
    images = [] if problems else census(world.cluster, {target for _, _, target in records})
    return problems or [f"the replica of job {name} on {target} lacks record {number}"
                        for (name, vmid, target), (boot, number) in records.items()
                        if not any((image.vmid, image.node) == (vmid, target) and not image.is_diverged
                                   and image.records.get(boot, 0) >= number for image in images)]


def check_jobs(world, healed):
    """Each replica must also have the records from before the time HEALED."""
    began, requested, before = time.monotonic(), set(), None
    while True:
        try:
            problems = job_problems(world, healed, requested)
        except (Refused, Unknown) as error:
            problems = [f"the API fails: {error}"]
        if not problems or time.monotonic() > began + JOBS_S:
            return [(11, text) for text in problems]
        if problems != before:
            world.log(f"waiting: {problems[0]}")
        before = problems
        time.sleep(3)


class Traffic:
    """The bytes between each pair of nodes, as the lab's switch counts them."""

    def __init__(self, world):
        self.world = world
        self.since = time.monotonic()
        self.jobs = None  # at that time
        rules = [f"ip saddr 10.77.0.{one[4:]} ip daddr 10.77.0.{other[4:]} tcp {side} {PORTS} counter name {name}"
                 for name, pair in self.pairs().items() for one, other in (pair, pair[::-1]) for side in ("sport", "dport")]
        self.nft("\n".join(["table bridge torture {", *(f"counter {name} {{}}" for name in self.pairs()),
                            "chain count { type filter hook postrouting priority 0;", *rules, "}", "}"]))

    def pairs(self):
        return {"_".join(pair): pair for pair in itertools.combinations(self.world.cluster.nodes, 2)}

    def nft(self, *words):
        return subprocess.check_output(self.world.cluster.in_switch("nft", *words), text=True)

    def allowed_bytes(self, vmid):
        """For one job. None: the round has given its VM other disks, or erased a copy."""
        if any(vmid in event.erased or (event.vmid == vmid and event.name in NEW_DISKS) for event in self.world.events):
            return None
        seconds = time.monotonic() - self.since
        records = sum(report.time > self.since for report in self.world.observers.reports.get(vmid, []))
        return records * RECORD_BYTES + (seconds // SCHEDULE_S + 3) * RUN_BYTES

    def restart(self):
        """Returns the bytes since the last call, by pair."""
        rows = json.loads(self.nft("--json", "reset", "counters", "table", "bridge", "torture"))["nftables"]
        self.since, self.jobs = time.monotonic(), until_done(self.world.cluster.get, "/cluster/replication")
        return {self.pairs()[row["counter"]["name"]]: row["counter"]["bytes"] for row in rows if "counter" in row}

    def check(self):
        """Migrations use the same ports, so a node that has received one is not judged."""
        world, limits = self.world, collections.defaultdict(list)
        busy = {process["node"] for process in world.observers.processes
                if process["how"] == "incoming" and process["start_ms"] > self.since * 1000}
        busy |= {node for event in world.events if event.name in TRANSFERS for node in event.nodes}
        is_first = self.jobs is None
        jobs = {job["id"]: job for job in (*(self.jobs or ()), *until_done(world.cluster.get, "/cluster/replication"))}
        for job in jobs.values():
            nodes = {process["node"] for process in world.observers.processes if process["vmid"] == job["guest"]
                     and (process["end_ms"] is None or process["end_ms"] > self.since * 1000)}
            nodes |= {world.places.get(job["guest"]), job["target"]}
            for pair in self.pairs().values():
                limits[pair] += [self.allowed_bytes(job["guest"])] if nodes >= set(pair) else []
        for pair, sent in self.restart().items():
            if limits[pair] and None not in limits[pair] and not is_first and not busy & set(pair):
                limit = int(sum(limits[pair]))
                world.log(text := f"{' and '.join(pair)} have exchanged {sent >> 10} KiB; the changes allow {limit >> 10}")
                if sent > limit:
                    yield 11, text

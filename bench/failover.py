#!/usr/bin/env python3
"""Measures the time from a node's power loss until its VM's process runs on another node, both as the lab sees them.

Each case has one lab, with an idle VM on every node. Every other run cuts the master's node. A case fails if it exceeds
a limit, if a VM of a surviving node was restarted, if a surviving host was reset, or if a VM ran twice. A suspension is only reported.
"""
import argparse
import json
import math
import re
import signal
import statistics
import sys
import time
from collections import Counter
from dataclasses import dataclass
from typing import Any

import failover_timeline
from lab import Lab


@dataclass(frozen=True)
class Case:
    text: str
    median_s: float
    maximum_s: float = math.inf
    nodes: int = 3
    fsync_ms: int = 0  # added on every node
    survivor_fsync_ms: int = 0  # added on one survivor
    witness_ms: int = 0  # the round trip to a witness on one more host
    restart: bool = False  # the last node is off, and the daemons of the others restart before each cut
    power: bool = False
    migrations: int = 0  # that the node which takes the VM is running


TABLE = {
    "three-nodes": Case("three nodes, default", 7.5, maximum_s=10),
    "slow-disks": Case("every fsync takes 0.2 s", 9, fsync_ms=200),
    "slow-survivor": Case("the fsyncs of one survivor take 1.5 s", 20, survivor_fsync_ms=1500),
    "near-witness": Case("two nodes, with a witness 0.3 s away", 9, nodes=2, witness_ms=300),
    "far-witness": Case("two nodes, with a witness 1 s away", 15, nodes=2, witness_ms=1000),
    "restart": Case("five nodes, one of them off, just after a restart of the daemons", 9, nodes=5, restart=True),
    "migrations": Case("the VM's new node is migrating four other VMs", 9, migrations=4),
    "nine-nodes": Case("nine nodes", 9, nodes=9),
}
CASES = {
    **TABLE,
    "power": Case("fence devices whose off and status take 1 s together", 5, maximum_s=5, power=True),
    "sixteen-nodes": Case("16 nodes", 10, nodes=16),
}
CUTS_MAX = 3  # of one node in one lab: after its third return it counts as flapping, and gets no VM
RECOVERY_WAIT_S = 90
SETTLE_S = 3
WITNESS_STATE = "/var/lib/quorate/witness"


class Cluster:
    """The lab of one case."""

    def __init__(self, lab: Lab, case: Case) -> None:
        self.lab, self.case = lab, case
        self.vms = {f"node{i}": 100 + i for i in range(1, case.nodes + 1 - case.restart)}
        self.cuts: Counter[str] = Counter()
        self.untouched: dict[str, Any] = {}

    def set_up(self) -> None:
        lab, case = self.lab, self.case
        lab("down", check=False)
        self.cuts.clear()
        if case.witness_ms:
            self.form_pair()
        else:
            lab("up", "--nodes", str(case.nodes), *(["--power-fencing"] if case.power else []))
        if case.restart:
            lab("shutdown", f"node{case.nodes}")
            lab.within(60, "node1 writes", lambda: self.writes("node1"))
        for node, vmid in self.vms.items():
            priorities = ",".join(f"{n}:{2 if n == node else 1}" for n in self.vms)
            lab.on(node, "sh", "-ec", f"""
                qm create {vmid} --memory 32 --virtio0 shared:1,cache=none --startup down=1 --args '-boot reboot-timeout=-1'
                ha-manager add vm:{vmid} --state started
                ha-manager rules add node-affinity home-{vmid} --resources vm:{vmid} --nodes {priorities}""")
        self.wait_until_ready()

    def form_pair(self) -> None:
        lab = self.lab
        lab("up", "--nodes", "3", "--no-cluster")
        lab.on("node1", "pvecm", "create", "pair", "--link0", "10.77.0.1", "--link1", "10.77.1.1")
        token = lab.on("node1", "pvecm", "token").strip()
        lab.on("node2", "pvecm", "add", "10.77.0.1", "--token", token, "--link0", "10.77.0.2", "--link1", "10.77.1.2")
        token = lab.on("node3", "quorate-witnessd", "--state", WITNESS_STATE, "setup", "10.77.0.3").strip()
        lab.on("node3", "sh", "-c", f"setsid quorate-witnessd --state {WITNESS_STATE} > /dev/null 2>&1 < /dev/null &")
        lab.within(30, "the witness listens", lambda: "quorate-witness" in lab.on("node3", "ss", "-Hltnp"))
        lab.on("node1", "pvecm", "qdevice", "setup", token)
        lab.on("node1", "pvesm", "add", "dir", "shared", "--path", "/mnt/shared", "--shared", "1", "--content", "images")
        lab("delay", "node3", str(self.case.witness_ms))

    def processes(self, vmid: int | None = None) -> list[dict[str, Any]]:
        """The QEMU processes that exist now."""
        return [p for p in json.loads(self.lab("history", "--json")) if p["end_ms"] is None and vmid in (None, p["vmid"])]

    def hosts(self) -> list[dict[str, Any]]:
        return [n for n in json.loads(self.lab("status", "--json"))["nodes"] if n["node"] in self.vms]

    def writes(self, node: str) -> bool:
        script = "test -e /etc/pve/.members && echo x > /etc/pve/note && echo written"
        return bool(self.lab.on(node, "sh", "-c", script, check=False))

    def is_ready(self) -> bool:
        """Each VM has one process, on its own node, whose LRM holds a lease."""
        if sorted((p["node"], p["vmid"]) for p in self.processes()) != sorted(self.vms.items()):
            return False
        text = self.lab.on("node1", "ha-manager", "status", check=False)
        if not all(f"vm:{vmid} ({node}, started)" in text and re.search(rf"lrm {node} \(active", text)
                   for node, vmid in self.vms.items()):
            return False
        hosts = self.hosts()
        return all(n["quorate"] for n in hosts) and any(n["master"] for n in hosts)

    def wait_until_ready(self) -> None:
        self.lab.within(180, "each VM runs on its own node", self.is_ready)

    def restart_daemons(self) -> None:
        """One node after the other, as a package upgrade does."""
        for node in self.vms:
            for daemon in ("watchdogd", "cfsd", "lrmd", "crmd"):
                self.lab("daemon", "restart", node, daemon)
            self.lab.within(60, f"{node} writes", lambda node=node: self.writes(node))
        self.wait_until_ready()

    def choose_victim(self, run: int) -> tuple[str, bool]:
        """Returns: the node, and whether it is the master"""
        master = next(n["node"] for n in self.hosts() if n["master"])
        others = [node for node in reversed(self.vms) if node != master]
        victim = master if run % 2 == 0 else min(others, key=lambda node: self.cuts[node])
        return victim, victim == master

    def set_fsync_delays(self, victim: str, run: int) -> None:
        survivors = [node for node in self.vms if node != victim]
        for node in self.vms:
            is_slow_one = node == survivors[run // 2 % len(survivors)]
            self.lab("disk", "slow", node, str(self.case.fsync_ms + is_slow_one * self.case.survivor_fsync_ms))

    def begin_migrations(self, victim: str) -> None:
        """They leave the node that is to take the victim's VM. The bandwidth limit stands for VMs with much memory."""
        lab, vmid = self.lab, self.vms[victim]
        source, target = (node for node in self.vms if node != victim)
        others = range(201, 201 + self.case.migrations)
        lab.on(source, "ha-manager", "rules", "set", "node-affinity", f"home-{vmid}", "--nodes", f"{victim}:3,{source}:2,{target}:1")
        lab.on(source, "pvesh", "set", "/cluster/options", "--bwlimit", "migration=2")
        for other in others:
            lab.on(source, "sh", "-ec", f"""
                qm create {other} --memory 32 --virtio0 shared:1,cache=none --args '-boot reboot-timeout=-1'
                ha-manager add vm:{other} --state started""")
        lab.within(120, "the other VMs run", lambda: all(
            f"vm:{other} ({source}, started)" in lab.on(source, "ha-manager", "status") for other in others))
        for other in others:
            lab.on(source, "ha-manager", "crm-command", "migrate", f"vm:{other}", target)
        lab.within(120, "they migrate", lambda: self.count_migrations() == self.case.migrations)

    def count_migrations(self) -> int:
        return sum(count == 2 for count in Counter(p["vmid"] for p in self.processes()).values())

    def survivors(self, victim: str) -> dict[str, Any]:
        """What the failover must not change, by the complaint if it does."""
        state: dict[str, Any] = {f"the surviving host {n['node']} was reset": n["pid"] for n in self.hosts() if n["node"] != victim}
        for p in self.processes():
            if p["vmid"] != self.vms[victim]:
                state[f"VM {p['vmid']} of a surviving node was restarted"] = p["pid"]
        return state

    def fail_over(self, victim: str, with_timeline: bool) -> tuple[float, str]:
        """Returns: the seconds from the cut to the new process, infinite if none came; and the timeline"""
        vmid = self.vms[victim]
        self.cuts[victim] += 1
        self.untouched = self.survivors(victim)
        cut_s, cut_wall_s = time.monotonic(), time.time()
        self.lab("power", "off", victim)
        seconds = math.inf
        while seconds == math.inf and time.monotonic() < cut_s + RECOVERY_WAIT_S:
            time.sleep(0.25)
            seconds = min((p["start_ms"] / 1000 - cut_s for p in self.processes(vmid) if p["node"] != victim), default=math.inf)
        if not with_timeline:
            return seconds, ""
        script = "cd /var/log/quorate && tail -q -n 500 quorate-cfsd.log quorate-crmd.log quorate-lrmd.log"
        logs = {node: self.lab.on(node, "sh", "-c", script, check=False) for node in self.vms if node != victim}
        steps = failover_timeline.steps(logs, cut_wall_s, victim, vmid)
        return seconds, failover_timeline.text_of([*steps, (seconds, "QEMU runs")])

    def suspensions(self, since_s: float) -> list[str]:
        return [f"VM {p['vmid']} was suspended for {(to_ms - from_ms) / 1000:.1f} s" for p in self.processes()
                for from_ms, to_ms in p.get("suspended") or () if from_ms >= since_s * 1000 and to_ms is not None]

    def restore(self, victim: str) -> None:
        self.lab("power", "on", victim)
        self.wait_until_ready()

    def complaints(self, victim: str) -> list[str]:
        now = self.survivors(victim)
        found = [complaint for complaint, before in self.untouched.items() if now.get(complaint) != before]
        found += [f"VM {p['vmid']} stays suspended" for p in self.processes()
                  if any(to_ms is None for _, to_ms in p.get("suspended") or ())]
        if self.count_migrations() < self.case.migrations:
            found.append("a migration ended during the failover")
        twice = self.lab("history", "--overlaps", check=False).strip()
        return found + ([f"a VM ran twice: {twice}"] if twice else [])


def measure(cluster: Cluster, runs: int, with_timeline: bool) -> tuple[list[float], list[str]]:
    """Returns: the time of each run, and all complaints"""
    case, times, complaints = cluster.case, [], []
    has_slow_disks = case.fsync_ms or case.survivor_fsync_ms
    usable = False
    for run in range(runs):
        if not usable:
            cluster.set_up()
        if case.restart:
            cluster.restart_daemons()
        victim, is_master = cluster.choose_victim(run)
        if has_slow_disks:
            cluster.set_fsync_delays(victim, run)
        if case.migrations:
            cluster.begin_migrations(victim)
        began_s = time.monotonic()
        seconds, timeline = cluster.fail_over(victim, with_timeline)
        for node in cluster.vms if has_slow_disks else ():
            cluster.lab("disk", "slow", node, "0")
        # The master may count a restart of cfsd as a return too, so that case gets a new lab for each run.
        usable = run + 1 < runs and seconds < math.inf and cluster.cuts[victim] < CUTS_MAX and not case.restart
        usable = usable and not case.migrations  # they would take hours to end
        if usable:
            cluster.restore(victim)
        else:
            time.sleep(SETTLE_S)
        problems = cluster.complaints(victim) + ([f"no recovery within {RECOVERY_WAIT_S} s"] if seconds == math.inf else [])
        remarks = "; ".join(problems + cluster.suspensions(began_s))
        print(f"run {run + 1:2}: {victim}{' (master)' if is_master else '':9} {seconds:6.2f} s  {remarks}", flush=True)
        if timeline:
            print(timeline, flush=True)
        times.append(seconds)
        complaints += problems
        if seconds == math.inf:
            break
    return times, complaints


def plot(path: str, name: str, times: list[float], limit_s: float) -> None:
    """Each run a dot over the seconds that it took, the limit a line."""
    width, height, left, seconds = 640, 200, 20, int(max(limit_s, *times)) + 1
    def x(s: float) -> float:
        return left + s / seconds * (width - 2 * left)
    def y(index: int) -> int:
        return 150 - index % 10 * 12
    marks = "".join(f'<line x1="{x(s):.1f}" y1="160" x2="{x(s):.1f}" y2="165" stroke="black"/>'
                    f'<text x="{x(s):.1f}" y="180" text-anchor="middle">{s} s</text>' for s in range(seconds + 1))
    dots = "".join(f'<circle cx="{x(t):.1f}" cy="{y(i)}" r="3.5" fill="{"#b00" if t > limit_s else "#257"}"/>'
                   for i, t in enumerate(sorted(times)))
    title = f"power loss to VM process elsewhere, {name}, {len(times)} runs"
    with open(path, "w") as file:
        file.write(f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" font-family="sans-serif" '
                   f'font-size="12"><text x="{left}" y="16">{title}</text>'
                   f'<line x1="{left}" y1="160" x2="{width - left}" y2="160" stroke="black"/>{marks}'
                   f'<line x1="{x(limit_s):.1f}" y1="24" x2="{x(limit_s):.1f}" y2="160" stroke="#b00" stroke-dasharray="4"/>'
                   f'{dots}</svg>\n')


def parse_arguments() -> argparse.Namespace:
    cases = "".join(f"  {name:14} {case.text}: median {case.median_s} s\n" for name, case in CASES.items())
    parser = argparse.ArgumentParser(prog="failover.sh", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog=f"cases:\n{cases}  {'all':14} the first {len(TABLE)} of them")
    parser.add_argument("build", nargs="?", default="build")
    parser.add_argument("words", nargs="*", metavar="RUNS|CASE", help="default: 5 runs of three-nodes")
    parser.add_argument("--power", action="store_true", help="the case power")
    parser.add_argument("--timeline", action="store_true", help="print the steps of each run")
    parser.add_argument("--svg", metavar="FILE", help="plot the runs of the last case")
    arguments = parser.parse_intermixed_args()
    arguments.runs, arguments.cases = 5, ["power"] if arguments.power else []
    for word in arguments.words:
        if word.isdecimal() and int(word) > 0:
            arguments.runs = int(word)
        elif word == "all" or word in CASES:
            arguments.cases += list(TABLE) if word == "all" else [word]
        else:
            parser.error(f"'{word}' is neither a number of runs nor a case")
    return arguments


def run_case(lab: Lab, name: str, arguments: argparse.Namespace) -> tuple[bool, str]:
    """Returns: whether it passed, and its summary"""
    case = CASES[name]
    print(f"{name}: {case.text}", flush=True)
    try:
        times, complaints = measure(Cluster(lab, case), arguments.runs, arguments.timeline)
    except SystemExit as failure:  # of a lab command; the other cases still run
        return False, f"{name}: FAILED: {failure}"
    finally:
        lab("down", check=False)
    if arguments.svg and max(times) < math.inf:
        plot(arguments.svg, case.text, times, case.median_s)
    median_s = statistics.median(times)
    passed = not complaints and median_s <= case.median_s and max(times) <= case.maximum_s
    summary = (f"{name}: median {median_s:.2f} s, maximum {max(times):.2f} s in {len(times)} runs; "
               f"median / limit of {case.median_s} s = {median_s / case.median_s:.2f}")
    if case.maximum_s < math.inf:
        summary += f"; maximum / limit of {case.maximum_s} s = {max(times) / case.maximum_s:.2f}"
    return passed, "\n  ".join([summary + ("" if passed else "; FAILED"), *complaints])


def main() -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the lab is taken down
    arguments = parse_arguments()
    lab = Lab(arguments.build, "failover")
    results = [run_case(lab, name, arguments) for name in arguments.cases or ["three-nodes"]]
    print("power loss until the VM's process runs elsewhere:", *(summary for _, summary in results), sep="\n")
    return 0 if all(passed for passed, _ in results) else 1


sys.exit(main())

"""Runs the steps of a round, and keeps the model up to date."""
import collections
import concurrent.futures
import contextlib
import itertools
import json
import random
import threading
import time

import events
import setup
import slips
from cluster import Cluster, Refused, Unknown
from copies import census
from damage import FAULTS
from model import CLONE_VMIDS, FIRST_EVENT_VMID, Event, Vm
from notifications import Notifications
from observers import Observers
from operations import Act, NotPossible, is_entitled, says_outcome_is_open
from replicas import Traffic
from slip_table import SLIPS

GIVEN_MIB = 8


class World:
    def __init__(self, build, lab, plan, verbose, summary):
        self.setup = plan["setup"]
        self.cluster = Cluster(build, lab, self.setup["nodes"])
        self.vms = {vm["vmid"]: Vm(vm["vmid"], vm) for vm in self.setup["vms"]}
        self.vms |= {vmid: Vm(vmid, {}) for vmid in CLONE_VMIDS}
        self.verbose = verbose
        self.began = self.round_began = time.monotonic()
        self.timeline = []
        self.events = []  # of this round
        self.violations = []  # (check, text)
        self.cuts = []  # of this round, with their predictions
        self.preflights = []  # likewise
        self.unfinished = []  # this round's operations that should have succeeded, and have not
        self.summary = summary
        self.in_maintenance = set()
        self.undeleted = set()  # (node, VM ID): its destruction has reported disks that remain
        self.updating = self.disarmed = False
        self.lost = set()  # nodes that stay off for now
        self.notifications = Notifications(self.cluster)
        self.event_vmids = itertools.count(FIRST_EVENT_VMID)
        self.slip_numbers = itertools.count(1)  # for the names of their storages and jobs
        self.clean_up = contextlib.ExitStack()  # of an event, after the round's checks
        self.frozen = contextlib.ExitStack()  # file systems, which would keep the lab from being removed
        self.lock = threading.Lock()
        self.sizes = itertools.count(GIVEN_MIB + 1)
        self.places = {vm["vmid"]: vm["node"] for vm in self.setup["vms"]}
        self.observers = self.traffic = self.witness = self.master = None

    vm_options = staticmethod(setup.vm_options)
    confines = False
    backup_storages = ("backups",)

    def up(self):
        self.cluster.lab("down", check=False)
        setup.build(self)
        self.observers = Observers(self.cluster)
        self.traffic = Traffic(self)

    def down(self):
        self.frozen.close()
        if self.observers:
            self.observers.stop()
        if self.witness:
            self.witness.kill()
            self.witness.wait()
        self.cluster.lab("down", check=False)

    def log(self, text):
        line = f"{time.strftime('%T')} {time.monotonic() - self.began:7.2f} {text}"
        self.timeline.append(line)
        if self.verbose:
            print(f"{line}\n", end="", flush=True)  # in one piece, since threads share the output

    def as_root(self, method, path, /, **parameters):
        """A change that has to succeed."""
        return setup.until_done(self.cluster.change, self.online()[0], method, path, **parameters)

    def online(self):
        return [node for node in self.cluster.nodes if node not in self.lost]

    def next_size_mib(self):
        return next(self.sizes)

    def bridges(self):
        return ["vmbr0", "inner"]

    def next_node(self, node, pick):
        others = [other for other in self.cluster.nodes if other != node]
        return others[pick % len(others)]

    def node_of(self, vmid):
        """Where its configuration is, or was when a node last answered."""
        for node in self.cluster.nodes:
            with contextlib.suppress(ValueError, KeyError, Unknown, Refused):
                rows = json.loads(self.cluster.on(node, "cat", "/etc/pve/.vmlist", timeout=1)).get("ids", {})
                self.places = {int(key): row["node"] for key, row in rows.items()}
                break
        return self.places.get(vmid)

    def with_existing_vm(self, step):
        """A clone may not exist at the time. A fault has the pick of its operation, and so gets the same VM instead."""
        vms = self.setup["vms"]
        return step if step["vm"] in self.places else step | {"vm": vms[step["pick"] % len(vms)]["vmid"]}

    def attempt(self, step):
        outcome = self.operate(step)
        if not is_entitled(self, step):
            return
        with self.lock:
            self.summary.operations += 1
            self.summary.succeeded += outcome == "ok"
            self.unfinished += [] if outcome == "ok" else [step]

    def operate(self, step):
        """Returns the outcome of its event, or None if it has nothing to work on."""
        event = Event(step["operation"], vmid=step["vm"])
        try:
            act = Act(self, step, random.Random(step["pick"]), event)
        except NotPossible:
            self.log(f"{event.name} {event.vmid}: nothing to work on")
            return None
        event.nodes = (act.node,)
        self.events.append(event)
        try:
            act.function(act)
            event.outcome = "ok"
        except NotPossible:
            self.events.remove(event)
            self.log(f"{event.name} {event.vmid}: nothing to work on")
            return None
        except (Refused, Unknown) as error:
            event.problem = str(error)
            event.outcome = "unknown" if says_outcome_is_open(error) else "refused" if error.status else "failed"
        event.ended = time.monotonic()
        self.log(f"{event.name} {event.vmid}: {event.outcome} {event.problem}")
        if event.outcome == "ok" and not is_entitled(self, step):
            self.violations.append((6, f"the limited user was allowed to {event.name} with VM {act.vm.vmid}"))
        with self.lock:
            self.record(event, act.partial)
        return event.outcome

    def record(self, event, partial):
        vm = self.vms[event.vmid]
        if event.outcome in ("refused", "failed") and not partial:
            event.effects = {}
            if event.outcome == "refused":
                event.restarts = event.rewinds = False
            return
        same_vm = [other for other in self.events if other is not event and other.vmid == vm.vmid and other.effects]
        for fact, value in event.effects.items():
            contested = any(fact in other.effects and other.overlaps(event) for other in same_vm)
            vm.apply({fact: value}, event.outcome == "ok" and not contested)
            # A start leaves a paused VM paused, and HA may never see a stop that a start follows.
            was_paused = vm.seen.get("power") == "paused" or any(other.name == "pause" for other in same_vm)
            if fact == "power" and value == "running" and was_paused and event.name != "resume":
                vm.allow(fact, "paused")
            # HA stops a VM after the request has returned, so a pause or resume may come first.
            is_ha = vm.seen.get("ha") or vm.may_be("ha", True)
            if event.name in ("pause", "resume") and is_ha and any(other.name == "stop" for other in same_vm):
                vm.allow(fact, "stopped")

    def disturb(self, step):
        dice = random.Random(f"{step['pick']} {step['fault']} {step['seconds']}")
        node = self.places.get(step["vm"]) or dice.choice(self.cluster.nodes)
        if step["where"] == "target":
            node = self.next_node(node, step["pick"])
        elif step["where"] == "master":
            node = self.master or node
        fault = FAULTS[step["fault"]]
        event = Event(step["fault"], near_vmid=step["vm"], nodes=(node,), restarts=fault.restarts,
                      planned=fault.planned, harmless=fault.harmless, outcome="fault",
                      damage=step.get("damage", {}))
        self.events.append(event)
        with fault(self, node, dice, event):
            end = time.monotonic() + step["seconds"]
            if event.restarts and event.nodes:
                event.images = census(self.cluster, set(self.cluster.nodes) - set(event.nodes))
            time.sleep(max(end - time.monotonic(), 0))
        event.ended = time.monotonic()

    def power_on_fenced_nodes(self):
        """A fence device may switch a node off after its fault has ended."""
        with contextlib.suppress(Refused, Unknown):
            for node in self.cluster.status()["nodes"]:
                if node["power"] == "off" and node["node"] not in self.lost:
                    self.cluster.lab("power", "on", node["node"], check=False)

    def begin_round(self):
        self.events, self.unfinished = [], []
        self.master = next((node["node"] for node in self.cluster.status()["nodes"] if node["master"]), None)
        self.round_began = time.monotonic()

    def repeat_unfinished(self):
        """Once, without faults, and one after the other on each VM. The first attempts have been checked by now."""
        by_vm = collections.defaultdict(list)
        for step in sorted(self.unfinished, key=lambda step: step["at"]):
            by_vm[step["vm"]].append(step)
        self.log(f"repeating {len(self.unfinished)} operations")
        self.begin_round()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for outcomes in pool.map(lambda steps: [self.operate(step) for step in steps], by_vm.values()):
                self.summary.repeated += outcomes.count("ok")

    def play(self, steps):
        self.begin_round()
        if "event" in steps[0]:  # it has its round to itself
            events.play(self, steps[0])
            self.log("the event has ended")
            return
        if "slip" in steps[0]:
            slips.play(self, steps, SLIPS)
            return
        errors = []

        def run(step):
            try:
                (self.disturb if "fault" in step else self.attempt)(self.with_existing_vm(step))
            except Exception as error:  # of this test
                errors.append(error)

        threads = [threading.Timer(step["at"], run, [step]) for step in steps]
        for thread in threads:
            thread.daemon = True
            thread.start()
        for thread, step in zip(threads, steps, strict=True):
            if "fault" in step:
                thread.join()
        for thread in threads:
            while thread.join(3) or thread.is_alive():
                self.power_on_fenced_nodes()
        if errors:
            raise errors[0]
        self.log("all steps have ended")

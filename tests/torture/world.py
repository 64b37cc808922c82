"""Runs the steps of a round, and keeps the model up to date."""
import contextlib
import itertools
import json
import random
import threading
import time

import setup
from cluster import Cluster, Refused, Unknown
from copies import census
from copy_faults import FAULTS
from model import CLONE_VMIDS, Event, Vm
from observers import Observers
from operations import Act, NotPossible, is_entitled, says_outcome_is_open

GIVEN_MIB = 8


class World:
    def __init__(self, build, lab, plan, verbose):
        self.setup = plan["setup"]
        self.cluster = Cluster(build, lab, self.setup["nodes"])
        self.vms = {vm["vmid"]: Vm(vm["vmid"], vm) for vm in self.setup["vms"]}
        self.vms |= {vmid: Vm(vmid, {}) for vmid in CLONE_VMIDS}
        self.verbose = verbose
        self.began = self.round_began = time.monotonic()
        self.timeline = []
        self.events = []  # of this round
        self.violations = []  # (check, text)
        self.in_maintenance = set()
        self.undeleted = set()  # (node, VM ID): its destruction has reported disks that remain
        self.updating = self.disarmed = False
        self.lock = threading.Lock()
        self.sizes = itertools.count(GIVEN_MIB + 1)
        self.places = {vm["vmid"]: vm["node"] for vm in self.setup["vms"]}
        self.observers = self.witness = self.master = None

    vm_options = staticmethod(setup.vm_options)

    def up(self):
        self.cluster.lab("down", check=False)
        setup.build(self)
        self.observers = Observers(self.cluster)

    def down(self):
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

    def operate(self, step):
        event = Event(step["operation"], vmid=step["vm"])
        try:
            act = Act(self, step, random.Random(step["pick"]), event)
        except NotPossible:
            return
        event.nodes = (act.node,)
        self.events.append(event)
        try:
            act.function(act)
            event.outcome = "ok"
        except NotPossible:
            self.events.remove(event)
            return
        except (Refused, Unknown) as error:
            event.problem = str(error)
            event.outcome = "unknown" if says_outcome_is_open(error) else "refused" if error.status else "failed"
        event.ended = time.monotonic()
        self.log(f"{event.name} {event.vmid}: {event.outcome} {event.problem}")
        if event.outcome == "ok" and not is_entitled(act):
            self.violations.append((6, f"the limited user was allowed to {event.name} with VM {act.vm.vmid}"))
        with self.lock:
            self.record(event, act.partial)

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
                      planned=fault.planned, outcome="fault")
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
                if node["power"] == "off":
                    self.cluster.lab("power", "on", node["node"], check=False)

    def play(self, steps):
        self.events = []
        self.master = next((node["node"] for node in self.cluster.status()["nodes"] if node["master"]), None)
        self.round_began = time.monotonic()
        errors = []

        def run(step):
            try:
                (self.disturb if "fault" in step else self.operate)(step)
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

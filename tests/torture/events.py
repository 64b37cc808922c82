"""Events that test availability. Each has a round to itself, and creates the VMs that it needs for that round.

The files *_events.py have the events, and event_list.py collects them.
"""
import contextlib
import random
import time

import availability
import settle
import setup
from availability import holds_within
from cluster import Refused, Unknown
from copies import census
from faults import lab
from model import EVENT_ADDRESS, Event, Vm

EVENTS = {}
READY_S = 200
PLAIN_VM = {"storage": "shared", "format": "raw", "ha": True, "replication": None, "agent": False, "firewall": False,
            "owned": False}


class NotReady(Exception):
    """The cluster has not reached the state in which the event begins."""


def event(*variants, storage="shared"):
    """STORAGE: one that the set-up must have."""

    def register(function):
        function.variants, function.storage = variants, storage
        EVENTS[function.__name__] = function
        return function

    return register


class EventRun:
    def __init__(self, world, step):
        self.world, self.cluster, self.variant = world, world.cluster, step["variant"]
        self.dice = random.Random(step["pick"])
        self.nodes = self.dice.sample(self.cluster.nodes, len(self.cluster.nodes))
        self.node = self.nodes[0]  # where it happens
        self.images = []  # before the last fault

    def await_that(self, text, condition, seconds=READY_S):
        if not holds_within(seconds, condition):
            raise NotReady(f"it is not true after {seconds} s that {text}")

    def shell(self, nodes, script, *arguments):
        for node in nodes:
            self.world.log(f"on {node}: {script} {' '.join(map(str, arguments))}")
            setup.until_done(self.cluster.on, node, "sh", "-ec", script, *arguments)

    def change(self, method, path, /, **parameters):
        self.world.log(f"{method} {path} {parameters or ''}")
        return self.world.as_root(method, path, **parameters)

    def afterwards(self, method, path, /, **parameters):
        self.world.clean_up.callback(self.world.as_root, method, path, **parameters)

    def set_options(self, **options):
        """Of the datacenter, for this round. The keys of `ha` are added to those of the set-up."""
        before = self.world.setup["options"]
        for name, value in options.items():
            kept = f"{before[name]}," if name == "ha" and name in before else ""
            self.change("PUT", "/cluster/options", **{name: f"{kept}{value}"})
            self.afterwards("PUT", "/cluster/options", **{name: before[name]} if name in before else {"delete": name})

    def linux(self, args=""):
        """The properties of a VM whose guest can respond to a health probe."""
        return {"agent": True, "options": setup.linux_options(self.cluster, EVENT_ADDRESS, args)}

    def create_vms(self, *wanted):
        """Each of WANTED has the properties that differ from PLAIN_VM. Returns the IDs once the VMs run under HA."""
        world, vmids = self.world, []
        for properties in wanted:
            vmids.append(vmid := next(world.event_vmids))
            vm = PLAIN_VM | {"vmid": vmid, "node": self.node} | properties
            world.log(f"creating VM {vmid} on {vm['node']}: {properties}")
            world.vms[vmid], world.places[vmid] = Vm(vmid, vm), vm["node"]
            world.clean_up.callback(self.destroy_vm, vmid)
            setup.create_vm(world, vm)
        for vmid in vmids:
            self.await_that(f"VM {vmid} is protected", lambda vmid=vmid: self.is_protected(vmid))
            row = {"node": world.places[vmid], "status": "running"}
            world.vms[vmid].settle(settle.read_vm(world, vmid, row, None)[0] | {"ha": True})
        if any(properties.get("replication") for properties in wanted):
            world.traffic.restart()
        return vmids

    def is_protected(self, vmid):
        node = settle.executes(self.world, vmid)
        return node and any(row.get("sid") == f"vm:{vmid}" and row["state"] == "started"
                            for row in self.cluster.get("/cluster/ha/status/current")) and all(
            job.get("last_sync") and (job.get("in-sync") or not job.get("sync"))
            for job in self.cluster.get(f"/nodes/{node}/replication", guest=vmid))

    def destroy_vm(self, vmid):
        def is_gone():
            if node := self.world.node_of(vmid):
                self.cluster.on(node, "sh", "-c", "qm stop $0 --skiplock 1; qm destroy $0 --purge 1 --skiplock 1", vmid)
            return True

        with contextlib.suppress(Refused, Unknown):
            self.cluster.change(self.node, "DELETE", f"/cluster/ha/resources/vm:{vmid}")
        if not holds_within(60, is_gone):
            self.world.violations.append((4, f"VM {vmid} of the previous round could not be destroyed"))
        del self.world.vms[vmid]

    @contextlib.contextmanager
    def fault(self, name, **fields):
        """Records what the test does inside it. FIELDS: those of an Event."""
        self.images = census(self.cluster, self.cluster.nodes) if fields.get("nodes") and fields.get("restarts") else []
        self.world.events.append(record := Event(name, outcome="fault", **fields))
        try:
            yield record
        finally:
            record.ended = time.monotonic()

    def stay_lost(self, record, node, **options):
        """Checks the cluster without a node that is off, and then powers it on for the next round."""
        record.images = census(self.cluster, set(self.cluster.nodes) - {node})
        availability.check_without(self.world, node, self.images, **options)
        lab(self.world, "power", "on", node)

    def lose_node(self, node, **options):
        with self.fault("power", nodes=(node,), restarts=True) as record:
            lab(self.world, "power", "off", node)
            self.stay_lost(record, node, **options)


def play(world, step):
    world.log(f"event {step['event']}:{step['variant']}")
    try:
        EVENTS[step["event"]](EventRun(world, step))
    except (NotReady, Refused, Unknown) as error:
        world.violations.append((4, f"the event {step['event']} cannot continue: {error}"))

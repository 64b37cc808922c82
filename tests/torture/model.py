"""What the cluster may look like, given what was asked of it and what it answered."""
import dataclasses
import re
import time

FIRST_VMID, CLONE_VMIDS, SCRATCH_VMID = 101, (151, 152), 199
FIRST_EVENT_VMID = 201
LINUX_ADDRESS, EVENT_ADDRESS = "10.77.0.201", "10.77.0.202"  # of the Linux guests of the set-up and of an event
HOOK = "shared:snippets/hook"
SCHEDULE_S = 15
SCHEDULE = f"*:*:0/{SCHEDULE_S}"
FILE_STORAGES = ("shared", "local", "nfs", "large")
LOCAL_STORAGES = ("local", "btrfs", "zfs")
LARGE_MIB = 3 << 20  # of a disk on the storage "large"
FAR_DATA = "-P 57 2049G 64k"  # its data beyond 2 TiB, as arguments of qemu-io's read and write


@dataclasses.dataclass
class Event:
    """An operation or a fault, while it lasts and afterwards."""
    name: str
    vmid: int | None = None
    near_vmid: int | None = None  # the VM of the operation that a fault was placed in
    nodes: tuple = ()
    storages: tuple = ()  # that fail on those nodes
    stalls: tuple = ()  # storages whose writes cannot finish while the VMs are being suspended
    effects: dict = dataclasses.field(default_factory=dict)
    restarts: bool = False  # the guest, or those on its nodes, may boot again
    rewinds: bool = False  # the disk may go back to an earlier state
    planned: bool = False
    freezes: bool = False  # a reboot under the shutdown policy freeze
    harmless: bool = False  # a fault that no VM may notice
    images: list = dataclasses.field(default_factory=list)  # on the other nodes, just after a fault has begun
    erased: dict = dataclasses.field(default_factory=dict)  # VM ID: when a fault destroyed its data on those nodes
    damage: dict = dataclasses.field(default_factory=dict)  # before a predicted power cut: where each kind is done
    outcome: str = ""  # of an operation: "ok", "refused", "failed" (its task) or "unknown"
    problem: str = ""
    snapshot: str | None = None  # of a rollback
    began: float = dataclasses.field(default_factory=time.monotonic)
    ended: float | None = None

    def overlaps(self, other):
        now = time.monotonic()
        return self.began <= (other.ended or now) and other.began <= (self.ended or now)


class Vm:
    """A fact, such as "power" or "snapshot:a", maps to the set of its possible values. Without an entry it may have any."""

    def __init__(self, vmid, setup):
        self.vmid = vmid
        self.setup = setup
        self.facts = {}
        self.seen = {}  # the facts at the end of the last round
        self.checked_reports = 0
        self.may_boot = self.may_rewind = False  # until its guest is seen to execute at the end of a round
        self.stated_loss_s, self.loss_accepted, self.events = 0, False, []  # likewise
        self.survivors = []
        self.killed_at = float("-inf")

    def allow(self, fact, *values):
        if fact in self.facts:
            self.facts[fact] |= set(values)

    def may_be(self, fact, value):
        return fact not in self.facts or value in self.facts[fact]

    def apply(self, effects, certain):
        """An effect is a value, or ... for any value."""
        for fact, value in effects.items():
            if value is ...:
                self.facts.pop(fact, None)
            elif certain:
                self.facts[fact] = {value}
            else:
                self.allow(fact, value)

    def settle(self, facts):
        self.seen = facts
        self.facts = {fact: {value} for fact, value in facts.items()}


CONFIG_FACTS = ("storage", "size", "virtio1", "net1", "description", "hookscript")
SNAPSHOTS = ("a", "b")


def facts_of(node, config, snapshots, is_ha):
    """The facts of a VM, except "power". CONFIG is None if it does not exist."""
    facts = {"exists": config is not None, "ha": is_ha, "node": node}
    facts |= {f"snapshot:{name}": name in snapshots for name in SNAPSHOTS}
    disk = (config or {}).get("virtio0", "")
    size = re.search(r"size=(\w+)", disk)
    return facts | {"storage": disk.partition(":")[0], "size": size and size[1],
                    "description": (config or {}).get("description", "").strip(),
                    **{key: key in (config or {}) for key in ("virtio1", "net1", "hookscript")}}


def has_large_disk(setup):
    return any(vm["storage"] == "large" for vm in setup["vms"])

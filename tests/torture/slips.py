"""What a slip of an administrator works with: commands, idle VMs, storages, and the checks 17 to 20.

slip_table.py lists the slips. Each creates what it needs, makes its mistake, tries operations, and undoes the mistake.
"""
import contextlib
import itertools
import json
import posixpath
import random
import re
import time

import account
import setup
from account import Backup, Disk, SlipVm
from availability import holds_within
from cluster import Refused, Unknown
from events import EventRun, NotReady
from model import SCRATCH_VMID

DATA, BACKUPS, VERDICT, WORKS = 17, 18, 19, 20  # the checks
LOCAL_ROOT, SHARED_ROOT = "/var/lib/vz/slips", "/mnt/shared/slips"
COMMAND_S, RETRY_S, START_S, FINDING_S, REPLICA_S = 90, 30, 90, 60, 45
# Findings that a VM of a slip has anyway.
STANDING = ("backup-never-verified", "backup-on-same-node", "confinement", "no-backup-job", "no-kvm",
            "replica-unverified", "vm-unprotected")
COMMAND = re.compile(r"(?<!')\b(ha-manager|pvecm|pvesh|pvesm|pvesr|qm) [a-z].*")  # a quoted one only shows more
# The node's own write comes after all that was acknowledged anywhere.
CAUGHT_UP = 'mkdir -p /etc/pve/caught-up && rmdir /etc/pve/caught-up; exec "$@"'
DESTROY = """ha-manager remove vm:$0; qm stop $0 --skiplock 1; pvesr delete $0-0 && pvesr run $0-0
qm destroy $0 --purge 1 --skiplock 1"""


class SlipRun(EventRun):
    def __init__(self, world, step):
        super().__init__(world, step)
        self.other = self.nodes[1]
        self.name = step["slip"]
        self.clean_up = contextlib.ExitStack()
        self.clean_up.callback(self.remove_directories)
        self.patterns = itertools.count(1)
        self.backups = []  # that must restore
        self.protected = None  # see line_slips.py
        self.last_node = None
        self.wrapper = ()  # a command that runs each command
        self.failures = set()

    def continue_with(self, step):
        """The next slip uses the same VM."""
        self.name, self.variant, self.dice = step["slip"], step["variant"], random.Random(step["pick"])

    def fail(self, check, text):
        if text not in self.failures:
            self.failures.add(text)
            self.world.log(f"check {check} fails: {text}")
            self.world.violations.append((check, f"{self.name}:{self.variant}: {text}"))

    # --- commands

    def on(self, node, *words):
        """The node first catches up with the previous command."""
        prefix = () if node == self.last_node else ("sh", "-c", CAUGHT_UP, "sh")
        self.last_node = node
        return self.cluster.on(node, *prefix, "timeout", COMMAND_S, *self.wrapper, *words, timeout=2 * COMMAND_S)

    def attempt(self, node, *words):
        """An operation that a slip may make fail. Returns whether it has succeeded."""
        command = " ".join(map(str, words))
        line = f"on {node}: {command}"
        try:
            self.on(node, *words)
        except (Refused, Unknown) as error:
            self.world.log(f"{line}: failed: {str(error).partition(f'{command}: ')[2][-600:]}")
            return False
        self.world.log(f"{line}: ok")
        return True

    def insist(self, text, action, seconds=RETRY_S):
        """Repeats ACTION, because a daemon may hold a lock, or may not have seen that the slip is undone."""
        if not holds_within(0 if self.failures else seconds, action, 3):
            raise NotReady(f"{text} keeps failing")

    def must(self, node, *words):
        self.insist(" ".join(map(str, words)), lambda: self.attempt(node, *words))

    def later(self, node, *words):
        self.clean_up.callback(self.attempt, node, *words)

    def outside(self, path):
        """Where the test finds a path below /mnt/shared."""
        return self.cluster.directory / path.removeprefix("/mnt/")

    def write_file(self, path, text):
        self.outside("/mnt/shared/edited").write_text(text)
        return self.attempt(self.node, "sh", "-c", 'cat /mnt/shared/edited > "$0"', path)

    @contextlib.contextmanager
    def edited(self, path, change):
        """CHANGE returns the file's new text. Afterwards the file gets its old text back."""
        before = self.on(self.node, "sh", "-c", '[ ! -e "$0" ] || cat "$0"', path)
        self.write_file(path, change(before))
        try:
            yield
        finally:
            self.insist(f"restoring {path}", lambda: self.write_file(path, before))

    # --- storages

    def new_name(self):
        return f"slip{next(self.world.slip_numbers)}"

    def add_storage(self, name, kind, *options):
        """Returns whether the product has accepted it."""
        self.later(self.node, "pvesm", "remove", name, "--force", 1)
        return self.attempt(self.node, "pvesm", "add", kind, name, *options)

    def directory(self, root, content, *options, name=None):
        """Returns the name of a new storage in ROOT."""
        name = name or self.new_name()
        if not self.add_storage(name, "dir", "--path", f"{root}/{name}", "--content", content, *options):
            raise NotReady(f"the storage {name} was refused")
        return name

    def remove_directories(self):
        for node in self.nodes:
            self.cluster.on(node, "rm", "-rf", LOCAL_ROOT, SHARED_ROOT, check=False)

    # --- VMs

    def new_vm(self, node=None, disks=1, vmid=None):
        """Only the account's entry. The clean-up destroys the VM if it exists then."""
        vm = SlipVm(vmid or next(self.world.event_vmids), node or self.node,
                    {f"virtio{number}": Disk(next(self.patterns)) for number in range(disks)})
        self.clean_up.callback(self.discard, vm)
        return vm

    def try_to_create(self, vm, storage=None, image_format="raw"):
        """Its guest has no system, and so costs no CPU time. A disk without a volume gets one, which must read as zero."""
        options = ["--memory", 32, "--vga", "none", "--tablet", 0, "--startup", "down=1",
                   "--args", f"-boot reboot-timeout=-1 {setup.memory_args(32)}"]
        options += ["--confine", int(vm.vmid % 4 != 3)] if self.world.confines else []
        for key, disk in vm.disks.items():
            options += [f"--{key}", disk.volume or f"{storage}:{account.SIZE_GIB},format={image_format}"]
        if not self.attempt(vm.node, "qm", "create", vm.vmid, *options):
            return False
        for key, (volume, path) in self.volumes_of(vm.node, vm.vmid).items():
            vm.disks[key].volume, vm.disks[key].path = volume, path
        self.require_data(vm)
        return True

    def create(self, vm, storage=None, image_format="raw"):
        self.insist(f"creating VM {vm.vmid}", lambda: self.try_to_create(vm, storage, image_format))
        return vm

    def running_vm(self, storage, image_format="raw", **properties):
        """A VM that has written to its disks."""
        vm = self.create(self.new_vm(**properties), storage, image_format)
        self.start(vm)
        self.write(vm)
        return vm

    def volumes_of(self, node, vmid):
        """(volume, path) by the key of the drive."""
        script = (r"sed -n 's/^\(virtio.\): \([^,]*\).*/\1 \2/p' /etc/pve/qemu-server/$0.conf |"
                  ' while read -r key volume; do echo "$key $volume $(pvesm path "$volume")"; done')
        rows = [line.split(" ", 2) for line in self.on(node, "sh", "-c", script, vmid).splitlines()]
        return {key: (volume, path) for key, volume, path in rows}

    def process(self, vm):
        """Its QEMU, or None. A migration may have moved the VM, so this also updates its node."""
        holds_within(START_S, lambda: len(account.processes_of(self.cluster, vm.vmid)) < 2)
        process = next(iter(account.processes_of(self.cluster, vm.vmid)), None)
        vm.node = process["node"] if process else self.world.node_of(vm.vmid) or vm.node
        return process

    def runs(self, vm):
        if not (process := self.process(vm)):
            return False
        with account.monitor(process) as execute:
            return execute("query-status")["running"]

    def start(self, vm):
        if not self.process(vm):
            self.must(vm.node, "qm", "start", vm.vmid)
        self.await_that(f"VM {vm.vmid} runs", lambda: self.runs(vm), START_S)

    def stop(self, vm):
        self.must(vm.node, "qm", "stop", vm.vmid)
        self.await_that(f"VM {vm.vmid} is stopped", lambda: not self.process(vm), START_S)

    def add_to_ha(self, vm, *options):
        def is_started():
            return any(row.get("sid") == f"vm:{vm.vmid}" and row["state"] == "started"
                       for row in self.cluster.get("/cluster/ha/status/current"))

        self.must(vm.node, "ha-manager", "add", f"vm:{vm.vmid}", *options)
        self.await_that(f"HA has started VM {vm.vmid}", is_started, START_S)

    def write(self, vm, count=1):
        """Returns whether the VM runs, and so has written."""
        process = self.process(vm)
        return bool(process) and account.write_blocks(process, vm.disks, count)

    def discard(self, vm):
        def is_gone():
            if node := self.world.node_of(vm.vmid):
                self.on(node, "sh", "-c", DESTROY, vm.vmid)
            return True

        if not holds_within(60, is_gone, 2):
            self.fail(WORKS, f"VM {vm.vmid} cannot be destroyed")
        # Its storage must outlast the replica, which the target may delete in the background.
        holds_within(RETRY_S, lambda: not any(self.on(node, "find", LOCAL_ROOT, "-name", f"vm-{vm.vmid}-disk-*")
                                              for node in vm.pair), 1)
        for node in vm.pair:
            listed = self.cluster.on(node, "pvesr", "diverged", "list", check=False)
            for name in set(re.findall(rf"\bdiverged-{vm.vmid}-\d+", listed)):
                self.attempt(node, "pvesr", "diverged", "discard", name)

    def require_data(self, vm):
        for key, disk in vm.disks.items():
            if problem := disk.difference(account.read_image(self.cluster, vm.node, disk.path)):
                self.fail(DATA, f"{key} of VM {vm.vmid}, {disk.path} on {vm.node}: {problem}")

    def require_working(self, vm):
        """After the slip: the VM runs on its own disks, and its job updates the replica."""
        self.start(vm)
        self.require_data(vm)  # before a write can hide the data of another disk
        self.write(vm)
        self.require_data(vm)
        if vm.pair:
            self.insist(f"the replication of VM {vm.vmid}", lambda: self.replicate(vm), REPLICA_S)

    # --- replicas

    def add_job(self, vm, *options):
        """Returns whether the product has accepted it. It runs only on request, unless it is synchronous."""
        pair = (vm.node, self.other if vm.node == self.node else self.node)
        if self.attempt(vm.node, "pvesr", "create-local-job", f"{vm.vmid}-0", pair[1], "--schedule", "yearly", *options):
            vm.pair = pair
        return bool(vm.pair)

    def replicated(self, vm, *options):
        self.insist(f"creating a job for VM {vm.vmid}", lambda: self.add_job(vm, *options))
        self.insist(f"the replication of VM {vm.vmid}", lambda: self.replicate(vm), REPLICA_S)
        return vm

    def replicate(self, vm):
        """Runs the job. Returns whether the replica has all writes, whatever the job has reported."""
        self.attempt(vm.node, "pvesr", "run", f"{vm.vmid}-0")
        return not any(disk.difference(account.read_image(self.cluster, vm.target, disk.path)) for disk in vm.disks.values())

    def require_replica_kept(self, vm, disks):
        """The target still has the data of DISKS, if only as diverged data."""
        for key, disk in disks.items():
            paths = self.cluster.on(vm.target, "find", posixpath.dirname(disk.path), "-type", "f", check=False).split()
            if all(disk.difference(account.read_image(self.cluster, vm.target, path), or_newer=True) for path in paths):
                self.fail(DATA, f"the replica of {key} of VM {vm.vmid} on {vm.target} was deleted")

    # --- backups

    def listed_backups(self, vm, storage):
        return set(re.findall(rf"^{storage}:backup/\S+", self.on(vm.node, "pvesm", "list", storage, "--vmid", vm.vmid),
                              re.MULTILINE))

    def note_backups(self, vm, storage, earlier=()):
        """Adds the storage's new backups of the VM to the account. Returns whether there is one."""
        new = self.listed_backups(vm, storage) - {backup.volume for backup in self.backups} - set(earlier)
        self.backups += [Backup(volume, vm.node, vm.disks_now()) for volume in sorted(new)]
        return bool(new)

    def back_up(self, vm, storage, earlier=()):
        """Returns whether it has succeeded. EARLIER: the storage's backups that the account has given up."""
        if not self.attempt(vm.node, "vzdump", vm.vmid, "--storage", storage, "--prune-backups", "keep-all=1"):
            return False
        if not self.note_backups(vm, storage, earlier):
            self.fail(BACKUPS, f"the backup of VM {vm.vmid} has succeeded, and {storage} lists no new one")
        return True

    def must_back_up(self, vm, storage, earlier=()):
        self.insist(f"the backup of VM {vm.vmid}", lambda: self.back_up(vm, storage, earlier))
        return self.backups[-1]

    def restore_problem(self, backup):
        """Restores it, and describes what differs from the account. Returns None if nothing does."""
        if not self.attempt(backup.node, "qmrestore", backup.volume, SCRATCH_VMID, "--storage", "shared", "--unique", 1):
            return "it does not restore"
        try:
            volumes = self.volumes_of(backup.node, SCRATCH_VMID)
            for key, disk in backup.disks.items():
                if key not in volumes:
                    return f"it lacks the disk {key}"
                if problem := disk.difference(account.read_image(self.cluster, backup.node, volumes[key][1])):
                    return f"{key}: {problem}"
            return None
        finally:
            self.must(backup.node, "qm", "destroy", SCRATCH_VMID)

    def require_backups(self):
        for backup in self.backups:
            if problem := self.restore_problem(backup):
                self.fail(BACKUPS, f"{backup.volume} was reported as a success and is to be kept, but {problem}")

    # --- findings

    def findings(self, *subjects):
        """Those of the verdict that mention one of SUBJECTS: VM IDs, storages or files."""
        mention = re.compile(rf"\b({'|'.join(re.escape(str(subject)) for subject in subjects)})\b")
        return [finding for finding in self.cluster.get("/cluster/verdict", self.node, all=1)["findings"]
                if mention.search(json.dumps([finding.get(key) for key in ("vmid", "text", "remedy", "command")]))]

    def require_finding(self, missing, *subjects):
        """The lab is never safe. But without such a finding, a cluster that has no other risk would be."""

        def is_reported():
            kinds = {finding["kind"] for finding in self.findings(*subjects)} - set(STANDING)
            if kinds:
                self.world.log(f"the verdict reports {', '.join(sorted(kinds))}")
            return kinds

        if not holds_within(FINDING_S, is_reported, 2):
            self.fail(VERDICT, f"{missing}, and the verdict has no finding about it after {FINDING_S} s")

    def follow_advice(self, *subjects, kind=None):
        """Runs the command that a finding about SUBJECTS prints, as it is printed. Returns that command."""
        printed = []

        def has_command():
            printed.extend((finding.get("node") or self.node, match[0]) for finding in self.findings(*subjects)
                           if (finding["kind"] == kind if kind else finding["kind"] not in STANDING)
                           and (match := COMMAND.search(finding.get("command") or finding.get("remedy", ""))))
            return printed

        if not holds_within(FINDING_S, has_command, 2):
            raise NotReady(f"no finding about {subjects} prints a command after {FINDING_S} s")
        node, command = printed[0]
        if not self.attempt(node, "sh", "-ec", command):
            raise NotReady(f"the printed command fails: {command}")
        return command

    def with_advice(self, text, action, *subjects):
        """ACTION must succeed, if need be after the printed command."""
        if not action():
            self.follow_advice(*subjects)
            self.insist(text, action, REPLICA_S)


def play(world, steps, table):
    """Each slip removes what it has created, unless the next one can use it."""
    run = None
    for step, following in itertools.zip_longest(steps, steps[1:]):
        world.log(f"slip {step['slip']}:{step['variant']}")
        slip, began = table[step["slip"]], time.monotonic()
        if run:
            run.continue_with(step)
        run = run or SlipRun(world, step)
        try:
            slip.function(run)
        except (NotReady, Refused, Unknown) as error:
            run.fail(WORKS, str(error))
        if run.failures or not (following and slip.shares_vm and table[following["slip"]].shares_vm):
            run.clean_up.close()
            run = None
        world.summary.slips += 1
        world.log(f"the slip has ended after {time.monotonic() - began:.0f} s")
    world.traffic.restart()

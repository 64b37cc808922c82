"""Slips in the files of /etc/pve: a mistyped or commented line, and a rule that avoids a node."""
import contextlib
import dataclasses
import re
import time

from account import SlipVm
from availability import holds_within
from cluster import Refused
from slips import LOCAL_ROOT, SHARED_ROOT, START_S, WORKS

REACTION_S = 4  # for the daemons that watch the file
JOB_DELAY_S, JOB_S = 4, 12
PLACEMENT_S = 12


@dataclasses.dataclass
class Protected:
    """A VM with two disks, a replica, a backup, and a section in each file that can name it."""
    vm: SlipVm
    storage: str
    backup_storage: str


# The file of each variant, and the start of its section or lines. Options of HA and fencing concern the other VMs.
PLACES = {
    "disk": ("{config}", r"^virtio1: .*"),
    "vm": ("{config}", r"^(?!virtio1)\w+: .*"),
    "storage": ("/etc/pve/storage.cfg", r"^dir: {storage}\n(\t.*\n)*"),
    "backup_storage": ("/etc/pve/storage.cfg", r"^dir: {backup_storage}\n(\t.*\n)*"),
    "replication": ("/etc/pve/replication.cfg", r"^local: {vmid}-0\n(\t.*\n)*"),
    "ha_resource": ("/etc/pve/ha/resources.cfg", r"^vm: {vmid}\n(\t.*\n)*"),
    "ha_rule": ("/etc/pve/ha/rules.cfg", r"^node-affinity: {storage}\n(\t.*\n)*"),
    "backup_job": ("/etc/pve/jobs.cfg", r"^vzdump: {storage}\n(\t.*\n)*"),
    "datacenter": ("/etc/pve/datacenter.cfg", r"^(?!ha:|fencing:)\w+: .*"),
    "users": ("/etc/pve/user.cfg", r"^acl:.*"),
}


def protected_vm(run):
    if run.protected:
        return run.protected
    storage, backups = run.directory(LOCAL_ROOT, "images"), run.directory(SHARED_ROOT, "backup", "--shared", 1)
    vm = run.running_vm(storage, run.dice.choice(["raw", "qcow2"]), disks=2)
    run.replicated(vm, *run.dice.choice([(), ("--sync", 1)]))
    run.must_back_up(vm, backups)
    run.add_to_ha(vm, "--state", "started", "--max_restart", 2)
    for path, options in (("/cluster/ha/rules", ("--type", "node-affinity", "--rule", storage, "--strict", 1,
                                                 "--resources", f"vm:{vm.vmid}", "--nodes", ",".join(vm.pair))),
                          ("/cluster/backup", ("--id", storage, "--vmid", vm.vmid, "--storage", backups,
                                               "--schedule", "yearly", "--prune-backups", "keep-last=9"))):
        run.must(run.node, "pvesh", "create", path, *options)
        run.later(run.node, "pvesh", "delete", f"{path}/{storage}")
    run.later(run.node, "sh", "-c", "rm -f /var/lib/vz/dump/vzdump-qemu-$0-*", vm.vmid)  # of a job without its storage
    run.protected = Protected(vm, storage, backups)
    return run.protected


def mistype(dice, line):
    """Drops the separator, or a letter of the key or the value. A path stays in its directory."""
    key, separator, value = re.fullmatch(r"(\s*[^\s:]+)(:| )(.*)", line).groups()
    first = len(key) + 1 + (value.rfind("/") if value.startswith("/") else 0)
    in_key = [at for at in range(len(key)) if line[at].isalpha()]
    in_value = [at for at in range(first, len(line)) if line[at].isalpha()]
    at = dice.choice(dice.choice([[line.index(separator, len(key))], in_key, in_value or in_key]))
    return line[:at] + line[at + 1:]


def comment(_dice, line):
    return f"#{line}"


def faulty_line(run, spoil):
    """Returns the file, and a function for its new text, in which SPOIL has changed one line."""
    protected = protected_vm(run)
    names = vars(protected) | {"vmid": protected.vm.vmid, "config": protected.vm.config_path}
    path, pattern = (text.format(**names) for text in PLACES[run.variant])
    if run.variant == "datacenter":  # the set-up may have written no other option
        run.must(run.node, "pvesh", "set", "/cluster/options", "--keyboard", "de")

    def change(text):
        if run.variant == "backup_job":  # it runs while the line is faulty
            soon = run.on(run.node, "date", "-d", f"+{JOB_DELAY_S} seconds", "+%F %T").strip()
            text = re.sub(pattern, lambda job: job[0].replace("yearly", soon), text, flags=re.MULTILINE)
        place = run.dice.choice(list(re.finditer(pattern, text, re.MULTILINE)))
        line = run.dice.choice(list(re.compile(".+").finditer(text, *place.span())))
        spoiled = spoil(run.dice, line[0])
        run.world.log(f"{path}: {line[0]!r} becomes {spoiled!r}")
        return text[:line.start()] + spoiled + text[line.end():]

    return path, change


def operate_with_fault(run, path, keeps_replica):
    """What jobs and administrators go on doing. A disk that the faulty file does not name looks unused."""
    vm, storage, backups = vars(run.protected).values()
    time.sleep(JOB_S if run.variant == "backup_job" else REACTION_S)
    with contextlib.suppress(Refused):
        run.note_backups(vm, backups)
    replicated = vm.disks_now()
    run.write(vm)
    if not run.replicate(vm):
        run.require_finding(f"the replica of VM {vm.vmid} lacks a write", vm.vmid, storage, path)
    if keeps_replica:
        run.require_replica_kept(vm, replicated)
    run.back_up(vm, backups)
    if run.process(vm):
        run.attempt(vm.node, "pvesm", "free", vm.disks["virtio1"].volume)
    run.require_data(vm)


def require_protected(run):
    vm, _, backups = vars(run.protected).values()
    run.require_backups()
    run.require_working(vm)
    newest = run.must_back_up(vm, backups)
    for backup in run.backups[:-1]:  # the next slip restores fewer
        run.must(vm.node, "pvesm", "free", backup.volume)
    run.backups = [newest]


def mistyped_line(run):
    path, change = faulty_line(run, mistype)
    with contextlib.ExitStack() as undo:
        if run.variant == "backup_job":  # this retention must not replace that of the job
            run.must(run.node, "pvesm", "set", run.protected.backup_storage, "--prune-backups", "keep-last=1")
            undo.callback(run.must, run.node, "pvesm", "set", run.protected.backup_storage, "--delete", "prune-backups")
        undo.enter_context(run.edited(path, change))
        operate_with_fault(run, path, keeps_replica=True)
    require_protected(run)


def commented_line(run):
    """A comment can be meant to remove a job, so the replica may go, but not unnoticed."""
    path, change = faulty_line(run, comment)
    with run.edited(path, change):
        operate_with_fault(run, path, keeps_replica=False)
    require_protected(run)


def avoid_rule(run):
    """The rule is written as Proxmox VE 9.2 writes it."""
    vm = run.running_vm("shared")
    run.add_to_ha(vm)
    avoided = run.node if run.variant == "own_node" else run.other
    rule = (f"\nnode-affinity: {run.new_name()}\n\taffinity negative\n\tnodes {avoided}\n\tresources vm:{vm.vmid}\n"
            f"\tstrict {int(run.variant != 'not_strict')}\n")

    def is_on_avoided():
        return any(process["node"] == avoided for process in run.world.observers.alive(vm.vmid))

    with run.edited("/etc/pve/ha/rules.cfg", lambda text: text + rule):
        if avoided == run.node:
            if not holds_within(START_S, lambda: not is_on_avoided()):
                run.fail(WORKS, f"VM {vm.vmid} stays on {avoided}, which its rule avoids")
        elif holds_within(PLACEMENT_S, is_on_avoided):
            run.fail(WORKS, f"HA has moved VM {vm.vmid} to {avoided}, which its rule avoids")
    run.require_working(vm)

"""The vocabulary of finding_cases/*.py. A case causes a fault, sees its finding, does what that prints, and sees it end:

    @case("vms", "vm-locked")
    def locked():
        vm = idle_vm("node1")
        ...
        see("vm-locked", vmid=vm).fix()

A case runs outside the hosts. It finds all nodes on, and leaves the cluster as it has found it. findings.py runs the cases.
"""
import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import threading
import time
from collections import namedtuple
from pathlib import Path

from finding_catalogue import kind_of, named_commands, read_rows

Scene = namedtuple("Scene", "part is_parallel")
Case = namedtuple("Case", "scene rows run")

# The options of `quorate-lab up` for each part.
PARTS = {
    "vms": "--storage btrfs,nfs",
    "ha": "",
    "nodes": "--power-fencing",
    "hosts": "--system-disk 256 --clocks --storage zfs",
    "members": "--no-cluster",
    "releases": "",  # its hosts begin with the latest release
}
# They run in this order. The cases of a parallel scene run side by side, so they leave nodes and daemons alone.
SCENES = {
    "new": Scene("vms", True),  # before the cluster has a notification target
    "vms": Scene("vms", True),  # only commands change shared files
    "files": Scene("vms", True),  # each case has its files to itself
    "alone": Scene("ha", False),
    "nodes": Scene("nodes", False),
    "hosts": Scene("hosts", False),
    "members": Scene("members", False),  # each case continues with the cluster of the one before
    "releases": Scene("releases", False),  # likewise
}
NODES = ("node1", "node2", "node3")
HERE = Path(__file__).resolve().parent
IDLE = "--memory 32 --startup down=1 --args '-boot reboot-timeout=-1'"
RECEIVER = "10.77.0.254"
VERDICT = "pvecm verdict --all 1"
WAIT_S = int(os.environ.get("WAIT_S", "120"))
COMMAND_S = 400
POLL_S = 1
SHORT_DELAY_S = 30  # a notification with a longer delay is not waited for

ROWS = read_rows()
CASES = []
current = threading.local()  # of a case: its undo steps, the commands that it has run, the rows that it has proven
vmids = itertools.count(200)
receiver = threading.Event()  # set once the cluster sends its notifications there


class Wrong(Exception):
    pass


class Skipped(Exception):
    pass


def case(scene, *rows):
    """Registers a function that proves these rows of the catalogue."""
    return lambda run: CASES.append(Case(scene, rows, run))


def expect(condition, message):
    if not condition:
        raise Wrong(message)


def needs(*programs):
    for program in programs:
        if not shutil.which(program):
            raise Skipped(f"{program} is not installed")


# ------------------------------------------------------------------ commands


def lab(*words, check=True):
    """Returns the output of quorate-lab."""
    done = subprocess.run([os.environ["QUORATE_LAB"], "--lab", os.environ["LAB_NAME"], *map(str, words)], text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=COMMAND_S, check=False)
    command = str(words[-1]).partition("\n")[2] or words
    expect(done.returncode == 0 or not check, f"status {done.returncode} of {command}: {(done.stdout + done.stderr)[-800:]}")
    return done.stdout


def on(node, script, check=True):
    """Runs a shell script on a host. The hosts have no systemd, so `systemctl` passes its verb to their supervisor."""
    systemctl = f'systemctl() {{ {shlex.quote(str(HERE))}/lab-systemctl "$@"; }}'
    return lab("exec", node, "--", "bash", "-ec", f"{systemctl}\n{script}", check=check)


def get(node, path):
    return json.loads(on(node, f"pvesh get {path} --output-format json"))


def eventually(attempt, limit_s=WAIT_S):
    """Repeats `attempt` until it raises nothing, and returns its result."""
    end = time.monotonic() + limit_s
    while True:
        try:
            return attempt()
        except Wrong:
            if time.monotonic() > end:
                raise
            time.sleep(POLL_S)


def until(node, script):
    return eventually(lambda: on(node, script))


def undo(node, script):
    """Runs at the end of the case, also after a failure."""
    current.undo.callback(on, node, script, check=False)


def undo_lab(*words):
    current.undo.callback(lab, *words, check=False)


def write(node, path, text):
    on(node, f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} > {path}.tmp; mv {path}.tmp {path}")


def edit(node, path, sed_script):
    on(node, f"text=$(sed {shlex.quote(sed_script)} {path}); printf '%s\\n' \"$text\" > {path}.tmp; mv {path}.tmp {path}")


def caught_up(*nodes):
    """These nodes then have all that was acknowledged before, because a write of their own comes after it."""
    for node in nodes:
        until(node, "test -e /etc/pve/.members; rmdir $(mktemp -d /etc/pve/caught-up-XXXXXX)")


def whole():
    """Waits until all nodes are members, with all their daemons."""
    for node in NODES:
        lab("power", "on", node, check=False)
    for node in NODES:
        until(node, "pgrep -x quorate-proxyd")
    caught_up(*NODES)


# ------------------------------------------------------------------ VMs


def remove_vm(vm):
    on("node1", f"""file=$(echo /etc/pve/nodes/*/qemu-server/{vm}.conf); [ -e $file ] || exit 0
        ! grep -qs '^vm: {vm}$' /etc/pve/ha/resources.cfg || ha-manager remove {vm}
        path=/nodes/$(echo $file | cut -d / -f 5)/qemu/{vm}
        pvesh create $path/status/stop --skiplock 1; pvesh delete $path --purge 1 --skiplock 1""")


def new_vmid():
    """Its VM is removed at the end of the case."""
    vm = next(vmids)
    current.undo.callback(eventually, lambda: remove_vm(vm))
    return vm


def idle_vm(node, options="", disk="shared:0.004", start=False):
    vm = new_vmid()
    on(node, f"qm create {vm} {IDLE} --virtio0 {disk} {options} --start {int(start)}")
    return vm


def ha_vm(node, options="", ha="", **more):
    """Returns a VM that HA has started."""
    vm = idle_vm(node, options, start=True, **more)
    on(node, f"ha-manager add {vm} {ha}")
    until(node, f"ha-manager status | grep -F 'vm:{vm} ({node}, started)'")
    return vm


def replicate(vm, options="", node="node1"):
    """Returns the ID of a job from that node to node2 that has made its replica."""
    on(node, f"pvesr create-local-job {vm}-0 node2 --schedule yearly {options}")
    eventually(lambda: expect(get(node, f"/nodes/{node}/replication/{vm}-0/status").get("last_sync"), "no replica"))
    return f"{vm}-0"


def config_of(vm, node="node1"):
    return f"/etc/pve/nodes/{node}/qemu-server/{vm}.conf"


def dir_storage(name, path, options="--content images"):
    on("node1", f"pvesm add dir {name} --path {path} {options}")
    undo("node1", f"pvesm remove {name}")
    caught_up("node2", "node3")


# ------------------------------------------------------------------ findings


class View:
    """The findings that a command lists on a node. Cases that wait at the same time share its results."""

    views = {}

    def __init__(self, node, command):
        self.node, self.command = node, command
        self.lock, self.began, self.findings = threading.Lock(), 0, []

    @classmethod
    def of(cls, node, command):
        return cls.views.setdefault((node, command), cls(node, command))

    def read(self):
        asked = time.monotonic()
        with self.lock:
            if self.began < asked:
                time.sleep(max(self.began + POLL_S - time.monotonic(), 0))
                began = time.monotonic()
                text = on(self.node, f"{self.command} --output-format json", check=False)
                expect(text.startswith("{"), f"'{self.command}' fails on {self.node}")
                objects = []
                json.loads(text, object_hook=lambda each: objects.append(each) or each)
                self.findings = [each for each in objects if "kind" in each and "severity" in each]
                self.began = began
            return self.findings


def row_of(finding):
    return finding["kind"] + (f"/{finding['case']}" if "case" in finding else "")


def notifications():
    lines = Path(os.environ["RECEIVED"]).read_text().split("\n")[:-1]
    return [json.loads(line) for line in lines]


class Found:
    """A finding that has been seen. Its facts are items: found["node"]."""

    def __init__(self, row, facts, view, with_alert):
        self.row, self.facts, self.view, self.finding = row, facts, view, {}
        alert = "alert" in ROWS[row] and int(ROWS[row].get("delay", 0)) <= SHORT_DELAY_S
        self.with_alert = with_alert and alert and receiver.is_set()
        eventually(lambda: [self.refresh() for _ in range(2)])  # twice, so that a passing one does not count
        if self.with_alert:
            self.begin = eventually(lambda: self.notified("begin", current.received))

    def __getitem__(self, fact):
        return self.finding[fact]

    def matches(self):
        return [finding for finding in self.view.read() if finding["kind"] == kind_of(self.row)
                and all(finding.get(fact) == value for fact, value in self.facts.items())]

    def refresh(self):
        found = [finding for finding in self.matches() if row_of(finding) == self.row]
        vmid = self.facts.get("vmid")
        others = {row_of(finding): finding["text"] for finding in self.view.findings if finding.get("vmid") in (None, vmid)}
        expect(found, f"{self.row} {self.facts} does not appear; there are: {json.dumps(others, indent=1)}")
        self.finding = found[0]

    def notified(self, state, first):
        """Returns the number of the request. A request for several events has only the fields that they share."""
        wanted = {"kind": kind_of(self.row), "vmid": self.finding.get("vmid"), "hostname": self.finding.get("node")}
        for number, request in list(enumerate(notifications()))[first:]:
            fields = request["fields"]
            if (fields.get("type"), fields.get("state")) == (ROWS[self.row]["alert"], state) and all(
                    value is None or fields.get(name, str(value)) == str(value) for name, value in wanted.items()):
                return number
        raise Wrong(f"the webhook has not received the {state} of {self.row} {self.facts}")

    def execute(self, node, command, values, check=True):
        for placeholder, value in values.items():
            expect(placeholder.isupper() and placeholder in command, f"'{command}' has no placeholder {placeholder}")
            command = re.sub(rf"\b{placeholder}\b", str(value), command)
        if node != self.view.node:
            caught_up(node)
        return on(node, command, check)

    def run(self, typed="", **values):
        """Runs its command as printed: on the node that it names, or else on the one that has printed it.

        `typed`: the responses to its prompts. `values`: for its upper-case placeholders."""
        expect("command" in self.finding, f"{self.row} prints no command: {self.finding}")
        keyboard = f"exec <<< {shlex.quote(typed)}\n" if typed else ""
        self.execute(self.finding.get("run-on", self.view.node), keyboard + self["command"], values)
        current.commands.add(self["command"])
        return self

    def run_named(self, start, node=None, check=True, **values):
        """Runs the command of its remedy or reason that begins with `start`, and returns the output."""
        advice = f"{self.finding.get('remedy', '')}\n{self.finding.get('reason', '')}"
        commands = [command for command in named_commands(advice) if command.startswith(start)]
        expect(commands, f"{self.row} names no command '{start}': {advice}")
        return self.execute(node or self.view.node, commands[0], values, check)

    def ends(self, becomes=None, without_command=None):
        """Waits until no row of its kind has these facts, except the row `becomes`.

        `without_command`: why the printed command was not run. The test's output shows it."""
        def is_absent():
            left = [finding for finding in self.matches() if row_of(finding) != becomes]
            expect(not left, f"{self.row} does not end: {left}")

        expect(without_command or self.finding.get("command") in (None, *current.commands),
               f"the command of {self.row} was not run")
        eventually(lambda: [is_absent() for _ in range(2)])
        if self.with_alert:
            eventually(lambda: self.notified("end", self.begin))
        how = f"its remedy ends it; its command was NOT run: {without_command}" if without_command else \
            f"it ends after: {self['command']}" if "command" in self.finding else "its remedy ends it"
        current.proven[self.row] = how + ("; both were notified" if self.with_alert else "")

    def fix(self, **values):
        self.run(**values).ends()


def see(row, at="node2", view=VERDICT, alert=True, **facts):
    """Waits until `view` lists a finding of that row with these facts on the node `at`, and until it is notified.

    Most VMs are on node1, so the default shows that a command works where it is printed."""
    return Found(row, facts, View.of(at, view), alert)


def add_webhook(name):
    """It posts each notification to the receiver's path /NAME."""
    body = '{"title":"{{ title }}","fields":{{ json fields }}}'
    on("node1", f"""pvesh create /cluster/notifications/endpoints/webhook --name {name} --method post \\
        --url http://{RECEIVER}:8025/{name} --body $(printf %s {shlex.quote(body)} | base64 -w 0)""")

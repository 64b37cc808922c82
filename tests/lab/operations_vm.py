"""A VM for operations.py, and the command that runs each operation of the table on it. Runs inside a lab host."""
import functools
import json
import os
import re
import signal
import socket
import subprocess
import threading
import time
import zlib
from pathlib import Path

IDLE = ["--args", "-boot reboot-timeout=-1", "--vga", "none", "--tablet", "0", "--balloon", "0"]
DISKS = ("scsi0", "scsi1")
NODE = socket.gethostname()
DRIVE = re.compile(r"(scsi\d+|unused\d+|efidisk0|vmstate): ([\w-]+:[^,\s]+)")


class Wrong(Exception):
    pass


def call(*words, env=None):
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, check=False, env=env,
                          stdin=subprocess.DEVNULL, timeout=300)
    return done.returncode, done.stdout + done.stderr


def must(*words):
    status, output = call(*words)
    if status != 0:
        raise Wrong(f"{' '.join(map(str, words))}: {output.strip()[-400:]}")
    return output


@functools.cache
def path_of(volume):
    return must("pvesm", "path", volume).strip()


def expect(condition, text):
    if not condition:
        raise Wrong(text)


def eventually(check, seconds=120):
    end, pause = time.monotonic() + seconds, 0.1
    while True:
        try:
            return check()
        except (Wrong, OSError):
            if time.monotonic() > end:
                raise
        time.sleep(pause)
        pause = min(2 * pause, 2)


class Vm:
    """Each disk has one byte value at 0, and another at 1 MiB that every write changes."""

    def __init__(self, vmid, storage="local"):
        self.id, self.other, self.storage = vmid, vmid + 1, storage
        self.is_confined = zlib.crc32(str(vmid).encode()) % 4 > 0
        self.is_tracked = zlib.crc32(str(vmid).encode()) // 4 % 3 == 0  # it has incremental backups
        self.value = 1
        self.values = {1}  # that a disk may have at 1 MiB: all have the same
        self.has_job = self.has_session = False
        self.left_snapshots = {}  # volume -> those that a forced removal has reported as left in the image

    def config_path(self, vmid=None):
        return next(Path("/etc/pve/nodes").glob(f"*/qemu-server/{vmid or self.id}.conf"), None)

    def text(self, vmid=None):
        path = self.config_path(vmid)
        return path.read_text() if path else ""

    def config(self, vmid=None):
        return dict(line.split(": ", 1) for line in self.text(vmid).split("\n[")[0].splitlines() if ": " in line)

    def pid(self):
        try:
            pid = int(Path(f"/run/qemu-server/{self.id}.pid").read_text())
            return pid if str(self.id).encode() in Path(f"/proc/{pid}/cmdline").read_bytes() else None
        except (OSError, ValueError):
            return None

    def qmp(self, command, **arguments):
        with socket.socket(socket.AF_UNIX) as line:
            line.settimeout(30)
            line.connect(f"/run/qemu-server/{self.id}.qmp")
            stream = line.makefile("rw")
            for request in ({"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments}):
                print(json.dumps(request), file=stream, flush=True)
                reply = {}
                while "return" not in reply:
                    text = stream.readline()
                    expect(text and '"error": {' not in text, f"{command}: {text or 'QEMU has exited'}")
                    reply = json.loads(text)
            return reply["return"]

    def state(self):
        return self.qmp("query-status")["status"] if self.pid() else "stopped"

    def disks(self, vmid=None):
        config = self.config(vmid)
        return {key: config[key].split(",")[0] for key in DISKS if key in config}

    def io(self, volume, *commands, shared=False):
        return must("qemu-io", "-f", "qcow2" if volume.endswith(".qcow2") else "raw", *(["-r", "-U"] if shared else []),
                    *(word for command in commands for word in ("-c", command)), path_of(volume))

    def write(self):
        """As the guest would, so that the write passes every filter and mirror."""
        self.value += 1
        for key, volume in self.disks().items():
            command = f"write -q -P {self.value} 1M 64k"
            if not self.pid():
                self.io(volume, command)
                continue
            for line in (command, "flush"):
                said = self.qmp("human-monitor-command", **{"command-line": f'qemu-io -d {key} "{line}"'})
                expect(not said, f"cannot write to {key}: {said}")
        self.values = {self.value}

    def create_words(self, vmid):
        options = "" if self.storage == "btrfs" else ",format=qcow2"
        return ["qm", "create", vmid, "--memory", 32, "--scsihw", "virtio-scsi-pci", *IDLE,
                "--confine", int(self.is_confined),
                *(word for key in DISKS for word in (f"--{key}", f"{self.storage}:0.004{options}"))]

    def create(self):
        must(*self.create_words(self.id))
        for number, volume in enumerate(self.disks().values()):
            self.io(volume, f"write -q -P {200 + number} 0 64k", "write -q -P 1 1M 64k")

    def add_job(self, *options):
        must("pvesr", "create-local-job", f"{self.id}-0", "node2", "--schedule", "sat 03:00", *options)
        self.has_job = True

    def job(self):
        return json.loads(must("pvesh", "get", f"/nodes/{NODE}/replication/{self.id}-0/status", "--output-format", "json"))

    def diverged(self):
        sets = json.loads(must("pvesr", "diverged", "list", "--output-format", "json"))
        return sorted(one["name"] for one in sets if one["vmid"] == self.id)

    def is_in_sync(self):
        path = Path(f"/etc/pve/ha/sync/{self.id}")
        return path.exists() and json.loads(path.read_text() or "{}").get("in-sync") == 1

    def backup_words(self):
        target = ["--storage", "vault"] if self.is_tracked else ["--dumpdir", "/var/tmp", "--compress", 0]
        return ["vzdump", self.id, *target]

    # --- what must hold after every operation

    def check_bitmaps(self, must_exist):
        """A comparison reports every change that a dirty bitmap lacks."""
        log = eventually(lambda: must(*self.backup_words(), "--compare", 1))
        expect("lacked" not in log, f"an incremental backup would have been wrong: {log}")
        expect(not must_exist or all(re.search(f"{key}: comparing .* because the option compare", log) for key in DISKS),
               f"a dirty bitmap was lost: {log}")

    def check_journals(self):
        for vmid in (self.id, self.other):
            for path in Path(f"/run/quorate/operations/{vmid}").glob("*"):
                text = path.read_text()
                expect(re.search(r'"operation" ?: ?"sync"', text), f"a journal is left: {text}")
            path = Path(f"/etc/pve/priv/operations/{vmid}")
            text = path.read_text() if path.exists() else ""
            expect(all("rolled-back" in line for line in text.splitlines()), f"entries are left: {text}")

    def check_graph(self):
        nodes = self.qmp("query-named-block-nodes", flat=True)
        names = sorted(re.sub(r"-[0-9a-f]{4}$", "", node["node-name"]) for node in nodes)
        bitmaps = {bitmap.get("name") for node in nodes for bitmap in node.get("dirty-bitmaps", [])}
        expect(not bitmaps & {"backup-next", "backup-frozen"}, f"a backup has left dirty bitmaps: {bitmaps}")
        keys = [key for key in self.config() if re.fullmatch(r"scsi\d+", key)]
        expect(names == sorted(f"{kind}-{key}" for key in keys for kind in ("drive", "file", "format")),
                f"the block graph is {names}")
        for query in ("query-block-jobs", "query-block-exports"):
            expect(not self.qmp(query), f"{query}: {self.qmp(query)}")
        self.check_confinement(keys)

    def check_confinement(self, keys):
        uid = os.stat(f"/proc/{self.pid()}").st_uid
        expect((uid != 0) == self.is_confined, f"QEMU runs as user {uid}")
        if self.is_confined and self.state() == "running":  # a paused QEMU 7.2 keeps removed descriptors
            passed = [fd["opaque"] for fdset in self.qmp("query-fdsets") for fd in fdset["fds"]]
            expect(len(passed) == len(keys), f"QEMU has descriptors for {passed}")

    def check_volumes(self, vmid):
        text = self.text(vmid)
        expect("snapstate" not in text, f"a partial snapshot is left: {text}")
        expect(self.config(vmid).get("lock") in (None, "suspended"), f"VM {vmid} is locked: {text}")
        named = {match[2] for match in DRIVE.finditer(text)}
        found = {row["volid"] for storage in {self.storage, "shared"} for row in json.loads(must(
            "pvesh", "get", f"/nodes/{NODE}/storage/{storage}/content", "--vmid", vmid, "--content", "images",
                    "--output-format", "json"))}
        found = {volume for volume in found if "-diverged-" not in volume}
        expect(named == found, f"VM {vmid} names {sorted(named)}, and has {sorted(found)}")
        sections = dict(part.split("]", 1) for part in text.split("\n[")[1:])
        for volume in self.disks(vmid).values():
            if volume.endswith(".qcow2"):
                info = json.loads(must("qemu-img", "info", "-U", "--output=json", path_of(volume)))
                wanted = sorted([name for name, section in sections.items() if volume in section]
                                + self.left_snapshots.get(volume, []))
                expect(sorted(one["name"] for one in info.get("snapshots", [])) == wanted,
                        f"{volume} has other snapshots than {wanted}")

    def check_content(self, vmid, values):
        seen = set()
        for key, volume in self.disks(vmid).items():
            first, second = (int(value, 16) for value in re.findall(
                r"^[0-9a-f]{8}:  (\w\w)", self.io(volume, "read -v 0 1", "read -v 1M 1", shared=True), re.M))
            expect(first == 200 + DISKS.index(key) and second in values,
                    f"{volume} has {first} and {second}, not one of {values}")
            seen.add(second)
        expect(len(seen) <= 1, f"the disks of VM {vmid} are of different times: {seen}")


class Driver:
    """How to run one row of the table. `ends` are the states that its success can leave, beside the one before."""

    def __init__(self, words, states=("running", "paused", "stopped"), prepare=None, ends=(), storage="local",
            volumes=False):
        self.words, self.states, self.ends, self.storage, self.volumes = words, states, ends, storage, volumes
        self.prepare = prepare or (lambda vm: None)

    def command(self, vm):
        words = self.words(vm) if callable(self.words) else self.words.format(id=vm.id, other=vm.other,
                storage=vm.storage).split()
        return [str(word) for word in words]


def with_snapshot(vm):
    if "[old]" not in vm.text():
        must("qm", "snapshot", vm.id, "old")
        vm.write()


def with_archive(vm):
    if not list(Path(f"/var/tmp/{vm.id}").glob("*.vma")):
        os.makedirs(f"/var/tmp/{vm.id}", exist_ok=True)
        must("vzdump", vm.id, "--dumpdir", f"/var/tmp/{vm.id}", "--compress", 0)
        vm.write()


vault = threading.Lock()


def restic_backups(vm):
    rows = json.loads(must("pvesh", "get", f"/nodes/{NODE}/storage/vault/content",
                           "--vmid", vm.id, "--output-format", "json"))
    return [row["volid"] for row in rows]


def with_restic_backup(vm):
    with vault:
        if "restic: vault" not in Path("/etc/pve/storage.cfg").read_text():
            must("pvesm", "add", "restic", "vault", "--repository", "/mnt/shared/vault", "--password", "secret")
    if not restic_backups(vm):
        must("vzdump", vm.id, "--storage", "vault")
        vm.write()


def with_taker(vm):
    if not vm.config_path(vm.other):
        must("qm", "set", vm.id, "--scsi5", f"{vm.storage}:0.001")
        must("qm", "set", vm.id, "--delete", "scsi5")
        must("qm", "create", vm.other, "--memory", 32)


def with_replica(vm):
    if not vm.has_job:
        vm.add_job()
        eventually(lambda: expect(vm.job().get("last_sync") and not vm.job().get("pid"), "the first run has not ended"))


def with_diverged(vm):
    """A replica that a tool has edited is set aside by the next run."""
    def migrate(source, target):
        eventually(lambda: must("pvesh", "create", f"/nodes/{source}/qemu/{vm.id}/migrate", "--target", target))

    if vm.diverged() or vm.config().get("template"):
        return
    with_replica(vm)
    migrate(NODE, "node2")

    def run_job():
        # An edit during the run that follows the migration cannot be told from that run's writes.
        for volume in [] if vm.diverged() else vm.disks().values():
            vm.io(volume, "write -q -P 9 2M 64k")
        must("pvesh", "create", f"/nodes/node2/replication/{vm.id}-0/schedule_now")
        eventually(lambda: expect(vm.diverged(), "nothing is set aside"), 8)

    eventually(run_job)
    migrate("node2", NODE)
    vm.write()


def with_image(vm):
    os.makedirs(f"/var/tmp/{vm.id}", exist_ok=True)
    Path(f"/var/tmp/{vm.id}/image.raw").write_bytes(b"\x07" * 65536)


LIVE, STOPPED = ("running", "paused"), ("stopped",)
DRIVERS = {
    "start": Driver("qm start {id}", STOPPED, ends=("running",)),
    "stop": Driver("qm stop {id}", LIVE, ends=STOPPED),
    "reboot": Driver("qm reboot {id} --timeout 1", ("running",)),  # the idle guest never shuts down
    "pause": Driver("qm suspend {id}", ("running",), ends=("paused",)),
    "reset": Driver("qm reset {id}", LIVE),
    "hibernate": Driver("qm suspend {id} --todisk 1", LIVE, ends=STOPPED),
    "configure": Driver("qm set {id} --description changed"),
    "disk-attach": Driver("qm set {id} --scsi2 {storage}:0.001", volumes=True),
    "disk-detach": Driver("qm disk unlink {id} --idlist scsi1 --force 1", volumes=True),
    "disk-import": Driver("qm disk import {id} /var/tmp/{id}/image.raw {storage}", prepare=with_image, volumes=True),
    "disk-resize": Driver("qm disk resize {id} scsi0 +4M", volumes=True),
    "disk-move": Driver("qm disk move {id} scsi0 shared --format raw --delete 1", volumes=True),
    "disk-reassign": Driver("qm disk move {id} unused0 --target-vmid {other} --target-disk unused0",
            prepare=with_taker, volumes=True),
    "efi-keys": Driver("qm enroll-efi-keys {id}", STOPPED, prepare=lambda vm: must(
        "qm", "set", vm.id, "--efidisk0", f"{vm.storage}:1,efitype=4m,pre-enrolled-keys=0")),
    "snapshot": Driver("qm snapshot {id} new", storage="btrfs"),
    "snapshot-qcow2": Driver("qm snapshot {id} new2", volumes=True),
    "snapshot-memory": Driver("qm snapshot {id} new3 --vmstate 1", LIVE, volumes=True),
    "snapshot-delete": Driver("qm delsnapshot {id} old", prepare=with_snapshot, volumes=True),
    "snapshot-force": Driver("qm delsnapshot {id} old --force 1", prepare=with_snapshot),
    "rollback": Driver("qm rollback {id} old", prepare=with_snapshot, ends=STOPPED, volumes=True),
    "clone-stopped": Driver("qm clone {id} {other} --full 1", STOPPED),
    "clone-running": Driver("qm clone {id} {other} --full 1", LIVE, volumes=True),
    "clone-target": Driver("qm clone {id} {other} --full 0", STOPPED, prepare=lambda vm: call("qm", "template", vm.id)),
    "create": Driver(lambda vm: vm.create_words(vm.other), STOPPED),
    "restore": Driver(lambda vm: ["qmrestore", next(Path(f"/var/tmp/{vm.id}").glob("*.vma")), vm.id, "--force", 1,
            "--storage", vm.storage],
                      STOPPED, prepare=with_archive, volumes=True),
    # Without `volumes`, which selects the cases with a failover: the overlays stay on their node.
    "live-restore": Driver(lambda vm: ["qmrestore", restic_backups(vm)[0], vm.id, "--force", 1, "--live-restore", 1],
                           STOPPED, prepare=with_restic_backup, ends=("running",)),
    "restore-diverged": Driver(lambda vm: ["pvesr", "diverged", "restore", *(vm.diverged() or ["diverged-1-1"])[:1],
                                           "--force", 1], STOPPED, prepare=with_diverged),
    "template": Driver("qm template {id}", STOPPED, volumes=True),
    "destroy": Driver("qm destroy {id} --purge 1", STOPPED),
    "migrate": Driver("qm migrate {id} node2 --online 1 --with-local-disks 1"),
    "backup": Driver(Vm.backup_words),
    "replicate": Driver("pvesr run {id}-0", prepare=with_replica),
    "verify": Driver("pvesr verify {id}-0", prepare=with_replica),
    "sync": Driver("pvesr run {id}-0 --session 1", LIVE, prepare=with_replica),
}
scheduler = threading.Lock()


def signal_scheduler(number):
    os.kill(int(must("pgrep", "-o", "-x", "quorate-schedd")), number)


class Run:
    """One command, whose worker gets a fault at its n-th journal entry. `behind` names the VM's held operation."""

    def __init__(self, vm, name, entry, action, library, behind=None):
        self.vm, self.name, self.behind = vm, name, behind
        self.marker = Path(f"/run/fault-{vm.id}-{time.monotonic_ns()}")
        self.log = self.marker.with_suffix(".log")
        self.worker, self.line, self.began = None, "", time.monotonic()
        env = {**os.environ, "LD_PRELOAD": library, "JOURNAL_FAULT": f"{entry} {action} {self.marker}"}
        if name != "sync":
            self.launch(env)
            return
        vm.has_session = True
        with scheduler:  # which would start a session of its own
            signal_scheduler(signal.SIGSTOP)
            try:
                status, said = call("pvesr", "update", f"{vm.id}-0", "--sync", 1)
                expect(status == 0 or vm.config().get("lock") == "destroyed" or not vm.config_path(), said)
                self.launch(env)
            finally:
                signal_scheduler(signal.SIGCONT)

    def launch(self, env):
        with self.log.open("w") as log:
            self.process = subprocess.Popen(DRIVERS[self.name].command(self.vm), env=env, stdin=subprocess.DEVNULL,
                    stdout=log, stderr=log)
        end = time.monotonic() + 200
        while self.process.poll() is None and not self.is_reached() and not self.is_in_sync() and not self.is_queued():
            expect(time.monotonic() < end, f"{self.name} hangs: {self.output()}")
            time.sleep(0.03)
        try:
            self.marker.touch(exist_ok=False)  # a session goes on, and must not stop later
        except FileExistsError:
            eventually(lambda: expect(self.is_reached(), "the fault's marker is incomplete"), 10)

    def is_reached(self):
        text = self.marker.read_text() if self.marker.exists() else ""
        if text.endswith("}\n"):
            pid, self.line = text.strip().split("\n", 1)
            self.worker = int(pid)
        return self.worker is not None

    def is_in_sync(self):
        return self.name == "sync" and self.vm.is_in_sync()

    def is_queued(self):
        """These wait for a held operation much longer than the rest do. They must end once it continues."""
        if self.behind and self.name == "sync":  # the held worker occupies QEMU's monitor
            log = Path("/var/log/quorate/quorate-sync.log")
            warning = f"VM {self.vm.id}: cannot remove its mirrors, retrying"
            return log.exists() and warning in log.read_text(errors="replace")
        if (self.behind, self.name) == ("backup", "backup"):
            return "waiting for another backup task" in self.output()
        if (self.behind, self.name) == ("sync", "verify") and re.search("waiting until .* is in sync", self.output()):
            return True
        if self.name == "replicate":
            return self.vm.has_session and time.monotonic() > self.began + 20
        return self.name == "verify" and re.search(r"waiting for .*\((task UPID:|process \d)", self.output())

    def output(self):
        return self.log.read_text(errors="replace")

    def send(self, number):
        stat = Path(f"/proc/{self.worker}/stat")
        eventually(lambda: expect(stat.read_text().rsplit(") ", 1)[1][0] == "T", "the worker has not stopped"), 30)
        os.kill(self.worker, number)

    def finish(self):
        """Returns whether it has succeeded. A session does not end, and the scheduler replaces one that does."""
        if self.name == "sync":
            eventually(lambda: expect(not self.vm.pid() or self.vm.is_in_sync(), f"not in sync: {self.output()}"), 200)
            return True
        try:
            return self.process.wait(200) == 0
        except subprocess.TimeoutExpired as timeout:
            raise Wrong(f"{self.name} hangs: {self.output()}") from timeout

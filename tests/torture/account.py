"""The test's own account of the disks and backups of a slip's VMs, and how it reads and writes them from outside."""
import contextlib
import dataclasses
import json
import os
import pathlib
import socket

from cluster import Refused, Unknown

BLOCK, BLOCKS = 64 << 10, 64
SIZE_GIB = BLOCK * BLOCKS / (1 << 30)
QMP_TIMEOUT_S = 30


@dataclasses.dataclass
class Disk:
    """Its first WRITTEN blocks are filled with the byte PATTERN, which no other disk of the round has. The rest is zero."""
    pattern: int
    written: int = 0
    volume: str = ""
    path: str = ""  # as the product stated it when the disk was created

    def difference(self, data, or_newer=False):
        """Describes the first wrong block of DATA, or returns None. OR_NEWER: it may also have later writes."""
        if data is None:
            return "it cannot be read"
        if len(data) < BLOCK * BLOCKS:
            return f"it has only {len(data)} bytes"
        for number in range(len(data) // BLOCK):
            found = set(data[number * BLOCK:(number + 1) * BLOCK])
            if foreign := found - {0, self.pattern}:
                return f"block {number} has the data of another disk (byte {min(foreign)})"
            if number < self.written and found != {self.pattern}:
                return f"the write to block {number} is lost"
            if number >= self.written and found != {0} and not or_newer:
                return f"block {number} has data that was not written there"
        return None


@dataclasses.dataclass
class SlipVm:
    vmid: int
    node: str
    disks: dict  # by the key of the drive
    pair: tuple = ()  # the two nodes of its replication job

    @property
    def target(self):
        return next(node for node in self.pair if node != self.node)

    @property
    def config_path(self):
        return f"/etc/pve/nodes/{self.node}/qemu-server/{self.vmid}.conf"

    def disks_now(self):
        return {key: dataclasses.replace(disk) for key, disk in self.disks.items()}


@dataclasses.dataclass
class Backup:
    volume: str
    node: str  # one that can read it
    disks: dict


def read_image(cluster, node, path):
    """What a guest would read from it, or None."""
    copy = cluster.directory / "shared/image.raw"
    try:
        cluster.on(node, "qemu-img", "convert", "-U", "-f", "qcow2" if path.endswith(".qcow2") else "raw", "-O", "raw", path,
                   "/mnt/shared/image.raw", timeout=60)
        return copy.read_bytes()
    except (Refused, Unknown):
        return None
    finally:
        copy.unlink(missing_ok=True)


def processes_of(cluster, vmid):
    return [process for process in cluster.history() if process["vmid"] == vmid and process["end_ms"] is None]


@contextlib.contextmanager
def monitor(process):
    """Yields a function that runs a QMP command. A slip that makes `qm monitor` fail does not stop a guest's writes."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(QMP_TIMEOUT_S)
        lines = connection.makefile()

        def execute(command, arguments=None):
            connection.sendall(json.dumps({"execute": command, "arguments": arguments or {}}).encode())
            response = next((row for row in map(json.loads, lines) if "return" in row or "error" in row), {})
            if "return" not in response:
                raise Unknown(f"QMP of VM {process['vmid']}, {command}: {response}")
            return response["return"]

        try:
            connection.connect(f"/proc/{process['pid']}/root" + f"/run/qemu-server/{process['vmid']}.qmp")
            execute("qmp_capabilities")
            yield execute
        except OSError as error:
            raise Unknown(f"QMP of VM {process['vmid']}: {error}") from error


def write_blocks(process, disks, count):
    """Writes and flushes the next COUNT blocks of each disk through the VM's device. Returns False if the VM is paused."""
    with monitor(process) as execute:
        if not execute("query-status")["running"]:
            return False
        for key, disk in disks.items():
            for request in (f"write -q -P {disk.pattern} {disk.written * BLOCK} {count * BLOCK}", "flush"):
                line = f'qemu-io -d {key}/virtio-backend "{request}"'
                if error := execute("human-monitor-command", {"command-line": line}):
                    raise Refused(f"VM {process['vmid']} cannot write to {key}: {error}")
            disk.written += count
    return True


def writers_of(cluster, path):
    """The IDs of the VMs whose QEMU has the file open for writing. PATH is outside the hosts."""
    vmids = set()
    for process in cluster.history():
        directory = pathlib.Path(f"/proc/{process['pid']}")
        for descriptor in directory.glob("fd/*") if process["end_ms"] is None else ():
            with contextlib.suppress(OSError):
                flags = (directory / "fdinfo" / descriptor.name).read_text().split("flags:")[1].split()[0]
                if descriptor.samefile(path) and int(flags, 8) & os.O_ACCMODE != os.O_RDONLY:
                    vmids.add(process["vmid"])
    return sorted(vmids)

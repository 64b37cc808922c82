"""Saves a test bed that has booted and formed its cluster, so that later ones start from there in seconds."""

import contextlib
import fcntl
import glob
import hashlib
import json
import os
import shutil
import socket
import time
from collections.abc import Iterable, Iterator
from typing import Any

from . import machine
from .state import Bed, BedError, read, wait_for

KEPT = 6  # enough for a run of all cases
FILES = ("vda", "vdb", "vdc", "initrd")


def find(bed: Bed, settings: object, sources: Iterable[str]) -> str:
    """The directory for a test bed with these settings that was made from these files. It may not exist yet."""
    key = json.dumps([settings, [(path, os.path.getmtime(path)) for path in sources]])
    return os.path.join(os.path.dirname(bed.config["image"]), "snapshots", hashlib.sha256(key.encode()).hexdigest()[:16])


@contextlib.contextmanager
def locked(directory: str) -> Iterator[bool]:
    """Makes other test beds wait while this one loads or makes the snapshot. Yields whether it is complete."""
    os.makedirs(directory, exist_ok=True)
    os.utime(directory)
    fd = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
        yield os.path.exists(f"{directory}/clock")
    finally:
        fcntl.flock(fd, fcntl.LOCK_UN)  # a forked child may still have the descriptor
        os.close(fd)


def qmp(bed: Bed, host: str, command: str, arguments: dict[str, Any] | None = None) -> Any:
    with socket.socket(socket.AF_UNIX) as monitor:
        monitor.connect(bed.path(host, "qmp"))
        requests = [{"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments or {}, "id": 1}]
        monitor.sendall("".join(map(json.dumps, requests)).encode())
        with monitor.makefile() as lines:
            reply = next((message for message in map(json.loads, lines) if "id" in message), {})
    if "return" not in reply:
        raise BedError(f"{host}: QMP command {command} failed: {reply}")
    return reply["return"]


def wait_status(bed: Bed, host: str, status: str) -> None:
    wait_for(lambda: os.path.exists(bed.path(host, "qmp")), 60, f"the monitor of {host}")
    wait_for(lambda: qmp(bed, host, "query-status")["status"] == status, 300, f"{host} to be in state {status}")


def save(bed: Bed, directory: str) -> None:
    hosts = bed.config["hosts"]
    for old in sorted(glob.glob(f"{os.path.dirname(directory)}/*"), key=os.path.getmtime, reverse=True)[KEPT:]:
        shutil.rmtree(old, ignore_errors=True)
    with contextlib.suppress(FileNotFoundError):
        os.remove(f"{directory}/clock")
    for host in hosts:
        qmp(bed, host, "stop")
    clock = machine.time_of_day(bed)
    for host in hosts:
        os.makedirs(f"{directory}/{host}", exist_ok=True)
        qmp(bed, host, "migrate-set-parameters", {"max-bandwidth": 1 << 40})
        qmp(bed, host, "migrate", {"uri": machine.state_uri("cat >", f"{directory}/{host}/state")})
    for host in hosts:
        wait_status(bed, host, "postmigrate")
        for name in FILES:
            shutil.copy(bed.path(host, name), f"{directory}/{host}")
    with open(f"{directory}/clock.new", "w") as file:
        file.write(str(clock))
    os.rename(file.name, f"{directory}/clock")
    resume(bed, hosts, clock)


def restore(bed: Bed, directory: str, hosts: list[str], program: str) -> None:
    for host in hosts:
        os.mkdir(bed.path(host))
        for name in FILES:
            shutil.copy(f"{directory}/{host}/{name}", bed.path(host))
        os.symlink(f"{directory}/{host}/state", bed.path(host, "state"))
        machine.power_on(bed, host, program)
    for host in hosts:
        wait_status(bed, host, "paused")
        os.remove(bed.path(host, "state"))
    resume(bed, hosts, float(read(f"{directory}/clock")))


def resume(bed: Bed, hosts: list[str], clock: float) -> None:
    """The hosts' clocks were stopped at `clock`. A host that boots later has to agree with them."""
    bed.configure(clock=[time.time(), clock])
    for host in hosts:
        qmp(bed, host, "cont")

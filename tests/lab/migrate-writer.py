#!/usr/bin/env python3
"""Stands in for the guest of VM 100 in migrate-pause.sh, through a monitor of its own. Runs inside a lab host.

  io DISK COMMAND...   qemu-io commands on the guest's device
  qmp COMMAND [JSON]   prints the response
  write DISK...        writes until the VM is paused for its switchover, or STOP exists; logs what has completed
  verify DISK VOLUME   the volume has each logged write
"""
import itertools
import json
import os
import socket
import subprocess
import sys
import time

LOG, STOP = "/mnt/shared/writes", "/mnt/shared/stop-writing"
FIRST_BYTES, WRITE_BYTES, SLOTS = 32 << 20, 192 << 10, 61


class Monitor:
    def __init__(self, path):
        self.line = socket.socket(socket.AF_UNIX)
        self.line.connect(path)
        self.stream = self.line.makefile("rw")
        self("qmp_capabilities")

    def __call__(self, command, **arguments):
        print(json.dumps({"execute": command, "arguments": arguments}), file=self.stream, flush=True)
        while "return" not in (reply := json.loads(self.stream.readline())):
            assert "error" not in reply, reply
        return reply["return"]

    def io(self, disk, command):
        line = f'qemu-io -d /machine/peripheral/{disk}/virtio-backend "{command}"'
        said = self("human-monitor-command", **{"command-line": line})
        assert not said, said


def write(disks):
    """A write counts only if the VM still runs afterwards: no guest writes while it is paused."""
    monitor = Monitor("/run/writer.sock")
    with open(LOG, "a", buffering=1) as log:
        for count in itertools.count():
            disk, offset = disks[count % len(disks)], FIRST_BYTES + count % SLOTS * WRITE_BYTES
            while (status := monitor("query-status")["status"]) == "paused":
                time.sleep(0.01)
            if status != "running" or os.path.exists(STOP):
                return
            print(disk, offset, "?", file=log)
            monitor.io(disk, f"write -q -P {count % 255 + 1} {offset} {WRITE_BYTES}")
            if monitor("query-status")["running"]:
                print(disk, offset, count % 255 + 1, file=log)
            time.sleep(0.01)


def verify(disk, volume):
    with open(LOG) as log:
        patterns = {offset: pattern for name, offset, pattern in map(str.split, log) if name == disk}
    reads = [f"-cread -q -P {pattern} {offset} {WRITE_BYTES}" for offset, pattern in patterns.items() if pattern != "?"]
    path = subprocess.check_output(["pvesm", "path", volume], text=True).strip()
    assert reads, "nothing was written"
    subprocess.run(["qemu-io", "-r", "-U", "-f", path.rsplit(".", 1)[1], *reads, path], check=True)


def main(verb, *words):
    if verb == "write":
        write(words)
    elif verb == "verify":
        verify(*words)
    elif verb == "qmp":
        print(json.dumps(Monitor("/run/tester.sock")(words[0], **json.loads(words[1] if words[1:] else "{}"))))
    else:
        monitor = Monitor("/run/tester.sock")
        for command in words[1:]:
            monitor.io(words[0], command)


main(*sys.argv[1:])

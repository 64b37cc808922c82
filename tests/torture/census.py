"""Runs inside a host: prints the local images of VMs as JSON, each with the newest record of every boot (records.s)."""
import contextlib
import json
import os
import re
import struct

ROOTS = ("/var/lib/vz", "/mnt/btrfs/images", "/mnt/large/images", "/mnt/zfs/tank")
BLOCK, SLOTS = 4096, 16
QCOW2_OFFSET, QCOW2_ZERO = 0x00FFFFFFFFFFFE00, 1


def number_at(fd, layout, offset):
    return struct.unpack(layout, os.pread(fd, struct.calcsize(layout), offset))[0]


def file_offset(fd, offset):
    """None if the image has nothing there. The records are within the first L2 table of a qcow2 image."""
    if os.pread(fd, 4, 0) != b"QFI\xfb":
        return offset
    cluster, rest = divmod(offset, 1 << number_at(fd, ">I", 20))
    table = number_at(fd, ">Q", number_at(fd, ">Q", 40)) & QCOW2_OFFSET
    entry = number_at(fd, ">Q", table + 8 * cluster) if table else 0
    return (entry & QCOW2_OFFSET) + rest if entry & QCOW2_OFFSET and not entry & QCOW2_ZERO else None


def records(path):
    newest = {}
    with contextlib.suppress(OSError, struct.error), open(path, "rb") as file:
        for slot in range(SLOTS):
            offset = file_offset(file.fileno(), (1 + slot) * BLOCK)
            number, boot = struct.unpack("<II", os.pread(file.fileno(), 8, offset)) if offset else (0, 0)
            if number and number % SLOTS == slot:
                newest[f"{boot:08x}"] = max(number, newest.get(f"{boot:08x}", 0))
    return newest


paths = [f"{directory}/{name}" for root in ROOTS for directory, _, names in os.walk(root) for name in names]
print(json.dumps([{"vmid": int(match[1]), "path": path, "records": records(path)} for path in paths
                  if (match := re.search(r"/vm-(\d+)-.*\.(raw|qcow2)$", path))
                  and not re.search(r"@|/\.|quorate-stage", path)]))

#!/usr/bin/env python3
"""file_restore_disks.py DIRECTORY: writes the disks of file-restore.sh without mounting anything.

scsi0.raw has partitions with ext4, XFS, btrfs, NTFS, LVM, LUKS and unknown data. virtio1.raw is ext4 as a whole.
tree/ is the content of the first partition, once its journal is replayed.
"""
import os
import random
import stat
import struct
import subprocess
import sys
import zlib

MIB = 1 << 20


def run(*argv, text=None):
    return subprocess.run(argv, input=text, text=True, check=True, capture_output=True).stdout


def write(path, content):
    os.makedirs(os.path.dirname(os.path.abspath(path)), exist_ok=True)
    with open(path, "wb") as file:
        file.write(content)


def image(name, size_mib):
    with open(name, "wb") as file:
        file.truncate(size_mib * MIB)
    return name


def copy(source, target, offset):
    run("dd", f"if={source}", f"of={target}", "bs=64K", f"seek={offset}", "oflag=seek_bytes", "conv=sparse,notrunc")


def hello(name):
    write(f"{name}/hello", f"{name}\n".encode())
    return name


def small_ext4(name):
    run("mkfs.ext4", "-d", hello(name), image(f"{name}.img", 4))
    return f"{name}.img"


def ext4():
    """The committed content of etc/motd is only in the journal, as in the backup of a running VM."""
    write("tree/etc/motd", b"old\n")
    write("tree/etc/big", random.randbytes(2 * MIB + 5))
    write(b"tree/etc/caf\xe9\nbar", b"odd\n")
    write("tree/etc/" + "long" * 40 + "/Gr\u00fc\u00dfe", b"")
    with open("tree/etc/sparse", "wb") as file:
        file.truncate(4 * MIB)
    os.symlink("/etc/shadow", "tree/etc/link")
    os.link("tree/etc/big", "tree/etc/big-too")
    os.mkdir("tree/dev")
    os.mkfifo("tree/dev/fifo")
    os.mknod("tree/dev/zero", stat.S_IFCHR | 0o666, os.makedev(1, 5))
    run("mkfs.ext4", "-b", "4096", "-d", "tree", image("ext4.img", 24))
    block = run("debugfs", "-R", "bmap /etc/motd 0", "ext4.img").strip()
    write("block", b"new\n".ljust(4096, b"\0"))
    run("debugfs", "-w", "-f", "-", "ext4.img", text=f"ea_set /etc/motd user.note kept\njo\njw -b {block} block\njc\n")
    write("tree/etc/motd", b"new\n")
    return "ext4.img"


def xfs():
    write("proto", f"none\n0 0\nd--755 0 0\nhello ---644 0 0 {hello('xfs')}/hello\n$\n".encode())
    run("mkfs.xfs", "-p", "proto", image("xfs.img", 300))
    return "xfs.img"


def btrfs():
    run("mkfs.btrfs", "--mixed", "--rootdir", hello("btrfs"), image("btrfs.img", 32))
    return "btrfs.img"


def ntfs():
    run("mkntfs", "-F", "-Q", image("ntfs.img", 8))
    run("ntfscp", "ntfs.img", f"{hello('ntfs')}/hello", "hello")
    return "ntfs.img"


def lvm():
    """LVM's tools need the device mapper, so this writes the label and the metadata of a physical volume."""
    def crc(data):
        return struct.pack("<I", zlib.crc32(data, 0xF597A6CF ^ 0xFFFFFFFF) ^ 0xFFFFFFFF)

    def uuid(letter):
        return "-".join(letter * n for n in (6, 4, 4, 4, 4, 4, 6))

    text = f"""my-vg {{
id = "{uuid('v')}" seqno = 1 format = "lvm2" status = ["READ", "WRITE"] flags = [] extent_size = 8192 max_lv = 0 max_pv = 0
physical_volumes {{ pv0 {{ id = "{uuid('p')}" status = ["ALLOCATABLE"] flags = []
dev_size = 12288 pe_start = 2048 pe_count = 1 }} }}
logical_volumes {{ root {{ id = "{uuid('l')}" status = ["READ", "WRITE", "VISIBLE"] flags = [] segment_count = 1
segment1 {{ start_extent = 0 extent_count = 1 type = "striped" stripe_count = 1 stripes = ["pv0", 0] }} }} }}
}}
contents = "Text Format Volume Group" version = 1
\0""".encode()
    area = (4096, MIB - 4096)
    label = (struct.pack("<I", 32) + b"LVM2 001" + b"p" * 32 + struct.pack("<9Q", 6 * MIB, MIB, 0, 0, 0, *area, 0, 0)
             + struct.pack("<II", 2, 1)).ljust(492, b"\0")
    header = (b" LVM2 x[5A%r0N*>" + struct.pack("<I4Q", 1, *area, 512, len(text)) + crc(text)).ljust(508, b"\0")
    start = bytes(512) + b"LABELONE" + struct.pack("<Q", 1) + crc(label) + label
    write("lvm.img", (start.ljust(4096, b"\0") + crc(header) + header + text).ljust(6 * MIB, b"\0"))
    copy(small_ext4("logical"), "lvm.img", MIB)
    return "lvm.img"


def raw(name, start):
    write(name, start.ljust(2 * MIB, b"\0"))
    return name


def main():
    os.chdir(sys.argv[1])
    parts = [ext4(), xfs(), btrfs(), ntfs(), lvm(), raw("luks.img", b"LUKS\xba\xbe\0\1"), raw("unknown.img", b"unknown")]
    offset, table = MIB, "label: gpt\n"
    image("scsi0.raw", sum(os.path.getsize(part) for part in parts) // MIB + 2)
    for part in parts:
        copy(part, "scsi0.raw", offset)
        table += f"{offset // 512},{os.path.getsize(part) // 512}\n"
        offset += os.path.getsize(part)
        os.remove(part)
    run("sfdisk", "--no-tell-kernel", "--no-reread", "--wipe-partitions=never", "scsi0.raw", text=table)
    os.rename(small_ext4("whole"), "virtio1.raw")


main()

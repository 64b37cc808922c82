#!/usr/bin/env python3
"""A second implementation of the VMA format, which shares no code with the product.

vma.py extract DIRECTORY < ARCHIVE      checks an uncompressed archive, and writes its files and NAME.raw
vma.py create CONFIG [NAME=IMAGE | fw=FILE]... > ARCHIVE
                                        with the devices mixed and their clusters in random order
"""
import hashlib
import os
import pathlib
import random
import struct
import sys

BLOCK, CLUSTER, SLOTS, BLOBS = 4096, 65536, 59, 12288


def md5(data, at):
    return hashlib.md5(data[:at] + bytes(16) + data[at + 16:]).digest()


def with_md5(data, at):
    return data[:at] + md5(data, at) + data[at + 16:]


def read_header(source, directory):
    head = source.read(BLOBS)
    start, used, size = struct.unpack_from(">III", head, 48)
    head += source.read(size - BLOBS)
    assert head[:8] == b"VMA\0\0\0\0\1" and head[32:48] == md5(head, 32)
    assert start == BLOBS and size == BLOBS + (used + 511) // 512 * 512

    def blob(pointer_at):
        at = start + struct.unpack_from(">I", head, pointer_at)[0]
        return head[at + 2:at + 2 + struct.unpack_from("<H", head, at)[0]]

    devices = {}
    for row in range(256):
        if head[2044 + 4 * row:2048 + 4 * row] != bytes(4):
            (directory / blob(2044 + 4 * row)[:-1].decode()).write_bytes(blob(3068 + 4 * row))
        length = struct.unpack_from(">Q", head, 4096 + 32 * row + 8)[0]
        if length:
            image = (directory / (blob(4096 + 32 * row)[:-1].decode() + ".raw")).open("wb")
            devices[row] = (image, length, set(range((length + CLUSTER - 1) // CLUSTER)))
    return head[8:24], devices


def extract(directory):
    source = sys.stdin.buffer
    directory.mkdir(parents=True, exist_ok=True)
    uuid, devices = read_header(source, directory)
    while extent := source.read(512):
        assert extent[:6] == b"VMAE\0\0" and extent[8:24] == uuid and extent[24:40] == md5(extent, 24)
        blocks = struct.unpack_from(">H", extent, 6)[0]
        for mask, device, cluster in struct.iter_unpack(">HxBI", extent[40:]):
            if device == 0:
                continue
            image, length, missing = devices[device]
            missing.remove(cluster)
            for offset in [cluster * CLUSTER + bit * BLOCK for bit in range(16 if mask else 0) if mask >> bit & 1]:
                block = source.read(BLOCK)
                assert len(block) == BLOCK and offset < length
                image.seek(offset)
                image.write(block)
                blocks -= 1
        assert blocks == 0
    for image, length, missing in devices.values():
        assert not missing
        image.truncate(length)
        image.close()


def make_header(uuid, files, images):
    head, blobs = bytearray(BLOBS), bytearray(1)

    def add(pointer_at, content):
        struct.pack_into(">I", head, pointer_at, len(blobs))
        blobs.extend(struct.pack("<H", len(content)) + content)

    for row, (name, content) in enumerate(files.items()):
        add(2044 + 4 * row, name.encode() + b"\0")
        add(3068 + 4 * row, content)
    for row, (name, content) in enumerate(images.items(), 1):
        add(4096 + 32 * row, name.encode() + b"\0")
        struct.pack_into(">Q", head, 4096 + 32 * row + 8, len(content))
    padding = bytes(-len(blobs) % 512)
    struct.pack_into(">4sI16sQ16xIII", head, 0, b"VMA", 1, uuid, 1, BLOBS, len(blobs), BLOBS + len(blobs + padding))
    return with_md5(bytes(head + blobs + padding), 32)


def create(config, parts):
    images = {name: pathlib.Path(path).read_bytes() for name, path in (part.split("=", 1) for part in parts)}
    files = {"qemu-server.conf": config.encode()}
    if "fw" in images:
        files["qemu-server.fw"] = images.pop("fw")
    uuid, out = os.urandom(16), sys.stdout.buffer
    out.write(make_header(uuid, files, images))
    clusters = [(device, at // CLUSTER, content[at:at + CLUSTER].ljust(CLUSTER, b"\0"))
                for device, content in enumerate(images.values(), 1) for at in range(0, len(content), CLUSTER)]
    random.Random(1).shuffle(clusters)
    for first in range(0, max(len(clusters), 1), SLOTS):
        slots, data = b"", b""
        for device, number, cluster in clusters[first:first + SLOTS]:
            bits = [bit for bit in range(16) if cluster[bit * BLOCK:(bit + 1) * BLOCK] != bytes(BLOCK)]
            slots += struct.pack(">HxBI", sum(1 << bit for bit in bits), device, number)
            data += b"".join(cluster[bit * BLOCK:(bit + 1) * BLOCK] for bit in bits)
        extent = struct.pack(">4s2xH16s16x", b"VMAE", len(data) // BLOCK, uuid) + slots
        out.write(with_md5(extent.ljust(512, b"\0"), 24) + data)


if sys.argv[1] == "extract":
    extract(pathlib.Path(sys.argv[2]))
else:
    create(sys.argv[2], sys.argv[3:])

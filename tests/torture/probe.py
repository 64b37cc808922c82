"""Runs inside each host: writes files to /etc/pve, and sends and observes packets. It prints one line for each fact:

    wrote NAME NUMBER    a write to /etc/pve was acknowledged
    packet VMID PORT     a probe packet has left through that VM's tap, at most once a second
"""
import ctypes
import os
import re
import socket
import struct
import sys
import threading
import time

PORTS = (7, 9)  # allowed, dropped
BRIDGES = ("vmbr0", "inner")
ALL_ETHER_TYPES, SO_ATTACH_FILTER = 3, 26
MARK = b"TORT"


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def write_files(first):
    for number in range(first, first + 1000000):
        name = f"{socket.gethostname()}-{number % 8 if number % 20 else f'once-{number}'}"
        try:
            with open(f"/etc/pve/torture/{name}", "w") as file:
                file.write(f"{number}{' ' * (number * 7919 % 4000)}\n")  # some need several packets
            say("wrote", name, number)
        except OSError:
            pass  # refused or unknown, so it does not count
        time.sleep(0.5)


def frame(port):
    header = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 32, 0, 0, 64, 17, 0, bytes([198, 51, 100, 9]), b"\xff" * 4)
    total = sum(struct.unpack("!10H", header))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    header = header[:10] + struct.pack("!H", ~total & 0xFFFF) + header[12:]
    return b"\xff" * 6 + bytes.fromhex("0200000000ee0800") + header + struct.pack("!4H", 40000, port, 12, 0) + MARK


def send_packets():
    sender = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    frames = [frame(port) for port in PORTS]
    while True:
        for bridge in BRIDGES:
            try:
                for one in frames:
                    sender.sendto(one, (bridge, 0x0800))
            except OSError:
                pass  # there is no such bridge, or it is down
        time.sleep(0.2)


def observe_packets():
    # Classic BPF: accept the frames that have MARK as their UDP payload.
    program = [(0x20, 0, 0, 42), (0x15, 0, 1, int.from_bytes(MARK, "big")), (0x06, 0, 0, 64), (0x06, 0, 0, 0)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in program))
    observer = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_ETHER_TYPES))
    observer.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HL", len(program), ctypes.addressof(code)))
    said = {}
    while True:
        data, (device, _, direction, *_) = observer.recvfrom(64)
        tap = re.fullmatch(r"tap(\d+)i0", device)
        if tap and direction == socket.PACKET_OUTGOING and data[42:46] == MARK:
            fact = (tap[1], int.from_bytes(data[36:38], "big"))
            if time.monotonic() - said.get(fact, 0) > 1:
                said[fact] = time.monotonic()
                say("packet", *fact)


threading.Thread(target=write_files, args=[int(sys.argv[1])], daemon=True).start()
threading.Thread(target=send_packets, daemon=True).start()
threading.Thread(target=observe_packets, daemon=True).start()
sys.stdin.read()  # until the test ends

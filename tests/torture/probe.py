"""Runs inside each host: writes files to /etc/pve, and sends and observes packets. It prints one line for each fact:

    wrote NAME NUMBER    a write to /etc/pve was acknowledged
    packet VMID PORT     a probe packet has left through that VM's tap, at most once a second
    response BOOT 0      the response of that boot of records.s has arrived from another node
    arp VMID 0           a Linux guest has responded to an ARP request
"""
import ctypes
import itertools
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
MARK, RESPONSE = b"TORT", b"HERE"
SENDER = bytes.fromhex("0200000000ee")
LINUX_ADDRESSES = sys.argv[2:]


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
    return b"\xff" * 6 + SENDER + b"\x08\x00" + header + struct.pack("!4H", 40000, port, 12, 0) + MARK


def arp_request(address):
    return b"\xff" * 6 + SENDER + bytes.fromhex("08060001080006040001") + SENDER + bytes(10) + socket.inet_aton(address)


def send_packets():
    sender = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    frames = [frame(port) for port in PORTS]
    requests = [arp_request(address) for address in LINUX_ADDRESSES]
    for number in itertools.count():
        for bridge in BRIDGES:
            try:
                for one in frames + ([] if number % 10 else requests):
                    sender.sendto(one, (bridge, int.from_bytes(one[12:14], "big")))
            except OSError:
                pass  # there is no such bridge, or it is down
        time.sleep(0.2)


def fact_of(data, device, is_outgoing):
    tap = re.fullmatch(r"tap(\d+)i0", device)
    if data[42:46] == MARK:
        return tap and is_outgoing and ("packet", tap[1], int.from_bytes(data[36:38], "big"))
    if data[42:46] == RESPONSE:
        return not is_outgoing and re.match("eth|vx", device) and ("response", data[46:50][::-1].hex(), 0)
    return tap and not is_outgoing and ("arp", tap[1], 0)


def observe_packets():
    # Classic BPF: accept the frames that have MARK or RESPONSE as their UDP payload, and those for SENDER.
    def equals(word, then, otherwise):
        return 0x15, then, otherwise, int.from_bytes(word, "big")

    program = [(0x20, 0, 0, 2), equals(SENDER[2:], 3, 0), (0x20, 0, 0, 42), equals(MARK, 1, 0), equals(RESPONSE, 0, 1),
               (0x06, 0, 0, 64), (0x06, 0, 0, 0)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *line) for line in program))
    observer = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_ETHER_TYPES))
    observer.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HL", len(program), ctypes.addressof(code)))
    said = {}
    while True:
        data, (device, _, direction, *_) = observer.recvfrom(64)
        fact = fact_of(data, device, direction == socket.PACKET_OUTGOING)
        if fact and time.monotonic() - said.get(fact, 0) > 1:
            said[fact] = time.monotonic()
            say(*fact)


threading.Thread(target=write_files, args=[int(sys.argv[1])], daemon=True).start()
threading.Thread(target=send_packets, daemon=True).start()
threading.Thread(target=observe_packets, daemon=True).start()
sys.stdin.read()  # until the test ends

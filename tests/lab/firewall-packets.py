#!/usr/bin/env python3
"""Sends and observes single packets inside a lab host, for the firewall tests.

The VMs need no operating system: frames are injected through QEMU's filter-redirector (see
firewall-lib.sh), and a frame has reached a VM when it leaves through the VM's tap. "outside" is a
veth port of vmbr0, and "left" and "right" are ports of the vnet "inner", if that exists. Each packet
has a source port, or an ICMP identifier, of its own.
"""
import collections
import contextlib
import ctypes
import ipaddress
import json
import os
import random
import select
import socket
import struct
import subprocess
import sys
import time

TCP, UDP, ICMP, ICMPV6 = 6, 17, 1, 58
PROTOCOLS = {"tcp": TCP, "udp": UDP, "icmp": ICMP}
SYN, RST, ACK = 2, 4, 16
ALL_ETHER_TYPES, SO_ATTACH_FILTER, SO_RCVBUFFORCE = 3, 26, 33
OUTSIDE_MAC = bytes.fromhex("0200000000ee")
BROADCAST = b"\xff" * 6
OUTSIDE = {4: "198.51.100.9", 6: "fd00:77::9"}
HOST = {4: "198.51.100.1", 6: "fd00:77::1"}
PEERS = {4: [f"198.51.100.{n}" for n in (9, 10, 70, 130)] + ["10.77.0.99"],
         6: [f"fd00:77::{n}" for n in ("9", "a", "1:9")]}
VMS = ("vm100", "vm101")
VNET = "inner"  # with the subnets 10.20.0.0/24 and fd20::/64, whose gateways end in 1
VNET_PORTS = {"left": 20, "right": 200}  # the last part of their addresses
RARP = b"\x80\x35"
FIRST_ID, LAST_ID = 10000, 30000
ALLOWED_PORT, FORBIDDEN_PORT = 7, 9

Packet = collections.namedtuple("Packet", "source dest protocol sport dport flags", defaults=[SYN])


def run(command, text=None):
    return subprocess.run(command, shell=True, input=text, text=True, check=True, stdout=subprocess.PIPE).stdout


def vmid_of(place):
    return int(place.removeprefix("vm"))


def mac_of(place):
    if place == "outside":
        return OUTSIDE_MAC
    if place in VNET_PORTS:
        return bytes([2, 0, 0, 0, 9, VNET_PORTS[place]])
    if place in ("host", VNET):
        with open(f"/sys/class/net/{'vmbr0' if place == 'host' else VNET}/address") as file:
            return bytes.fromhex(file.read().replace(":", ""))
    return bytes.fromhex(f"020000000{vmid_of(place)}")


def next_hop(sender, receiver):
    if (sender in VNET_PORTS) == (receiver in VNET_PORTS):
        return receiver
    return VNET if sender in VNET_PORTS else "host"


def address_of(place, family):
    if place in VNET_PORTS:
        return f"10.20.0.{VNET_PORTS[place]}" if family == 4 else f"fd20::{VNET_PORTS[place]}"
    if place.startswith("vm"):
        return f"198.51.100.{vmid_of(place) + 100}" if family == 4 else f"fd00:77::{vmid_of(place)}"
    return (OUTSIDE if place == "outside" else HOST)[family]


# --- frames -------------------------------------------------------------------------------------

def checksum(data):
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xffff) + (total >> 16)
    return struct.pack("!H", total ^ 0xffff or 0xffff)


def ip_packet(packet, seq=1, ack=0):
    source, dest = ipaddress.ip_address(packet.source), ipaddress.ip_address(packet.dest)
    protocol = ICMPV6 if packet.protocol == ICMP and source.version == 6 else packet.protocol
    if protocol == TCP:
        body, at = struct.pack("!HHIIBBHHH", packet.sport, packet.dport, seq, ack, 0x50, packet.flags, 9999, 0, 0), 16
    elif protocol == UDP:
        body, at = struct.pack("!HHHH", packet.sport, packet.dport, 8, 0), 6
    else:
        body, at = struct.pack("!BBHHH", 8 if protocol == ICMP else 128, 0, 0, packet.sport, 1), 2
    addresses = source.packed + dest.packed
    pseudo = b"" if protocol == ICMP else addresses + struct.pack("!HH", protocol, len(body))
    body = body[:at] + checksum(pseudo + body) + body[at + 2:]
    if source.version == 6:
        return struct.pack("!IHBB", 6 << 28, len(body), protocol, 64) + addresses + body
    head = struct.pack("!BBHIBB", 0x45, 0, 20 + len(body), 0x4000, 64, protocol)
    return head + checksum(head + addresses) + addresses + body


def frame(source_mac, dest_mac, data, tags=()):
    tagged = b"".join(struct.pack("!HH", kind, 5) for kind in tags)
    return dest_mac + source_mac + tagged + (b"\x08\x00" if data[0] >> 4 == 4 else b"\x86\xdd") + data


def transport_of(data):
    """(protocol, source port or identifier, destination port, TCP flags) of an Ethernet frame, or None."""
    while data[12:14] in (b"\x81\x00", b"\x88\xa8"):
        data = data[4:]
    if data[12:14] not in (b"\x08\x00", b"\x86\xdd"):
        return None
    protocol, body = (data[23], data[34:]) if data[12] == 8 else (data[20], data[54:])
    if protocol in (TCP, UDP):
        return protocol, *struct.unpack("!HH", body[:4]), body[13] if protocol == TCP else 0
    if (protocol, body[0]) in ((ICMP, 8), (ICMPV6, 128)):
        return ICMP, struct.unpack("!H", body[4:6])[0], 0, 0
    return None


def sniffer():
    """A socket for the short frames on all interfaces; long ones are those of migrations."""
    listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_ETHER_TYPES))
    # load the length; if above 100 return 0, else return 100
    steps = ((0x80, 0, 0, 0), (0x25, 0, 1, 100), (6, 0, 0, 0), (6, 0, 0, 100))
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    listener.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(steps), ctypes.addressof(program)))
    listener.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 32 << 20)
    return listener


def add_port(place, bridge):
    return [f"link add {place} type veth peer name {place}-end", f"link set {place} address fe:{mac_of(place)[1:].hex(':')}",
            f"link set {place}-end addrgenmode none arp off up", f"link set {place} addrgenmode none master {bridge} up"]


def add_neighbour(address, place, bridge):
    return f"neigh replace {address} lladdr {mac_of(place).hex(':')} dev {bridge}"


def prepare_host():
    if not os.path.exists("/sys/class/net/outside"):
        lines = [*add_port("outside", "vmbr0"), f"address add {HOST[4]}/24 dev vmbr0",
                 f"address add {HOST[6]}/64 dev vmbr0 nodad"]
        for family in (4, 6):
            lines += [add_neighbour(peer, "outside", "vmbr0") for peer in PEERS[family]]
            lines += [add_neighbour(address_of(vm, family), vm, "vmbr0") for vm in VMS]
        run("ip -batch -", "\n".join(lines) + "\n")
        run(f"bridge fdb replace {OUTSIDE_MAC.hex(':')} dev outside master static sticky")  # every host has an outside
    for place in VNET_PORTS if has_vnet() and not os.path.exists("/sys/class/net/left") else ():
        lines = add_port(place, VNET) + [add_neighbour(address_of(place, family), place, VNET) for family in (4, 6)]
        run("ip -batch -", "\n".join(lines) + "\n")
        run(f"bridge fdb replace {mac_of(place).hex(':')} dev {place} master static")


def has_vnet():
    return os.path.exists(f"/sys/class/net/{VNET}")


class Wire:
    """Sends from the VMs, the host and the outside, and records what arrives at each."""

    def __init__(self):
        prepare_host()
        os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])  # frames from one CPU stay in order
        self.arrived = set()  # (place, protocol, source port, destination port)
        self.resets = set()  # destination ports
        self.other = set()  # (place, Ethernet frame) of what is not IP
        self.senders = {}
        self.sniffer = sniffer()
        # A raw socket gets what has passed the input hook.
        self.local = {socket.socket(family, socket.SOCK_RAW, protocol): (family, protocol)
                      for family, icmp in ((socket.AF_INET, ICMP), (socket.AF_INET6, ICMPV6))
                      for protocol in (TCP, UDP, icmp)}
        for listener in self.local:
            listener.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 8 << 20)

    def send_frame(self, place, data):
        if place not in self.senders and place not in VMS:
            self.senders[place] = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
            self.senders[place].bind((f"{place}-end", 0))
        elif place not in self.senders:
            self.senders[place] = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            self.senders[place].bind(("127.0.0.1", 8000 + vmid_of(place)))
            self.senders[place].connect(("127.0.0.1", 7000 + vmid_of(place)))
        self.senders[place].sendall(data if place not in VMS else struct.pack("!I", len(data)) + data)

    def send(self, sender, receiver, packet, **numbers):
        data = ip_packet(packet, **numbers)
        if sender != "host":
            self.send_frame(sender, frame(mac_of(sender), mac_of(next_hop(sender, receiver)), data))
            return
        family = socket.AF_INET6 if ":" in packet.dest else socket.AF_INET
        # PermissionError: the output hook has dropped it.
        with socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW) as raw, contextlib.suppress(PermissionError):
            raw.sendto(data, (packet.dest, 0))

    def note_frame(self, data, interface, direction):
        place = (interface if interface in ("outside", *VNET_PORTS)
                 else f"vm{interface[3:6]}" if interface.startswith("tap") else None)
        found = transport_of(data)
        if data[12:14] == RARP and interface in ("vmbr0", VNET):
            self.other.add(("host", data))
        elif found is not None and found[3] & RST:
            self.resets.add(found[2])
        elif place is not None and direction == socket.PACKET_OUTGOING:
            if found is None:
                self.other.add((place, data))
            else:
                self.arrived.add((place, *found[:3]))

    def note_local(self, data, family, protocol):
        body = data[20:] if family == socket.AF_INET else data
        if protocol in (TCP, UDP):
            self.arrived.add(("host", protocol, *struct.unpack("!HH", body[:4])))
        elif body[0] in (8, 128):
            self.arrived.add(("host", ICMP, struct.unpack("!H", body[4:6])[0], 0))

    def wait(self, seconds, done=lambda: False):
        deadline = time.monotonic() + seconds
        while True:
            ready = select.select([self.sniffer, *self.local], [], [], 0)[0]
            if not ready and (done() or time.monotonic() > deadline):
                return done()
            for listener in ready or select.select([self.sniffer, *self.local], [], [], 0.02)[0]:
                data, origin = listener.recvfrom(200)
                if listener is self.sniffer:
                    self.note_frame(data, origin[0], origin[2])
                else:
                    self.note_local(data, *self.local[listener])

    def flush(self, sender, receiver):
        """Waits until all that was sent has arrived or was dropped: no rule stops RARP, which follows the same path."""
        hop = next_hop(sender, receiver)
        marker = mac_of(hop) + mac_of(sender) + RARP + os.urandom(28)
        self.send_frame(sender, marker)
        if not self.wait(30, lambda: ("host" if hop == VNET else hop, marker) in self.other):
            sys.exit(f"no frame gets from {sender} to {hop}")

    def has(self, receiver, packet):
        return (receiver, packet.protocol, packet.sport, packet.dport) in self.arrived


def fresh_ids(count):
    """Source ports that no earlier packet on this host has had, so that no conntrack entry applies."""
    with open("/run/packet-ids", "a+") as file:
        first = file.tell()
        file.write("." * count)
    return [FIRST_ID + (first + n) % (LAST_ID - FIRST_ID) for n in range(count)]


def between(sender, receiver, family, protocol, sport, dport):
    return Packet(address_of(sender, family), address_of(receiver, family), protocol, sport,
                  0 if protocol == ICMP else dport)


# --- commands -----------------------------------------------------------------------------------

def probe(sender, receiver, protocol, *ports):
    """Prints the destination ports that a first packet reaches."""
    wire = Wire()
    packets = [between(sender, receiver, 4, PROTOCOLS[protocol], sport, int(port))
               for sport, port in zip(fresh_ids(len(ports)), ports, strict=True)]
    for packet in packets:
        wire.send(sender, receiver, packet)
    wire.flush(sender, receiver)
    print(*[port for port, packet in zip(ports, packets, strict=True) if wire.has(receiver, packet)])


def serve(vm, address):
    """Responds as the VM's system would, to ARP for address and to every SYN, whose port it appends to /run/responses."""
    listener, own, packed = sniffer(), mac_of(vm), socket.inet_aton(address)
    qemu = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    qemu.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    qemu.bind(("127.0.0.1", 8000 + vmid_of(vm)))
    while not os.path.exists("/run/serve.stop"):
        data, origin = listener.recvfrom(200)
        if origin[0] != f"tap{vmid_of(vm)}i0" or origin[2] != socket.PACKET_OUTGOING or os.path.exists("/run/hang"):
            continue
        found = transport_of(data)
        if data[12:14] == b"\x08\x06" and data[21] == 1 and data[38:42] == packed:
            reply = data[6:12] + own + data[12:21] + b"\x02" + own + packed + data[22:32]
        elif found is not None and found[3] == SYN and data[30:34] == packed:
            packet = Packet(address, socket.inet_ntoa(data[26:30]), TCP, found[2], found[1], SYN | ACK)
            reply = frame(own, data[6:12], ip_packet(packet, ack=(int.from_bytes(data[38:42], "big") + 1) % 2**32))
            with open("/run/responses", "a") as file:
                print(found[2], file=file)
        else:
            continue
        qemu.sendto(struct.pack("!I", len(reply)) + reply, ("127.0.0.1", 7000 + vmid_of(vm)))


def reset(sender, *receivers):
    """Prints the receivers whose SYN is answered with a reset."""
    wire = Wire()
    ids = dict(zip(receivers, fresh_ids(len(receivers)), strict=True))
    for receiver, sport in ids.items():
        wire.send(sender, receiver, between(sender, receiver, 4, TCP, sport, 23))
    wire.wait(10, lambda: ids[receivers[-1]] in wire.resets)
    print(*[receiver for receiver, sport in ids.items() if sport in wire.resets])


def spoof(vm):
    """Prints which of the VM's frames get out. It may use only its own addresses, and no port 9."""
    wire = Wire()
    own = mac_of(vm)

    def udp(port, sport, source=None, source_mac=own, tags=()):
        packet = between(vm, "outside", 4, UDP, sport, port)
        packet = packet._replace(source=source or packet.source)
        return frame(source_mac, OUTSIDE_MAC, ip_packet(packet), tags), lambda: wire.has("outside", packet)

    def arp(source, tag=b""):
        body = bytes.fromhex("0001080006040001") + own + socket.inet_aton(source) + bytes(9) + bytes([len(tag)])
        return BROADCAST + own + tag + b"\x08\x06" + body, lambda: any(body in data for _, data in wire.other)

    ids = iter(fresh_ids(7))
    cases = {
        "foreign-mac": udp(7, next(ids), source_mac=mac_of("vm199")),
        "foreign-ip": udp(7, next(ids), source="198.51.100.77"),
        "foreign-arp": arp("198.51.100.77"),
        "foreign-arp-tagged": arp("198.51.100.77", b"\x81\x00\x00\x05"),
        "arp-probe": arp("0.0.0.0"),
        "arp": arp(address_of(vm, 4)),
        "forbidden-tagged": udp(9, next(ids), tags=[0x8100]),
        "forbidden-802.1ad": udp(9, next(ids), tags=[0x88a8]),
        "two-tags": udp(7, next(ids), tags=[0x8100, 0x8100]),
        "tagged": udp(7, next(ids), tags=[0x8100]),
        "plain": udp(7, next(ids)),
    }
    for data, _ in cases.values():
        wire.send_frame(vm, data)
    wire.wait(30, cases["plain"][1])
    print(*[name for name, (_, passed) in cases.items() if passed()])


def connections_of(vm, count):
    """Two in ten are UDP, and half are IPv6."""
    return [between(vm, "outside", 4 if n % 2 else 6, UDP if n % 10 < 2 else TCP, LAST_ID + n, 443)
            for n in range(int(count))]


def reply_to(packet, flags):
    return Packet(packet.dest, packet.source, packet.protocol, packet.dport, packet.sport, flags)


def exchange(wire, sender, receiver, packets, seconds, **numbers):
    """Returns how many of the packets arrive."""
    wire.arrived.clear()
    for at in range(0, len(packets), 100):
        chunk = packets[at:at + 100]
        for packet in chunk:
            wire.send(sender, receiver, packet, **numbers)
        wire.wait(seconds, lambda chunk=chunk: all(wire.has(receiver, packet) for packet in chunk))
    return sum(wire.has(receiver, packet) for packet in packets)


def connect(vm, count):
    """The VM opens connections to the outside. Prints how many handshakes complete."""
    wire = Wire()
    packets = connections_of(vm, count)
    exchange(wire, vm, "outside", packets, 10, seq=1)
    exchange(wire, "outside", vm, [reply_to(packet, SYN | ACK) for packet in packets], 10, seq=1, ack=2)
    print(exchange(wire, vm, "outside", [packet._replace(flags=ACK) for packet in packets], 10, seq=2, ack=2))


def poke(vm, count):
    """The far ends of those connections send first. Prints how many reach the VM."""
    packets = [reply_to(packet, ACK) for packet in connections_of(vm, count)]
    print(exchange(Wire(), "outside", vm, packets, 10, seq=2, ack=2))


def converse(vm, sent):
    """The VM is on the vnet, and has a bridged and a routed TCP connection. They are opened if it has sent 0 bytes.
    Prints the peers that its next packet reaches."""
    wire = Wire()
    address, reached = "10.20.0.100", []
    run(add_neighbour(address, vm, VNET).replace("neigh", "ip neigh", 1))
    for peer, hop, peer_hop in (("left", "left", vm), ("outside", VNET, "host")):
        packet = Packet(address, address_of(peer, 4), TCP, LAST_ID, 443)
        handshake = [(vm, hop, peer, packet, 1, 0), (peer, peer_hop, vm, reply_to(packet, SYN | ACK), 1, 2)]
        last = (vm, hop, peer, packet._replace(flags=ACK), 2 + int(sent), 2)
        for sender, via, receiver, each, seq, ack in [*handshake, last] if sent == "0" else [last]:
            wire.arrived.clear()
            wire.send_frame(sender, frame(mac_of(sender), mac_of(via), ip_packet(each, seq=seq, ack=ack)))
            wire.wait(2, lambda receiver=receiver, each=each: wire.has(receiver, each))
        reached += [peer] if wire.has(peer, packet) else []
    print(*reached)


def download(vm, received):
    """The VM only receives, on a TCP connection that it opens if it has received 0 bytes.
    Exits with an error if the next packet does not reach it."""
    wire = Wire()
    packet = between(vm, "outside", 4, TCP, LAST_ID, 443)
    handshake = [(vm, "outside", packet, 1, 0), ("outside", vm, reply_to(packet, SYN | ACK), 1, 2),
                 (vm, "outside", packet._replace(flags=ACK), 2, 2)]
    last = ("outside", vm, reply_to(packet, ACK), 2 + int(received), 2)
    for sender, receiver, each, seq, ack in [*handshake, last] if received == "0" else [last]:
        wire.arrived.clear()
        wire.send_frame(sender, frame(mac_of(sender), mac_of(receiver), ip_packet(each, seq=seq, ack=ack)))
        wire.wait(2, lambda receiver=receiver, each=each: wire.has(receiver, each))
    sys.exit(0 if wire.has(vm, last[2]) else 1)


def stream(vm):
    """Floods the network with an allowed and a forbidden packet for the VM, until /run/stream.stop appears."""
    sender = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    sender.bind(("vmbr0", 0))
    frames = [frame(mac_of("host"), BROADCAST, ip_packet(between("outside", vm, 4, UDP, 999, port)))
              for port in (ALLOWED_PORT, FORBIDDEN_PORT)]
    while not os.path.exists("/run/stream.stop"):
        for count in range(20):
            sender.send(frames[count > 0])
            time.sleep(0.002)
    os.unlink("/run/stream.stop")


def watch(path):
    """Appends "HOST TAP PORT" to a file for each packet of the stream that reaches a VM."""
    listener = sniffer()
    # Only what is sent, from port 999: Python is too slow to see each frame on each interface.
    steps = ((0x20, 0, 0, 0xfffff004), (0x15, 0, 3, socket.PACKET_OUTGOING), (0x28, 0, 0, 34), (0x15, 0, 1, 999),
             (6, 0, 0, 100), (6, 0, 0, 0))
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    listener.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", len(steps), ctypes.addressof(program)))
    with open(path, "a", buffering=1) as file:
        print(socket.gethostname(), "watches", file=file)
        while True:
            data, origin = listener.recvfrom(100)
            found = transport_of(data)
            if origin[0].startswith("tap") and found is not None and found[:2] == (UDP, 999):
                print(socket.gethostname(), origin[0], found[2], file=file)


# --- simulate against the kernel ----------------------------------------------------------------

PORTS = [22, 25, 53, 67, 68, 80, 135, 443, 445, 1900, 3306, 5900, 6665, 8080]
MACROS = ["SSH", "Web", "DNS", "Ping", "SMB", "MySQL", "Mail", "Trcrt", "VNC", "DHCPfwd", "IPsecnat", "ssh"]
MORE_ADDRESSES = {4: [], 6: []}  # for sdn-packets.py


def some_addresses(family):
    return PEERS[family] + [address_of(place, family) for place in ("host", *VMS, *VNET_PORTS)] + MORE_ADDRESSES[family]


def random_address(dice, family, names):
    pool = some_addresses(family)
    first, last = sorted(dice.sample(pool, 2), key=ipaddress.ip_address)
    network = ipaddress.ip_network(f"{first}/{dice.choice((25, 26, 30) if family == 4 else (64, 112, 124))}", False)
    aliases = [f"one{family}", f"dc/ONE{family}", "local_network" if family == 4 else "::/0"]
    return dice.choice([first, str(network), f"{first}-{last}", f"{first},{last}", ",".join(dice.sample(pool, 6)),
                        dice.choice(aliases), *dice.sample(names, 3)])


def random_service(dice, family):
    kind = dice.random()
    if kind < 0.08 and family == 4:
        return "-p icmp " + dice.choice(["-icmp-type echo-request", "-icmp-type 8/0", "-dport 8",
                                         "-icmp-type echo-reply", ""])
    if kind < 0.08:
        return dice.choice(["-p ipv6-icmp", "-p icmpv6 -icmp-type echo-request", "-p 58 --icmp-type 128/1"])
    if kind < 0.16:
        return dice.choice(["", "-p 6", "-proto udp", "-p sctp -dport 80", "-p gre"])
    ports = [dice.choice([str(port), str(port), f"{port}:{port + 400}", dice.choice(["ssh", "domain", "https"])])
             for port in dice.sample(PORTS, dice.choice((1, 2, 3, 7)))]
    first = dice.randrange(FIRST_ID, FIRST_ID + 1000)
    sport = f" -sport {dice.choice([f'{first}:{first + 600}', f'53,{FIRST_ID}:{first}'])}" if dice.random() < 0.2 else ""
    return f"-p {dice.choice(['tcp', 'udp'])} -dport {','.join(ports)}{sport}"


def random_rule(dice, directions, sets, interfaces):
    direction = dice.choice(directions)
    action = dice.choice(["ACCEPT", "ACCEPT", "DROP", "DROP" if direction == "FORWARD" else "REJECT"])
    family = dice.choice((4, 4, 6))
    options = [f"-i {dice.choice(interfaces)}"] if interfaces and dice.random() < 0.15 else []
    options += [f"-{side} {random_address(dice, family, sets)}" for side in ("source", "dest") if dice.random() < 0.45]
    if dice.random() < 0.2:
        action = f"{dice.choice(MACROS)}({action})"
    else:
        options.append(random_service(dice, family))
    if dice.random() < 0.1:
        options.append("-log info")
    return " ".join([("|" if dice.random() < 0.05 else "") + direction, action, *options])


def random_set(dice, name, filler=0):
    entries = {dice.choice(["198.51.100.0/24", "198.51.100.0/25", "198.51.100.128/25"]), "fd00:77::/112",
               dice.choice(["one4", "!dc/one6"])}
    entries |= {dice.choice(["", "!"]) + peer for peer in dice.sample(some_addresses(4) + some_addresses(6), 6)}
    entries |= {f"10.{n // 250 + 100}.{n % 250}.0/{dice.choice((25, 28, 32)) if n < 300 else 32}" for n in range(filler)}
    return [f"[IPSET {name}]", *sorted(entries)]


def random_files(dice, vnets, fillers=(300, 300, 9000)):
    def rules(count, directions, sets, interfaces=(), groups=("first", "second")):
        def group():
            return (f"GROUP {dice.choice(groups)}"
                    + (f" -i {dice.choice(interfaces)}" if interfaces and dice.random() < 0.3 else ""))
        return [group() if groups and dice.random() < 0.15 else random_rule(dice, directions, sets, interfaces)
                for _ in range(count)]

    def switches(*names):
        return [f"{name}: {dice.randint(0, 1)}" for name in names]

    def enable():
        return f"enable: {int(dice.random() < 0.9)}"

    def policies():
        return [f"policy_in: {dice.choice(['ACCEPT', 'DROP', 'REJECT'])}",
                f"policy_out: {dice.choice(['ACCEPT', 'ACCEPT', 'ACCEPT', 'DROP', 'REJECT'])}"]

    def forward_policy():
        return f"policy_forward: {dice.choice(['ACCEPT', 'ACCEPT', 'DROP'])}"

    sets = ["+small", "+dc/large", "+management"]
    sets += [f"+sdn/{vnet}-{part}" for vnet in vnets for part in ("all", "no-gateway", "dhcp")]
    every, devices = ["IN", "OUT", "FORWARD"], ["vmbr0", "vmbr0", *(vnets or [VNET]), "eth1"]
    files = {"firewall/cluster.fw": [
        "[OPTIONS]", "enable: 1", *policies(), forward_policy(),
        "[ALIASES]", f"one4 {dice.choice(PEERS[4])}", f"one6 {dice.choice(PEERS[6])}",
        *random_set(dice, "small"), *random_set(dice, "large", dice.choice(fillers)),
        "[IPSET blacklist]", dice.choice(PEERS[4][1:]), "[IPSET management]", dice.choice(PEERS[4]), dice.choice(PEERS[6]),
        "[RULES]", *rules(12, every, sets, devices),
        "[group first]", *rules(7, every, sets, groups=()), "[group second]", *rules(7, every, sets, groups=())]}
    files[f"nodes/{socket.gethostname()}/host.fw"] = [
        "[OPTIONS]", enable(), *switches("nosmurfs", "tcpflags", "ndp"), "[RULES]", *rules(8, every, sets, devices)]
    for vm in VMS:
        own = dice.choice(["one4", "own4"])  # may hide the cluster's alias
        allowed = ["[IPSET ipfilter-net0]", address_of(vm, dice.choice((4, 4, 6)))] if dice.random() < 0.25 else []
        files[f"firewall/{vmid_of(vm)}.fw"] = [
            "[OPTIONS]", enable(), *policies(), *switches("dhcp", "ndp", "radv", "macfilter"),
            "[ALIASES]", f"{own} {dice.choice(PEERS[4])}", *random_set(dice, "own"), f"guest/{own}", *allowed,
            "[RULES]", *rules(14, ["IN", "OUT"], [*sets, "+own", "+guest/own"], ["net0", "net0", "net1"])]
    for vnet in vnets:
        os.makedirs("/etc/pve/sdn/firewall", exist_ok=True)
        files[f"sdn/firewall/{vnet}.fw"] = ["[OPTIONS]", enable(), forward_policy(), "[RULES]", *rules(8, ["FORWARD"], sets)]
    return {path: "\n".join(lines) + "\n" for path, lines in files.items()}


def netd(op):
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as link:
        link.connect("/run/quorate/netd.sock")
        for request in ({"op": "hello", "program": "test", "version": 1}, {"id": 1, "op": op}):
            link.send(json.dumps(request).encode())
            response = json.loads(link.recv(65536))
        return response["ok"]


def current():
    """Fails unless the daemon has applied all that this node has seen, without an error."""
    status = netd("firewall.status")
    if status["status"] != "current":
        sys.exit(f"the rules are not in force: {status}")


def line_counts(files):
    """Without GROUP lines, which count the packets that enter the group."""
    rules = {f"{path}:{number}" for path, text in files.items()
             for number, line in enumerate(text.splitlines(), 1) if not line.startswith("GROUP")}
    return collections.Counter({origin: count[0] for origin, count in netd("firewall.counters")["counters"].items()
                                if origin in rules})


def simulate(sender, receiver, packet):
    """Returns the verdict, and the lines of files that decide a step."""
    protocol = next(name for name, number in PROTOCOLS.items() if number == packet.protocol)
    ports = "" if packet.protocol == ICMP else f"--sport {packet.sport} --dport {packet.dport}"
    sender, receiver = (f"{VNET}/{place}" if place in VNET_PORTS else place for place in (sender, receiver))
    lines = subprocess.run(f"pve-firewall simulate --from {sender} --to {receiver} --protocol {protocol} {ports} "
                           f"--source {packet.source} --dest {packet.dest}".split(),
                           text=True, check=True, stdout=subprocess.PIPE).stdout.splitlines()
    reasons = [line.split()[4] for line in lines if line.startswith("STEP:")]
    return lines[-1].removeprefix("ACTION: "), [reason for reason in reasons if ".fw:" in reason]


def random_trial(dice, sport):
    pairs = [("outside", "vm100"), ("outside", "vm101"), ("vm100", "outside"), ("vm100", "vm101"), ("vm101", "vm100"),
             ("outside", "host"), ("vm101", "host"), ("host", "vm100"), ("host", "outside")]
    if has_vnet():
        pairs += [("left", "right"), ("outside", "left"), ("right", "outside"), ("left", "host"), ("host", "right"),
                  ("vm100", "right"), ("left", "vm101")]
    sender, receiver = dice.choice(pairs)
    family = dice.choice((4, 4, 6))
    packet = between(sender, receiver, family, dice.choice((TCP, TCP, UDP, UDP, ICMP)), sport, dice.choice(PORTS))
    peer = dice.choice(PEERS[family])
    if "outside" in (sender, receiver):
        packet = packet._replace(**{"source" if sender == "outside" else "dest": peer})
    return sender, receiver, packet


@contextlib.contextmanager
def without_multicast():
    """The rules would count what the kernels of the lab send on their own."""
    chains = "".join(f"chain {hook} {{ type filter hook {hook} priority -400; "
                     "ip daddr 224.0.0.0/3 drop; ip6 daddr ff00::/8 drop; }\n"
                     for hook in ("prerouting", "output"))
    run("nft -f -", f"table inet quiet {{\n{chains}}}\n")
    try:
        yield
    finally:
        run("nft delete table inet quiet")


@without_multicast()
def compare(seed, count):
    """Writes random rules for the host, VMs 100 and 101 and the vnet, and prints where simulate and the kernel disagree."""
    dice = random.Random(int(seed))
    wire = Wire()
    files = random_files(dice, [VNET] if has_vnet() else [])
    for path, text in files.items():
        with open(f"/etc/pve/{path}", "w") as file:
            file.write(text)
    current()
    for vm in VMS:  # or the bridge would flood the packets of one VM to the other, whose rules would count them
        run(f"bridge fdb replace {mac_of(vm).hex(':')} dev fwpr{vmid_of(vm)}p0 master static")
    trials = [random_trial(dice, sport) for sport in fresh_ids(int(count))]
    outcomes = [simulate(*trial) for trial in trials]
    expected = line_counts(files) + collections.Counter(line for _, lines in outcomes for line in lines)
    wire.wait(0)
    for trial in trials:
        wire.send(*trial)
        wire.wait(0)

    def wrong(trial, verdict):
        _, receiver, packet = trial
        reset = packet.protocol == TCP and packet.sport in wire.resets
        return (wire.has(receiver, packet) != (verdict == "ACCEPT")
                or (packet.protocol == TCP and verdict != "ACCEPT" and reset != (verdict == "REJECT")))

    def mismatches():
        return [(trial, outcome) for trial, outcome in zip(trials, outcomes, strict=True) if wrong(trial, outcome[0])]

    for sender, receiver in {trial[:2] for trial in trials if trial[0] != "host"}:
        wire.flush(sender, receiver)
    wire.wait(10, lambda: not mismatches())
    for trial, outcome in mismatches():
        print("the kernel disagrees with", outcome, "for", *trial)
    counted = line_counts(files)
    for line in sorted((counted - expected) + (expected - counted)):
        print(f"{line} has counted {counted[line]} packets instead of {expected[line]}")
    verdicts = collections.Counter(verdict for verdict, _ in outcomes)
    print(f"{len(trials)} packets:", ", ".join(f"{verdicts[name]} {name}" for name in ("ACCEPT", "DROP", "REJECT")))


if __name__ == "__main__":
    commands = (probe, serve, reset, spoof, connect, poke, converse, download, stream, watch, current, compare)
    {command.__name__: command for command in commands}[sys.argv[1]](*sys.argv[2:])

#!/usr/bin/env python3
"""Packets on vnets, inside a lab host. It needs firewall-packets.py in the same directory."""
import collections
import importlib
import ipaddress
import os
import random
import socket
import struct
import sys

base = importlib.import_module("firewall-packets")

ROUTED = ["v0", "v1", "v2", "v3"]  # in simple zones, with gateways
VNETS = [*ROUTED, "wide"]  # the last one is in a vxlan zone
NODES = ["10.77.0.1", "10.77.0.2"]
Place = collections.namedtuple("Place", "name bridge mac addresses end")  # end: for pve-firewall simulate


def address_in(vnet, family, last):
    number = 30 + VNETS.index(vnet)
    return f"10.{number}.0.{last}" if family == 4 else f"fd{number}::{last}"


def mac_of_bridge(bridge):
    with open(f"/sys/class/net/{bridge}/address") as file:
        return bytes.fromhex(file.read().replace(":", ""))


def apply_networks(dice):
    """Returns the (vnet, IP version) of the subnets with SNAT."""
    zone_of = {vnet: dice.choice(["za", "zb", "zc"]) for vnet in ROUTED}
    snat = {(vnet, family) for vnet in ROUTED for family in (4, 6) if dice.random() < 0.6}
    files = {
        "zones": [f"simple: {zone}" for zone in sorted(set(zone_of.values()))] + [f"vxlan: far\n\tpeers {','.join(NODES)}"],
        "vnets": [f"vnet: {vnet}\n\tzone {zone}" for vnet, zone in zone_of.items()] + ["vnet: wide\n\tzone far\n\ttag 7"],
        "subnets": [f"subnet: {zone}-{ipaddress.ip_address(address_in(vnet, family, 0))}-{length}\n\tvnet {vnet}\n"
                    f"\tgateway {address_in(vnet, family, 1)}\n\tsnat {int((vnet, family) in snat)}"
                    for vnet, zone in zone_of.items() for family, length in ((4, 24), (6, 64))],
    }
    os.makedirs("/etc/pve/sdn", exist_ok=True)
    with open("/etc/pve/firewall/cluster.fw") as file:
        rules = file.read()
    # Random rules may block the apply's test of the tunnel, which then waits.
    with open("/etc/pve/firewall/cluster.fw", "w") as file:
        file.write(rules.replace("enable: 1", "enable: 0"))
    for name, sections in files.items():
        with open(f"/etc/pve/sdn/{name}.cfg", "w") as file:
            file.write("\n\n".join(sections) + "\n")
    base.run("pvesh set /cluster/sdn")
    return snat


def add_places(dice):
    """Two ports on each vnet, VM 100 on one of them, and VM 101 and the outside on vmbr0."""
    def on_vnet(name, vnet, mac, last, end):
        return Place(name, vnet, mac, {family: [address_in(vnet, family, last)] for family in (4, 6)}, end)

    ports = [on_vnet(f"{vnet}p{last}", vnet, bytes([2, 0, 0, 0, 10 + VNETS.index(vnet), last]), last, f"{vnet}/port{last}")
             for vnet in VNETS for last in (20, 200)]
    vm = on_vnet("vm100", dice.choice(VNETS), base.mac_of("vm100"), 100, "vm100")
    base.run(f"qm set 100 --net0 e1000={vm.mac.hex(':')},bridge={vm.bridge},firewall=1")
    lines = []
    for port in ports:
        if not os.path.exists(f"/sys/class/net/{port.name}"):
            lines += [f"link add {port.name} type veth peer name {port.name}-end",
                      f"link set {port.name}-end addrgenmode none arp off up",
                      f"link set {port.name} addrgenmode none master {port.bridge} up"]
    lines += [f"neigh replace {place.addresses[family][0]} lladdr {place.mac.hex(':')} dev {place.bridge}"
              for place in (*ports, vm) if place.bridge in ROUTED for family in (4, 6)]
    base.run("ip -batch -", "\n".join(lines) + "\n")
    own = {family: [base.address_of("vm101", family)] for family in (4, 6)}
    return [*ports, vm, Place("vm101", "vmbr0", base.mac_of("vm101"), own, "vm101"),
            Place("outside", "vmbr0", base.OUTSIDE_MAC, base.PEERS, "outside"),
            Place("host", None, None, {4: [base.HOST[4], NODES[0]], 6: [base.HOST[6]]}, "host")]


class Wire(base.Wire):
    def __init__(self, places):
        super().__init__()
        self.places = {place.name for place in places}
        self.sources = {}  # (place, protocol, source port) -> the source address on arrival

    def note_frame(self, data, interface, direction):
        place = f"vm{interface[3:6]}" if interface.startswith("tap") else interface
        found = base.transport_of(data)
        if place not in self.places or direction != socket.PACKET_OUTGOING:
            return
        if found is None:
            self.other.add((place, data))
        else:
            self.arrived.add((place, *found[:3]))
            self.sources[place, *found[:2]] = str(ipaddress.ip_address(data[26:30] if data[12] == 8 else data[22:38]))

    def send_between(self, sender, receiver, packet):
        if sender.name == "host":
            self.send("host", receiver.name, packet)
        else:
            hop = receiver.mac if receiver.bridge == sender.bridge else mac_of_bridge(sender.bridge)
            self.send_frame(sender.name, base.frame(sender.mac, hop, base.ip_packet(packet)))

    def drain(self, sender, neighbour):
        """Waits until QEMU has passed on all frames of a VM."""
        marker = neighbour.mac + sender.mac + base.RARP + os.urandom(28)
        self.send_frame(sender.name, marker)
        if not self.wait(30, lambda: (neighbour.name, marker) in self.other):
            sys.exit(f"no frame gets from {sender.name} to {neighbour.name}")


def random_trial(dice, places, sport):
    weights = [1 if place.name.startswith(tuple(VNETS)) else 3 for place in places]
    while True:
        sender, receiver = dice.choices(places, weights, k=2)
        if sender != receiver and (sender.bridge == receiver.bridge or "wide" not in (sender.bridge, receiver.bridge)):
            break
    family, protocol = dice.choice((4, 4, 6)), dice.choice((base.TCP, base.TCP, base.UDP, base.UDP, base.ICMP))
    source, dest = dice.choice(sender.addresses[family]), dice.choice(receiver.addresses[family])
    port = dice.choice(base.PORTS)
    if (sender.name, dest) == ("outside", NODES[0]) and dice.random() < 0.5:  # as from the other node
        source, port = NODES[1], dice.choice((port, 60001))
    return sender, receiver, base.Packet(source, dest, protocol, sport, 0 if protocol == base.ICMP else port)


def compare(seed, count):
    """Draws zones, SNAT and rules, and prints where simulate and the kernel disagree."""
    dice = random.Random(int(seed))
    snat = apply_networks(dice)
    places = add_places(dice)
    base.prepare_host()
    for family in (4, 6):
        base.MORE_ADDRESSES[family] += [place.addresses[family][0] for place in places if place.bridge in VNETS]
    # Each simulation reads all files, so the sets stay small. firewall-host.sh has large ones.
    for path, text in base.random_files(dice, VNETS, (0, 0, 300)).items():
        with open(f"/etc/pve/{path}", "w") as file:
            file.write(text)
    base.current()
    trials = [random_trial(dice, places, sport) for sport in base.fresh_ids(int(count))]
    outcomes = [base.simulate(sender.end, receiver.end, packet) for sender, receiver, packet in trials]
    wire = Wire(places)
    for trial in trials:
        wire.send_between(*trial)
        wire.wait(0)
    for vm in (place for place in places if place.name in base.VMS):
        wire.drain(vm, next(place for place in places if place.bridge == vm.bridge and place.name not in base.VMS))

    def is_translated(sender, receiver, packet):
        return (sender.bridge, ipaddress.ip_address(packet.source).version) in snat and receiver.bridge == "vmbr0"

    def is_wrong(trial, verdict):
        _, receiver, packet = trial
        source = wire.sources.get((receiver.name, packet.protocol, packet.sport))
        return (wire.has(receiver.name, packet) != (verdict == "ACCEPT")
                or (source is not None and (source != packet.source) != is_translated(*trial)))

    def mismatches():
        return [(trial, outcome) for trial, outcome in zip(trials, outcomes, strict=True) if is_wrong(trial, outcome[0])]

    wire.wait(10, lambda: not mismatches())
    for (sender, receiver, packet), outcome in mismatches():
        print("the kernel disagrees with", outcome, "for", sender.name, sender.bridge, receiver.name, receiver.bridge,
              packet, wire.sources.get((receiver.name, packet.protocol, packet.sport)))
    passed = [trial for trial, outcome in zip(trials, outcomes, strict=True) if outcome[0] == "ACCEPT"]
    print(f"{len(trials)} packets: {len(passed)} pass, {sum(is_translated(*trial) for trial in passed)} of them with SNAT")


# --- DHCPv6 -------------------------------------------------------------------------------------

SOLICIT, REQUEST, RENEW = 1, 3, 5
CLIENT_ID, SERVER_ID, IA_NA, IA_ADDRESS = 1, 2, 3, 5


def option(code, data):
    return struct.pack("!HH", code, len(data)) + data


def options_of(data):
    found = {}
    while data:
        code, length = struct.unpack("!HH", data[:4])
        found[code], data = data[4:4 + length], data[4 + length:]
    return found


def exchange(kind, server=b"", address=b""):
    """Returns the server's ID and the address that it grants, which may be empty."""
    lease = bytes(12) + (option(IA_ADDRESS, address + bytes(8)) if address else b"")
    message = bytes([kind]) + os.urandom(3) + option(CLIENT_ID, bytes.fromhex("00020000000074657374"))
    message += option(IA_NA, lease) + (option(SERVER_ID, server) if server else b"")
    with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as link:
        link.bind(("::", 546))
        link.settimeout(3)
        link.sendto(message, ("ff02::1:2", 547, 0, socket.if_nametoindex("eth0")))
        reply = options_of(link.recv(1500)[4:])
    return reply[SERVER_ID], options_of(reply.get(IA_NA, b"")[12:]).get(IA_ADDRESS, b"")[:16]


def lease6():
    """Prints the server's ID and the address."""
    server, address = exchange(REQUEST, *exchange(SOLICIT))
    print(server.hex(), ipaddress.ip_address(address))


def renew6(server, address):
    """Likewise. As in RFC 8415, 18.2.10.1, a server without the lease gets a Request for it."""
    lease = bytes.fromhex(server), ipaddress.ip_address(address).packed
    renewed = exchange(RENEW, *lease)[1] or exchange(REQUEST, *lease)[1]
    print(server, ipaddress.ip_address(renewed))


if __name__ == "__main__":
    {command.__name__: command for command in (compare, lease6, renew6)}[sys.argv[1]](*sys.argv[2:])

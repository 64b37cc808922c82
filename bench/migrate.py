#!/usr/bin/env python3
"""migrate.py BUILD ROUNDS: live migration beside libvirt's, with the same QEMU, guest and hosts.

Two equal guests run on node1: one moved by `qm migrate`, one by `virsh migrate --live --tls`, in turns, there
and back. A third node pings them every 5 ms: the longest silence is the downtime. Prints each move, then medians
and ratios. Further: how well a bandwidth limit is kept, and the downtime with a local disk.
Fails if the downtime is longer than libvirt's, the whole more than 1.1 times as long, the bandwidth more than 5 %
over its limit, or the downtime with a local disk over 300 ms. Without libvirt only ours is measured.
"""
import os
import shutil
import statistics
import subprocess
import sys
import time

from lab import Lab

HERE = os.path.dirname(os.path.abspath(__file__))
PEER = shutil.which("libvirtd") and shutil.which("virsh")
OURS, THEIRS, LOCAL = 100, 101, 102
# Not a whole number of MiB: without KVM, QEMU before 9.0 loses writes to such memory while it is sent.
MEMORY = 128 * 1024 * 1024 + 8192
LIMIT_KIB_S = 8000
lab = Lab(sys.argv[1], "migrate")
on, start, within = lab.on, lab.start, lab.within
rounds = int(sys.argv[2])

PING = r"""
import select, socket, struct, sys, time
# ICMP every 5 ms until stdin closes; prints the longest time without an answer in ms.
s = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
s.setblocking(False)
last, longest, number = time.monotonic(), 0, 0
while not select.select([sys.stdin], [], [], 0.005)[0]:
    number = number + 1 & 0xffff
    head = struct.pack("!BBHHH", 8, 0, 0, 77, number)
    total = sum(struct.unpack("!4H", head))
    total = (total >> 16) + (total & 0xffff)
    try:
        s.sendto(struct.pack("!BBHHH", 8, 0, ~total & 0xffff, 77, number), (sys.argv[1], 0))
        while True:
            packet, source = s.recvfrom(256)
            if source[0] == sys.argv[1] and packet[20] == 0:
                longest, last = max(longest, time.monotonic() - last), time.monotonic()
    except OSError:
        pass
print(round(max(longest, time.monotonic() - last) * 1000))
"""


def address(vmid):
    return f"10.77.0.{100 + vmid}"


def kernel_line(vmid):
    return f"console=ttyS0 quiet hb=/dev/vda ip={address(vmid)}/24"


def create(vmid, image, storage):
    on("node1", "qm", "create", str(vmid), "--memory", "128", "--cpu", "Nehalem", "--serial0", "socket",
       "--virtio0", f"{storage}:1,cache=none", "--net0", "virtio,bridge=vmbr0", "--args",
       f'-kernel {image}/vmlinuz -initrd {image}/initrd.img -append "{kernel_line(vmid)}" -m {MEMORY}B')


def domain(image, disk):
    """The guest OURS once more, in libvirt's words."""
    return f"""<domain type='qemu'>
  <name>theirs</name><memory unit='MiB'>128</memory><vcpu>1</vcpu>
  <cpu mode='custom'><model fallback='forbid'>Nehalem</model></cpu>
  <os><type arch='x86_64' machine='pc-i440fx-7.2'>hvm</type><kernel>{image}/vmlinuz</kernel>
    <initrd>{image}/initrd.img</initrd><cmdline>{kernel_line(THEIRS)}</cmdline></os>
  <devices><emulator>{HERE}/qemu-uneven</emulator>
    <disk type='file' device='disk'><driver name='qemu' type='raw' cache='none' io='io_uring'/>
      <source file='{disk}'/><target dev='vda' bus='virtio'/></disk>
    <interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/></interface>
    <serial type='pty'/><video><model type='vga'/></video><graphics type='vnc' autoport='yes'/>
    <input type='tablet' bus='usb'/><memballoon model='virtio'/></devices>
</domain>"""


def start_peer(image):
    """libvirt on both hosts, its guest running. Returns: the daemons."""
    daemons = [start(node, f"{HERE}/libvirtd", stderr=subprocess.DEVNULL) for node in ("node1", "node2")]
    for node in ("node1", "node2"):
        within(30, f"libvirt on {node}", lambda node=node: "Id" in on(node, "virsh", "-c", "qemu:///system", "list", check=False))
    disk = "/mnt/shared/theirs.raw"
    on("node1", "qemu-img", "create", "-q", "-f", "raw", disk, "1G")
    on("node1", "sh", "-c", 'echo "$0" > /run/theirs.xml && virsh -q -c qemu:///system create /run/theirs.xml',
       domain(image, disk))
    return daemons


def beats(vmid):
    return on("node3", "timeout", "2", "bash", "-c", f"exec 3<> /dev/tcp/{address(vmid)}/7000 && head -n 1 <&3", check=False)


def move(vmid, source, *command):
    """Returns: (seconds, downtime in ms) of one move."""
    eye = start("node3", "python3", "-c", PING, address(vmid), stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    time.sleep(0.5)
    begun = time.monotonic()
    on(source, *command)
    seconds = time.monotonic() - begun
    time.sleep(0.5)
    downtime = int(eye.communicate("\n")[0])
    within(20, f"guest {vmid} works after its move", lambda: beats(vmid))
    return seconds, downtime


def move_ours(vmid, source, target, *options):
    return move(vmid, source, "qm", "migrate", str(vmid), target, "--online", *options)


def move_theirs(source, target):
    return move(THEIRS, source, "virsh", "-q", "-c", "qemu:///system", "migrate", "--live", "--tls", "--unsafe", "theirs",
                f"qemu+tcp://{target}/system", f"tcp://{target}")


def sent(node):
    return int(on(node, "cat", "/sys/class/net/eth0/statistics/tx_bytes"))


def limited(vmid):
    """How many times the limit went over the wire in the middle of a slow move."""
    run = start("node1", "qm", "migrate", str(vmid), "node2", "--online", "--bwlimit", str(LIMIT_KIB_S),
                stdout=subprocess.PIPE)
    for line in run.stdout:
        if "migration active" in line:
            break
    begun, before = time.monotonic(), sent("node1")
    time.sleep(4)
    rate = (sent("node1") - before) / (time.monotonic() - begun)
    run.communicate()
    return rate / (LIMIT_KIB_S * 1024)


def report(name, moves):
    seconds, downtime = (statistics.median(column) for column in zip(*moves))
    print(f"{name}: {len(moves)} moves, median {seconds:.2f} s, downtime median {downtime:.0f} ms, "
          f"maximum {max(move[1] for move in moves)} ms", flush=True)
    return seconds, downtime


def measure(image):
    broken = []
    ours, theirs, local = [], [], []
    for _ in range(rounds):
        for source, target in (("node1", "node2"), ("node2", "node1")):
            ours.append(move_ours(OURS, source, target))
            if PEER:
                theirs.append(move_theirs(source, target))
            local.append(move_ours(LOCAL, source, target, "--with-local-disks"))
            print(f"{source} to {target}: ours {ours[-1][0]:.2f} s, {ours[-1][1]} ms"
                  + (f"; libvirt {theirs[-1][0]:.2f} s, {theirs[-1][1]} ms" if PEER else "")
                  + f"; with a local disk {local[-1][0]:.2f} s, {local[-1][1]} ms", flush=True)
    seconds, downtime = report("qm migrate", ours)
    if PEER:
        their_seconds, their_downtime = report("virsh migrate", theirs)
        print(f"ratio of times {seconds / their_seconds:.2f} (limit 1.1), of downtimes {downtime / their_downtime:.2f} (limit 1)")
        broken += ["slower than libvirt"] * (seconds > 1.1 * their_seconds)
        broken += ["longer downtime than libvirt"] * (downtime > their_downtime)
    else:
        print("no libvirt here: tools/deps bench installs it")
    _, local_downtime = report("qm migrate --with-local-disks", local)
    broken += ["downtime with a local disk over 300 ms"] * (local_downtime > 300)
    for vmid, name in (OURS, "memory"), (LOCAL, "memory and a local disk"):
        part = limited(vmid)
        print(f"bandwidth of {name} beside a limit of {LIMIT_KIB_S} KiB/s: {part:.3f} (limit 1.05)")
        broken += [f"bandwidth limit not kept by {name}"] * (part > 1.05)
    return broken


lab("down", check=False)
lab("up")
daemons = []
try:
    image = lab("guest-image").strip()
    create(OURS, image, "shared")
    create(LOCAL, image, "local")
    on("node1", "qm", "start", str(OURS))
    on("node1", "qm", "start", str(LOCAL))
    if PEER:
        daemons = start_peer(image)
    for vmid in (OURS, LOCAL, *([THEIRS] if PEER else [])):
        within(60, f"guest {vmid} works", lambda vmid=vmid: beats(vmid))
    broken = measure(image)
finally:
    lab("down", check=False)
    for daemon in daemons:
        daemon.wait()
for complaint in broken:
    print("missed:", complaint)
sys.exit(bool(broken))

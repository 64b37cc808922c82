#!/usr/bin/env python3
"""migrate.py BUILD ROUNDS [writes]: live migration beside libvirt's, with the same QEMU, guest and hosts.

Two equal guests run on node1: one moved by `qm migrate`, one by `virsh migrate --live --tls`, in turns, there
and back. A third node pings them every 5 ms: the longest silence is the downtime. Prints each move, then medians
and ratios. Further: how well a bandwidth limit is kept, and the downtime with a local disk.
Fails if the downtime is longer than libvirt's, the whole more than 1.1 times as long, the bandwidth more than 5 %
over its limit, or the downtime with a local disk over 300 ms. Without libvirt only ours is measured.

Then, or with `writes` alone: a guest that writes to its local disk at twice the rate of a slow link, with and without
a replica on the target, against libvirt's `--copy-storage-all --copy-storage-synchronous-writes`. Fails if the downtime
is longer than libvirt's or 1.5 times that with a quiet disk, or if more than the changes is sent to a replica.
"""
import os
import re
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
QUIET, WRITER, THEIR_WRITER = 103, 104, 105
LINK_MBIT_S, WRITE_MIB_S = 80, 21  # QEMU limits the writing guests to this
DISK_MIB, CHANGING_MIB = 96, 36  # the guest writes to the first 4 MiB, and behind 64 MiB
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
    return f"console=ttyS0 quiet hb=/dev/vda ip={address(vmid)}/24" + " sh=1" * (vmid >= QUIET)


def create(vmid, image, storage, size="1"):
    on("node1", "qm", "create", str(vmid), "--memory", "128", "--cpu", "Nehalem", "--serial0", "socket",
       "--virtio0", f"{storage}:{size},cache=none", "--net0", "virtio,bridge=vmbr0", "--args",
       f'-kernel {image}/vmlinuz -initrd {image}/initrd.img -append "{kernel_line(vmid)}" -m {MEMORY}B')


def domain(vmid, image, disk):
    """Our guest once more, in libvirt's words."""
    limit = f"<iotune><write_bytes_sec>{WRITE_MIB_S << 20}</write_bytes_sec></iotune>" * (vmid == THEIR_WRITER)
    return f"""<domain type='qemu'>
  <name>theirs{vmid}</name><memory unit='MiB'>128</memory><vcpu>1</vcpu>
  <cpu mode='custom'><model fallback='forbid'>Nehalem</model></cpu>
  <os><type arch='x86_64' machine='pc-i440fx-7.2'>hvm</type><kernel>{image}/vmlinuz</kernel>
    <initrd>{image}/initrd.img</initrd><cmdline>{kernel_line(vmid)}</cmdline></os>
  <devices><emulator>{HERE}/qemu-uneven</emulator>
    <disk type='file' device='disk'><driver name='qemu' type='raw' cache='none' io='io_uring'/>
      <source file='{disk}'/><target dev='vda' bus='virtio'/>{limit}</disk>
    <interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/></interface>
    <serial type='pty'/><video><model type='vga'/></video><graphics type='vnc' autoport='yes'/>
    <input type='tablet' bus='usb'/><memballoon model='virtio'/></devices>
</domain>"""


def start_peer():
    """libvirt on both hosts. Returns: the daemons."""
    daemons = [start(node, f"{HERE}/libvirtd", stderr=subprocess.DEVNULL) for node in ("node1", "node2")]
    for node in ("node1", "node2"):
        within(30, f"libvirt on {node}", lambda node=node: "Id" in on(node, "virsh", "-c", "qemu:///system", "list", check=False))
    return daemons


def start_theirs(vmid, image, disk):
    on("node1", "sh", "-c", 'echo "$0" > /run/theirs.xml && virsh -q -c qemu:///system create /run/theirs.xml',
       domain(vmid, image, disk))


def beats(vmid):
    return on("node3", "timeout", "2", "bash", "-c", f"exec 3<> /dev/tcp/{address(vmid)}/7000 && head -n 1 <&3", check=False)


def move(vmid, source, *command, on_line=None):
    """Returns: (seconds, downtime in ms) of one move. @on_line gets each line of the command's output as it comes."""
    eye = start("node3", "python3", "-c", PING, address(vmid), stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    time.sleep(0.5)
    begun = time.monotonic()
    run = start(source, *command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    output = ""
    for line in run.stdout:
        output += line
        if on_line:
            on_line(line)
    if run.wait() != 0:
        sys.exit(f"{' '.join(command)}: {output}")
    seconds = time.monotonic() - begun
    time.sleep(0.5)
    downtime = int(eye.communicate("\n")[0])
    within(20, f"guest {vmid} works after its move", lambda: beats(vmid))
    return seconds, downtime


def move_ours(vmid, source, target, *options, on_line=None):
    return move(vmid, source, "qm", "migrate", str(vmid), target, "--online", *options, on_line=on_line)


def move_theirs(source, target):
    return move(THEIRS, source, "virsh", "-q", "-c", "qemu:///system", "migrate", "--live", "--tls", "--unsafe",
                f"theirs{THEIRS}", f"qemu+tcp://{target}/system", f"tcp://{target}")


def sent(node, link="eth0"):
    return int(on(node, "cat", f"/sys/class/net/{link}/statistics/tx_bytes"))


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


def wait_for(vmid):
    within(60, f"guest {vmid} works", lambda: beats(vmid))


def measure(image):
    create(OURS, image, "shared")
    create(LOCAL, image, "local")
    on("node1", "qm", "start", str(OURS))
    on("node1", "qm", "start", str(LOCAL))
    if PEER:
        on("node1", "qemu-img", "create", "-q", "-f", "raw", "/mnt/shared/theirs.raw", "1G")
        start_theirs(THEIRS, image, "/mnt/shared/theirs.raw")
    for vmid in (OURS, LOCAL, *([THEIRS] if PEER else [])):
        wait_for(vmid)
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
        on("node2", "qm", "stop", str(vmid))
    if PEER:
        on("node1", "virsh", "-q", "-c", "qemu:///system", "destroy", f"theirs{THEIRS}")
    return broken


def ways():
    return [("node1", "node2"), ("node2", "node1")] * rounds


def fill(disk):
    """The part of the disk that the guest leaves alone."""
    on("node1", "dd", "if=/dev/urandom", f"of={disk}", "bs=1M", "seek=8", "count=56", "conv=notrunc,fsync", "status=none")


def start_local(vmid, image):
    create(vmid, image, "local", f"{DISK_MIB / 1024},format=raw,mbps_wr={WRITE_MIB_S}")
    fill(f"/var/lib/vz/images/{vmid}/vm-{vmid}-disk-0.raw")
    on("node1", "qm", "start", str(vmid))
    wait_for(vmid)


def start_writing(vmid):
    """The guest copies 32 MiB of its disk to the end of it, for ever."""
    loop = ("while :; do /bin/busybox dd if=/dev/vda of=/dev/vda bs=256k skip=32 seek=256 count=128 iflag=direct oflag=direct "
            "conv=notrunc; done < /dev/null > /dev/null 2>&1 & echo started")
    on("node3", "timeout", "30", "bash", "-c", f'exec 3<> /dev/tcp/{address(vmid)}/7002 && echo "$0" >&3 && head -n 1 <&3', loop)


def write_rate(vmid):
    """Bytes a second, before a migration slows the guest."""
    def written():
        said = on("node1", "pvesh", "create", f"/nodes/node1/qemu/{vmid}/monitor", "--command", "info blockstats")
        return time.monotonic(), sum(map(int, re.findall(r"wr_bytes=(\d+)", said)))
    begun, before = written()
    time.sleep(4)
    ended, after = written()
    return (after - before) / (ended - begun)


def move_slowly(name, vmid):
    """Returns: the median downtime, and the most MiB that were sent before the target's QEMU was started."""
    moves, copied = [], []
    for source, target in ways():
        def note_copy(line, source=source, before=sent(source, "eth1")):
            if "on remote node" in line:
                copied.append((sent(source, "eth1") - before) / 2**20)
        moves.append(move_ours(vmid, source, target, "--migration_network", "10.77.1.0/24", on_line=note_copy))
    return report(name, moves)[1], max(copied)


def move_their_writer(image):
    """Returns: the median downtime"""
    disk, moves = "/var/lib/vz/theirs.raw", []
    on("node1", "truncate", "-s", f"{DISK_MIB}M", disk)
    fill(disk)
    start_theirs(THEIR_WRITER, image, disk)
    wait_for(THEIR_WRITER)
    start_writing(THEIR_WRITER)
    for source, target in ways():
        on(target, "qemu-img", "create", "-q", "-f", "raw", disk, f"{DISK_MIB}M")
        moves.append(move(THEIR_WRITER, source, "virsh", "-q", "-c", "qemu:///system", "migrate", "--live", "--tls",
                          "--tls-destination", target, "--auto-converge", "--copy-storage-all",
                          "--copy-storage-synchronous-writes", f"theirs{THEIR_WRITER}", f"qemu+tcp://{target}/system",
                          f"tcp://10.77.1.{target[-1]}"))
    on("node1", "virsh", "-q", "-c", "qemu:///system", "destroy", f"theirs{THEIR_WRITER}")
    return report("virsh migrate, writing", moves)[1]


def measure_writes(image):
    """One guest runs at a time, because each that writes takes most of a CPU."""
    for node in ("node1", "node2"):
        on(node, "tc", "qdisc", "add", "dev", "eth1", "root", "tbf", "rate", f"{LINK_MBIT_S}mbit", "burst", "256k", "latency", "50ms")
    start_local(QUIET, image)
    quiet, _ = move_slowly("qm migrate, quiet disk", QUIET)
    on("node1", "qm", "stop", str(QUIET))
    theirs = move_their_writer(image) if PEER else None
    start_local(WRITER, image)
    start_writing(WRITER)
    pace = write_rate(WRITER) / (LINK_MBIT_S * 1e6 / 8)
    print(f"the guest writes at {pace:.2f} times the link's rate (at least 2)", flush=True)
    whole, whole_mib = move_slowly("qm migrate, writing", WRITER)
    on("node1", "pvesr", "create-local-job", f"{WRITER}-0", "node2", "--schedule", "2100-01-01")
    within(120, "the replica", lambda: start("node1", "pvesr", "run", "--id", f"{WRITER}-0", stderr=subprocess.DEVNULL).wait() == 0)
    replica, replica_mib = move_slowly("qm migrate, writing, to a replica", WRITER)
    broken = ["the guest does not write at twice the link's rate"] * (pace < 2)
    for name, downtime in ("writing", whole), ("writing, to a replica", replica):
        print(f"{name}: downtime {downtime / quiet:.2f} times that with a quiet disk (limit 1.5)"
              + (f", {downtime / theirs:.2f} times libvirt's (limit 1)" if theirs else ""))
        broken += [f"{name}: downtime over 1.5 times that with a quiet disk"] * (downtime > 1.5 * quiet)
        broken += [f"{name}: longer downtime than libvirt"] * bool(theirs and downtime > theirs)
    print(f"first copy as a multiple of the {CHANGING_MIB} MiB that change: {replica_mib / CHANGING_MIB:.2f} to a replica "
          f"(limit 1.1), {whole_mib / CHANGING_MIB:.2f} without one")
    return broken + ["more than the changes sent to a replica"] * (replica_mib > 1.1 * CHANGING_MIB)


lab("down", check=False)
lab("up")
daemons = []
try:
    image = lab("guest-image").strip()
    if PEER:
        daemons = start_peer()
    broken = ([] if sys.argv[3:] == ["writes"] else measure(image)) + measure_writes(image)
finally:
    lab("down", check=False)
    for daemon in daemons:
        daemon.wait()
for complaint in broken:
    print("missed:", complaint)
sys.exit(bool(broken))

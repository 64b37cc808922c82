"""The part of firewall.sh that runs inside node1."""
import functools
import json
import os
import resource
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

VMS = range(1000, 1000 + int(sys.argv[2]))
ADDRESSES = 100 * len(VMS)
ROUNDS = int(sys.argv[1])
exceeded: list[str] = []


class Daemon:
    def __init__(self, name: str) -> None:
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.socket.connect(f"/run/quorate/{name}.sock")
        self.call("hello", program="bench", version=1)

    def call(self, op: str, **arguments: object) -> Any:
        self.socket.send(json.dumps({"id": 1, "op": op, **arguments}).encode())
        response = json.loads(self.socket.recv(65536))
        if response.get("error", {}).get("code") == "UNREACHABLE":  # the daemon was busy for too long
            return self.call(op, **arguments)
        if "ok" not in response:
            sys.exit(f"{op}: {response}")
        return response["ok"]


cfsd, netd = Daemon("cfs"), Daemon("netd")
NODES = list(cfsd.call("members")["nodelist"])


def run(command: str) -> str:
    return subprocess.run(command, shell=True, check=True, text=True, stdout=subprocess.PIPE).stdout


NETD = run("pgrep -o -x quorate-netd").strip()


def write(path: str, text: str) -> None:
    with open(f"/etc/pve/{path}", "w") as file:
        file.write(text)


def report(what: str, value: float, limit: float, unit: str = "") -> None:
    print(f"{what}: {value:.{2 if value < 10 else 0}f}{unit} (limit {limit:g})", flush=True)
    if value > limit:
        exceeded.append(what)


class Times(NamedTuple):
    """The CPU times include child processes. Unlike the duration, they mean something on a busy machine."""
    took_ms: float
    netd_cpu_ms: float
    command_cpu_ms: float


def clocks() -> Times:
    with open(f"/proc/{NETD}/stat") as file:
        ticks = sum(int(word) for word in file.read().split()[13:17])
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return Times(time.monotonic() * 1000, ticks * 1000 / os.sysconf("SC_CLK_TCK"), (usage.ru_utime + usage.ru_stime) * 1000)


def measure(action: Callable[[], object]) -> Times:
    before = clocks()
    action()
    return difference(clocks(), before)


def difference(a: Times, b: Times) -> Times:
    return Times(*(x - y for x, y in zip(a, b, strict=True)))


def median(runs: Iterable[Times]) -> Times:
    return Times(*(statistics.median(column) for column in zip(*runs, strict=True)))


def report_times(what: str, times: Times, limit_ms: int) -> None:
    report(f"{what} (CPU time of node1's daemon {times.netd_cpu_ms:.0f} ms)", times.took_ms, limit_ms, " ms")


def report_ratios(own: Times, peer: Times) -> None:
    report(f"  as a multiple of nft -f ({peer.took_ms:.0f} ms)", own.took_ms / peer.took_ms, 1.5)
    report(f"  the same in CPU time ({peer.command_cpu_ms:.0f} ms)", own.netd_cpu_ms / peer.command_cpu_ms, 1.5)


def vm_config(vmid: int) -> str:
    nic = f"virtio=02:00:00:00:{vmid // 256:02X}:{vmid % 256:02X},bridge=vmbr0,firewall={int(vmid in VMS)}"
    return f"memory: 32\nnet0: {nic}\nargs: -boot reboot-timeout=-1 -global virtio-net-pci.romfile=\n"


def vm_rules(vmid: int, count: int, variant: int = 0) -> str:
    rules = [f"IN ACCEPT -source 10.{vmid % 250}.{n}.0/24 -p tcp -dport {1000 + n + variant}" for n in range(count - 1)]
    return "\n".join(["[OPTIONS]", "enable: 1", "[RULES]", "IN DROP -source +dc/large", *rules, ""])


def cluster_rules(variant: int) -> str:
    addresses = [f"172.{16 + n // 32000}.{n // 125 % 256}.{n % 125 * 2}" for n in range(variant, ADDRESSES + variant)]
    return "\n".join(["[OPTIONS]", "enable: 1", "[IPSET large]", *addresses, "[RULES]", "IN DROP -source +large", ""])


def rows() -> list[Any]:
    return [json.loads(cfsd.call("status.get", key="firewall", node=node)["text"]) for node in NODES]


def settle() -> None:
    """Waits until every file has its good version, and the daemons are idle."""
    before = None
    while before != (now := (cfsd.call("quorum")["sequence"], netd.call("firewall.status")["status"], rows())):
        before = now
        time.sleep(0.6)  # quorate-netd frees its memory 0.5 s after a change
    if any(row["status"] != "current" for row in rows()):
        sys.exit(f"the rules are not in force: {rows()}")


def time_change(path: str, text: str) -> Times:
    """From the beginning of the write until all nodes report it as applied."""
    settle()
    sequence = cfsd.call("quorum")["sequence"]

    def change() -> None:
        write(path, text)
        while any(row["applied"] <= sequence for row in rows()):
            time.sleep(0.005)

    return measure(change)


def time_full_load(rounds: int) -> tuple[Times, Times]:
    """Of quorate-netd, which also reads and compiles all files, and of nft in a namespace. Both replace the same tables."""
    settle()
    run("pve-firewall compile > /run/rules.nft")
    load = functools.partial(run, "nsenter --net=/run/peer nft -f /run/rules.nft")
    load()
    pairs = [(measure(lambda: netd.call("firewall.restart")), measure(load)) for _ in range(rounds)]
    return median(own for own, _ in pairs), median(peer for _, peer in pairs)


def time_start(vmid: int) -> Times:
    times = measure(functools.partial(run, f"qm start {vmid}"))
    run(f"qm stop {vmid}")
    return times


def time_start_beside_large_load() -> tuple[float, float]:
    """A filtered start right after a running VM has got 48,000 rules, and the time until those are loaded."""
    ports = ",".join(str(port) for port in range(1000, 4000, 2))
    rules = "".join(f"IN ACCEPT -source 10.0.{n}.0/24 -p tcp -dport {ports} -log info\n" for n in range(16))
    run("qm start 1001")
    settle()
    write("firewall/1001.fw", "[OPTIONS]\nenable: 1\n[RULES]\n" + rules)
    began = clocks()
    start = measure(functools.partial(run, "qm start 1000"))
    while netd.call("firewall.status")["status"] == "behind":
        time.sleep(0.02)
    load = difference(clocks(), began)
    run("qm stop 1000 && qm stop 1001")
    write("firewall/1001.fw", vm_rules(1001, 20))
    while netd.call("firewall.status")["status"] == "behind":
        time.sleep(0.02)
    return start.took_ms, load.took_ms


def netd_pss_mib() -> float:
    settle()
    with open(f"/proc/{NETD}/smaps_rollup") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("Pss:")) / 1024


def write_all(files: dict[str, str]) -> None:
    """In few updates and with node1's daemon paused, which would apply each on its own."""
    changes = [{"write": path, "text": text} for path, text in files.items()]
    step = 55_000 // len(json.dumps(changes[-1]))
    run(f"kill -STOP {NETD}")
    for at in range(0, len(changes), step):
        cfsd.call("update", do=changes[at:at + step])
    run(f"kill -CONT {NETD}")


def write_vm_rules(count: int) -> None:
    write_all({f"firewall/{vmid}.fw": vm_rules(vmid, count) for vmid in VMS})


def main() -> None:
    os.makedirs("/etc/pve/firewall", exist_ok=True)
    run("touch /run/peer && unshare --net=/run/peer true")
    write_all({f"nodes/node1/qemu-server/{vmid}.conf": vm_config(vmid) for vmid in [*VMS, 100]})
    write("firewall/cluster.fw", cluster_rules(0))
    write_vm_rules(20)

    variants = range(1, ROUNDS + 1)
    report_times("a change of one VM's rules, until all nodes enforce it",
                 median(time_change("firewall/1000.fw", vm_rules(1000, 20, n)) for n in variants), 200)
    report_times("the same for the file with the large set",
                 median(time_change("firewall/cluster.fw", cluster_rules(n)) for n in variants), 500)
    settle()
    report_times("what a filtered NIC adds to a start",
                 median(difference(time_start(1000), time_start(100)) for _ in range(ROUNDS)), 50)
    own, peer = time_full_load(ROUNDS)
    report_times("a full load", own, 2000)
    report_ratios(own, peer)
    report("memory of quorate-netd (PSS)", netd_pss_mib(), 30, " MiB")
    start_ms, load_ms = time_start_beside_large_load()
    report(f"a start ({start_ms:.0f} ms) as a share of another VM's large load beside it ({load_ms:.0f} ms)",
           start_ms / load_ms, 0.5)

    write_vm_rules(200)
    large, large_peer = time_full_load(1)
    report(f"a full load of ten times the rules ({large.took_ms:.0f} ms): its CPU time as a multiple of the first's",
           large.netd_cpu_ms / own.netd_cpu_ms, 12)
    report_ratios(large, large_peer)
    sys.exit(f"limits exceeded: {'; '.join(exceeded)}" if exceeded else 0)


main()

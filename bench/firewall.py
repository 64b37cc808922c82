"""The part of firewall.sh that runs inside node1."""
import functools
import json
import os
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

NODES = ("node1", "node2", "node3")
VMS = range(1000, 1500)
ADDRESSES = 50_000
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
        if "ok" not in response:
            sys.exit(f"{op}: {response}")
        return response["ok"]


cfsd, netd = Daemon("cfs"), Daemon("netd")


def run(command: str) -> str:
    return subprocess.run(command, shell=True, check=True, text=True, stdout=subprocess.PIPE).stdout


def write(path: str, text: str) -> None:
    with open(f"/etc/pve/{path}", "w") as file:
        file.write(text)


def report(what: str, value: float, limit: float, unit: str) -> None:
    print(f"{what}: {value:.{2 if value < 10 else 0}f}{unit} (limit {limit:g})", flush=True)
    if value > limit:
        exceeded.append(what)


def took_ms(action: Callable[[], object]) -> float:
    begin = time.monotonic()
    action()
    return (time.monotonic() - begin) * 1000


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
        time.sleep(1)
    if any(row["status"] != "current" for row in rows()):
        sys.exit(f"the rules are not in force: {rows()}")


def change_ms(path: str, text: str) -> float:
    """From the beginning of the write until all nodes report it as applied."""
    settle()
    sequence = cfsd.call("quorum")["sequence"]

    def change() -> None:
        write(path, text)
        while any(row["applied"] <= sequence for row in rows()):
            time.sleep(0.005)

    return took_ms(change)


def full_load_ms() -> tuple[float, float]:
    """Of quorate-netd, which also reads and compiles all files, and of nft in a namespace. Both replace the same tables."""
    settle()
    run("pve-firewall compile > /run/rules.nft")
    load = "nsenter --net=/run/peer nft -f /run/rules.nft"
    run(load)
    pairs = [(took_ms(lambda: netd.call("firewall.restart")), took_ms(lambda: run(load))) for _ in range(ROUNDS)]
    return statistics.median(own for own, _ in pairs), statistics.median(peer for _, peer in pairs)


def start_ms(vmid: int) -> float:
    took = took_ms(functools.partial(run, f"qm start {vmid}"))
    run(f"qm stop {vmid}")
    return took


def netd_pss_mib() -> float:
    settle()
    with open(f"/proc/{run('pgrep -o -x quorate-netd').strip()}/smaps_rollup") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("Pss:")) / 1024


def write_vm_rules(count: int) -> None:
    """With the daemon paused, which would otherwise apply each file on its own."""
    daemon = run("pgrep -o -x quorate-netd").strip()
    run(f"kill -STOP {daemon}")
    for vmid in VMS:
        write(f"firewall/{vmid}.fw", vm_rules(vmid, count))
    run(f"kill -CONT {daemon}")


def main() -> None:
    os.makedirs("/etc/pve/firewall", exist_ok=True)
    run("touch /run/peer && unshare --net=/run/peer true")
    for vmid in [*VMS, 100]:
        nic = f"virtio=02:00:00:00:{vmid // 256:02X}:{vmid % 256:02X},bridge=vmbr0,firewall={int(vmid in VMS)}"
        write(f"qemu-server/{vmid}.conf",
              f"memory: 32\nnet0: {nic}\nargs: -boot reboot-timeout=-1 -global virtio-net-pci.romfile=\n")
    write("firewall/cluster.fw", cluster_rules(0))
    write_vm_rules(20)

    variants = range(1, ROUNDS + 1)
    report("a change of one VM's rules, until all nodes enforce it",
           statistics.median(change_ms("firewall/1000.fw", vm_rules(1000, 20, n)) for n in variants), 200, " ms")
    report("the same for the file with the large set",
           statistics.median(change_ms("firewall/cluster.fw", cluster_rules(n)) for n in variants), 500, " ms")
    settle()
    report("what a filtered NIC adds to a start",
           statistics.median(start_ms(1000) - start_ms(100) for _ in range(2 * ROUNDS)), 50, " ms")
    own, peer = full_load_ms()
    report("a full load", own, 2000, " ms")
    report(f"as a multiple of nft -f ({peer:.0f} ms)", own / peer, 1.5, "")
    report("memory of quorate-netd (PSS)", netd_pss_mib(), 30, " MiB")

    write_vm_rules(200)
    large_own, large_peer = full_load_ms()
    report(f"a full load of ten times the rules ({large_own:.0f} ms), as a multiple of the first", large_own / own, 12, "")
    report(f"as a multiple of nft -f ({large_peer:.0f} ms)", large_own / large_peer, 1.5, "")
    sys.exit(f"limits exceeded: {'; '.join(exceeded)}" if exceeded else 0)


main()

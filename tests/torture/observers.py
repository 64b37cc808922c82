"""What is seen from outside the product: QEMU processes, the guests' reports, and the probes' lines."""
import dataclasses
import itertools
import os
import pathlib
import re
import selectors
import socket
import subprocess
import threading
import time

from cluster import Refused, Unknown
from model import EVENT_ADDRESS, LINUX_ADDRESS

PROBE = (pathlib.Path(__file__).parent / "probe.py").read_text()
RECORD = re.compile(rb"R (\w{8}) (\w{8}) (\w{8}) (\w{8})")
BEAT = re.compile(rb"BEAT seq=(\d+) mono_ms=\d+ boot=(\S+) io_err=\d+\s*")  # of the Linux guest


@dataclasses.dataclass
class Report:
    time: float
    node: str
    boot: str
    found: int | None  # None: the Linux guest does not say
    newest: int
    wrong: int


def parse_report(line, node):
    if match := RECORD.fullmatch(line):
        return Report(time.monotonic(), node, match[1].decode(), *(int(word, 16) for word in match.groups()[1:]))
    if match := BEAT.fullmatch(line):
        return Report(time.monotonic(), node, match[2].decode(), None, int(match[1]), 0)
    return None


def seconds_after(reports, last, kept):
    """How long the guest took for the records after KEPT, up to the report LAST."""
    lost = itertools.takewhile(lambda report: report.newest > kept, reversed(reports[:reports.index(last) + 1]))
    return last.time - min(report.time for report in lost)


def machine_load():
    """Runnable threads for each CPU, without this one."""
    runnable = int(re.search(r"procs_running (\d+)", pathlib.Path("/proc/stat").read_text())[1])
    return (runnable - 1) / os.cpu_count()


class Observers:
    def __init__(self, cluster):
        self.cluster = cluster
        self.processes = []  # the lab's history
        self.reports = {}  # VM ID: [Report]
        self.files = {}  # name: the newest acknowledged number
        self.wrote = 0  # when the last one was acknowledged
        self.loads = []  # (time, machine_load())
        self.packets = {}  # (VM ID, port): when it was last seen
        self.responses = {}  # boot, or VM ID of a Linux guest: when it last responded on its network
        self.selector = selectors.DefaultSelector()
        self.serials = {}  # by the PID of their QEMU
        self.probes = {}
        self.running = True
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self.connect, self.read)]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.running = False
        for thread in self.threads:
            thread.join()
        for probe in self.probes.values():
            probe.stdin.close()
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()

    def alive(self, vmid):
        return [process for process in self.processes if process["vmid"] == vmid and process["end_ms"] is None]

    def executes_on(self, vmid, since):
        reports = self.reports.get(vmid)
        return reports[-1].node if reports and reports[-1].time > since else None

    def responds(self, vmid, since):
        reports = self.reports.get(vmid)
        return bool(reports) and self.responses.get(vmid if reports[-1].found is None else reports[-1].boot, 0) > since

    def send(self, vmid, data):
        """To the serial port of its guest."""
        for process in self.alive(vmid):
            self.serials[process["pid"]].send(data)

    def connect(self):
        while self.running:
            try:
                self.processes = self.cluster.history()
            except (Refused, Unknown):
                time.sleep(0.5)
            for process in self.processes:
                if process["end_ms"] is None and process["pid"] not in self.serials:
                    self.connect_serial(process)
            for node in self.cluster.nodes:
                if node not in self.probes or self.probes[node].poll() is not None:
                    self.start_probe(node)
            time.sleep(0.5)
            self.loads.append((time.monotonic(), machine_load()))

    def connect_serial(self, process):
        serial = socket.socket(socket.AF_UNIX)
        serial.setblocking(False)
        try:
            serial.connect(f"/proc/{process['pid']}/root" + f"/run/qemu-server/{process['vmid']}.serial0")
        except OSError:
            serial.close()
            return
        self.serials[process["pid"]] = serial

        def on_line(line):
            if report := parse_report(line, process["node"]):
                self.reports.setdefault(process["vmid"], []).append(report)

        self.selector.register(serial, selectors.EVENT_READ, [b"", on_line, process["pid"]])

    def start_probe(self, node):
        first = int(time.monotonic() * 10)  # above every number of its predecessor
        command = self.cluster.command("exec", node, "--", "python3", "-ISc", PROBE, first, LINUX_ADDRESS, EVENT_ADDRESS)
        self.probes[node] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                             stderr=subprocess.DEVNULL)
        self.selector.register(self.probes[node].stdout, selectors.EVENT_READ, [b"", self.on_probe_line, None])

    def on_probe_line(self, line):
        fact, subject, number = line.decode().split()
        if fact == "wrote":
            self.files[subject] = int(number)
            self.wrote = time.monotonic()
        elif fact in ("response", "arp"):
            self.responses[subject if fact == "response" else int(subject)] = time.monotonic()
        else:
            self.packets[int(subject), int(number)] = time.monotonic()

    def read(self):
        while self.running:
            for key, _ in self.selector.select(0.2):
                rest, on_line, pid = key.data
                try:
                    data = os.read(key.fd, 65536)
                except OSError:
                    data = b""
                *lines, key.data[0] = (rest + data).split(b"\n")
                for line in lines:
                    on_line(line)
                if not data:
                    self.selector.unregister(key.fileobj)
                    key.fileobj.close()
                    self.serials.pop(pid, None)
            time.sleep(0.02)  # a guest sends single bytes

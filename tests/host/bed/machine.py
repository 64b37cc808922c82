"""The hardware: one QEMU for each host, the switches between them, and the history of the VMs inside."""

import contextlib
import json
import os
import select
import shlex
import signal
import subprocess
import time

from .state import SERVER, Bed, control_address, number, read, wait_for

LINKS = (0, 1, 9)  # 9 carries only `exec` and is never cut
KERNEL_LINE = (
    "console=ttyS0 loglevel=4 net.ifnames=0 no_timer_check tsc=reliable mitigations=off nokaslr cryptomgr.notests "
    "init_on_alloc=0 audit=0 apparmor=0 rodata=off nosoftlockup rcupdate.rcu_cpu_stall_suppress=1 "
    "selinux=0 random.trust_cpu=on systemd.unit=multi-user.target systemd.show_status=error "
    # A reset loses the end of the journal, which has the reason.
    "systemd.journald.forward_to_console=1 "
    # With equal addresses in every process, the emulator translates a library once.
    "norandmaps intel_iommu=on iommu=pt "
    # On a busy machine an emulated host can pause for longer than the 2 s that systemd gives quorate-cfsd.
    "systemd.service_watchdogs=0 systemd.default_timeout_start_sec=900"
)
# With these flags an emulated AMD CPU runs KVM. QEMU does not emulate vme, but the VMs' CPU models require it.
EMULATED_CPU = "Opteron_G3,+npt,+vme,x-force-features=on,+ssse3,+sse4.1,+sse4.2,+aes,+pclmulqdq,+rdrand,-misalignsse"
SPARE_NIC = "virtio-net-pci,disable-legacy=on,iommu_platform=on,romfile="
RULES = """table bridge testbed {
    set cuts { type ifname . ifname; }
    chain forward { type filter hook forward priority 0; iifname . oifname @cuts drop; }
}"""


def batch(command, lines):
    subprocess.run([*command, "-"], input="\n".join(lines) + "\n", text=True, check=True)


def create_network(bed):
    subprocess.run(["ip", "netns", "add", bed.namespace], check=True)
    bed.enter_namespace()
    lines = []
    for link in LINKS:
        lines += [f"link add br{link} address 02:00:00:00:0{link}:00 type bridge", f"link set br{link} up"]
        for host in bed.config["hosts"]:
            lines += [f"tuntap add {host}-{link} mode tap", f"link set {host}-{link} master br{link} up"]
    for node in bed.nodes if bed.config["iommu"] else ():
        lines += [f"tuntap add {node}-spare mode tap", f"link set {node}-spare master br0 up"]
    batch(["ip", "-batch"], [*lines, "address add 10.77.9.100/24 dev br9"])
    batch(["nft", "-f"], [RULES])


def cut(pairs, links=(0, 1)):
    """Drops the frames from the first to the second host of each pair."""
    ports = [f'"{a}-{link}" . "{b}-{link}"' for a, b in pairs for link in links]
    batch(["nft", "-f"], [f"add element bridge testbed cuts {{ {port} }}" for port in ports])


def plug(host, links, plugged):
    """Connects ports to their switches or disconnects them. The host keeps its carrier."""
    batch(["ip", "-batch"], [f"link set {host}-{n} " + (f"master br{n}" if plugged else "nomaster") for n in links])


def heal(bed):
    batch(["nft", "-f"], ["flush set bridge testbed cuts"])
    for host in bed.config["hosts"]:
        plug(host, (0, 1), True)


def has_kvm():
    flags = set(read("/proc/cpuinfo").split())
    return bool(flags & {"vmx", "svm"}) and os.access("/dev/kvm", os.R_OK | os.W_OK)


def is_emulated(bed: Bed) -> bool:
    return bed.config["slowdown"] != 1 or not has_kvm()


def kvm_module(bed: Bed) -> str:
    return "kvm_amd" if is_emulated(bed) or "svm" in read("/proc/cpuinfo").split() else "kvm_intel"


def time_of_day(bed):
    """On the clocks of all hosts."""
    here, there = bed.config["clock"]
    return there + (time.time() - here) / bed.config["slowdown"]


def state_uri(command, path):
    return f"exec:{command} {shlex.quote(path)}"


def platform_options(bed: Bed, host: str) -> list[str]:
    """The CPUs, the chipset and the watchdog devices."""
    config = bed.config
    accel, cpu = ("tcg", EMULATED_CPU) if is_emulated(bed) else ("kvm,kernel-irqchip=split", "host")
    argv = ["-accel", accel, "-cpu", ",".join([cpu, *config["cpu_flags"].get(host, [])])]
    if host == SERVER:
        return [*argv, "-m", str(max(768, config["memory"] // 2))]
    argv += ["-m", str(config["memory"]), "-smp", str(config["cpus"])]
    # A server with a BMC has the chipset's watchdog too.
    has_itco = config["watchdog"] in ("itco", "ipmi")
    if has_itco or config["iommu"]:
        argv += ["-machine", "q35", "-global", f"ICH9-LPC.noreboot={'false' if has_itco else 'true'}"]
    if config["iommu"]:
        argv += ["-device", "intel-iommu,intremap=on,caching-mode=on"]
    if config["watchdog"] == "ipmi":
        argv += ["-device", "ipmi-bmc-sim,id=bmc", "-device", "isa-ipmi-kcs,bmc=bmc"]
    return argv if has_itco or config["watchdog"] == "none" else [*argv, "-device", "i6300esb"]


def boot_options(bed: Bed, host: str) -> list[str]:
    """QEMU loads the kernel itself, unless the host has been switched to Secure Boot."""
    image = os.path.dirname(bed.config["disks"][host])
    if not os.path.exists(bed.path(host, "efivars")):
        line = f"{KERNEL_LINE} control={control_address(host)}"
        return ["-kernel", f"{image}/vmlinux", "-initrd", bed.path(host, "initrd"), "-append", line]
    files = os.path.join(os.path.dirname(image), "boot")
    argv = ["-machine", "q35,smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on"]
    argv += ["-drive", f"if=pflash,format=raw,readonly=on,file={files}/code.fd"]
    argv += ["-drive", f"if=pflash,format=raw,file={bed.path(host, 'efivars')}"]
    argv += ["-drive", f"if=none,id=esp,format=raw,readonly=on,file=fat:{files}/esp"]
    return [*argv, "-device", "virtio-blk-pci,drive=esp,addr=18.0,bootindex=0"]


def spare_nic_options(host: str) -> list[str]:
    """For passthrough: 00:10.0 is on link 0; 00:11.0 and 00:11.1 share an IOMMU group and have no cable."""
    argv = ["-netdev", f"tap,id=spare,ifname={host}-spare,script=no,downscript=no"]
    for index, place in enumerate(("addr=10.0,netdev=spare", "addr=11.0,multifunction=on", "addr=11.1")):
        argv += ["-device", f"{SPARE_NIC},{place},mac=52:54:00:01:0{index}:{number(host):02x}"]
    return argv


def qemu_command(bed, host, events_fd):
    config = bed.config
    argv = ["qemu-system-x86_64", "-name", f"{bed.name}-{host}", "-nodefaults", "-display", "none", "-qmp", "stdio"]
    argv += platform_options(bed, host)
    argv += ["-rtc", time.strftime("base=%Y-%m-%dT%H:%M:%S,clock=vm", time.gmtime(time_of_day(bed)))]
    argv += ["-qmp", f"unix:{bed.path(host, 'qmp')},server=on,wait=off"]
    if os.path.exists(bed.path(host, "state")):
        argv += ["-incoming", state_uri("cat", os.path.realpath(bed.path(host, "state")))]
    argv += boot_options(bed, host)
    argv += ["-chardev", f"file,id=console,append=on,path={bed.path(host, 'console.log')}", "-serial", "chardev:console"]
    argv += ["-serial", f"file:/proc/self/fd/{events_fd}"]
    # A power cut loses the host's page cache, not this machine's, so nothing has to reach a real disk.
    for disk in ("vda", "vdb", "vdc"):
        order = ",bootindex=1" if disk == "vda" and "-kernel" not in argv else ""  # OVMF shows GRUB only such disks
        argv += ["-drive", f"if=none,id={disk},file={bed.path(host, disk)},format=qcow2,cache=unsafe"]
        argv += ["-device", f"virtio-blk-pci,drive={disk}{order}"]
    for link in LINKS:
        argv += ["-netdev", f"tap,id=link{link},ifname={host}-{link},script=no,downscript=no"]
        argv += ["-device", f"virtio-net-pci,netdev=link{link},romfile=,mac=52:54:00:00:0{link}:{number(host):02x}"]
    return argv + (spare_nic_options(host) if config["iommu"] and host != SERVER else [])


def supervise(bed, host):
    """Runs a host's QEMU until it exits, and logs its resets and what its agent reports."""
    events, events_fd = os.pipe()
    env = os.environ if bed.config["slowdown"] == 1 else {**os.environ, "LD_PRELOAD": bed.path("slow_clock.so")}
    command = qemu_command(bed, host, events_fd)
    qemu = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[events_fd], env=env)
    os.close(events_fd)
    resets = 0

    def note_boot():
        with open(bed.path(host, "boot.new"), "w") as file:
            file.write(f"{qemu.pid} {resets}")
        os.rename(file.name, bed.path(host, "boot"))

    bed.log(host, "on")
    note_boot()
    try:
        os.write(qemu.stdin.fileno(), b'{"execute": "qmp_capabilities"}\n')
        pending = {events: b"", qemu.stdout.fileno(): b""}
        while pending:
            for fd in select.select(list(pending), [], [])[0]:
                data = os.read(fd, 4096)
                *lines, pending[fd] = (pending[fd] + data).split(b"\n")
                if not data:
                    del pending[fd]
                for line in lines:
                    if fd == events:
                        if (text := line.decode(errors="replace").strip()).isprintable():  # firmware writes here too
                            bed.log(host, text)
                    elif not line.startswith(b"{"):  # a failed assertion of the emulator
                        bed.log(host, f"crashed: {line.decode(errors='replace')}")
                    elif (event := json.loads(line).get("event")) in ("RESET", "WATCHDOG"):
                        bed.log(host, event.lower())
                        resets += 1
                        note_boot()
    finally:
        qemu.kill()
        qemu.wait()
        bed.log(host, "off")
        os.remove(bed.path(host, "boot"))


def power_on(bed, host, program):
    if bed.boot(host) is None:
        with open(bed.path(host, "qemu.log"), "a") as log:
            command = [program, "--lab", bed.name, "supervise", host]
            subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        wait_for(lambda: bed.boot(host), 60, f"the QEMU of {host} (see {log.name})")


def signal_host(bed, host, signal_number):
    """Returns whether the host was on."""
    pid = int((bed.boot(host) or "0").split()[0])
    if pid == 0 or f"\0{bed.name}-{host}\0" not in (read(f"/proc/{pid}/cmdline") or ""):
        return False
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal_number)
    return True


def power_off(bed, hosts):
    killed = [host for host in hosts if signal_host(bed, host, signal.SIGKILL)]
    wait_for(lambda: not any(map(bed.boot, killed)), 60, "QEMU to exit")


def history(bed):
    """When each VM had a process on which node, in the form of `quorate-lab history --json`."""
    intervals = []
    for line in (read(bed.path("hardware.log")) or "").splitlines():
        now, host, *event = line.split()
        running = [i for i in intervals if i["node"] == host and i["end_ms"] is None]
        match event:
            case ["start", pid, vmid, how]:
                # QEMU forks to become a daemon.
                same = next((i for i in running if i["vmid"] == int(vmid)), None)
                if same is None:
                    same = {"vmid": int(vmid), "node": host, "start_ms": int(now), "end_ms": None, "how": how}
                    intervals.append(same)
                same.update(pid=int(pid), end=None, suspended=[])
            case ["frozen" | "thawed" as change, pid]:
                for freezes in (i["suspended"] for i in running if i["pid"] == int(pid)):
                    if change == "frozen":
                        freezes.append([int(now), None])
                    elif freezes:
                        freezes[-1][1] = int(now)
            case ["end", pid]:
                for interval in running:
                    if interval["pid"] == int(pid):
                        interval.update(end_ms=int(now), end="exit")
            case ["off" | "reset" | "watchdog" as cause]:
                for interval in running:
                    interval.update(end_ms=int(now), end="power" if cause == "off" else cause)
    return intervals


def frozen_since(interval):
    """When a process was frozen for good; infinity if it was not."""
    freezes = interval["suspended"]
    return freezes[-1][0] if freezes and freezes[-1][1] is None else float("inf")


def overlaps(intervals):
    """Pairs of processes of one VM that existed at the same time, except the two sides of a migration and frozen ones."""
    return [
        [older, newer]
        for index, newer in enumerate(intervals)
        for older in intervals[:index]
        if older["vmid"] == newer["vmid"]
        and newer["how"] != "incoming"
        and (older["end_ms"] is None or older["end_ms"] > newer["start_ms"])
        and frozen_since(older) > newer["start_ms"]
    ]

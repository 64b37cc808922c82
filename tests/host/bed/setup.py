"""Creates a test bed: the disks and files of each host, the cluster, and its storages."""

import concurrent.futures
import functools
import glob
import io
import os
import shutil
import subprocess
import tarfile
import tempfile
import time

from . import machine, snapshot
from .state import SERVER, Bed, BedError, control_address, number, read, wait_for

HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BOOT_SECONDS = 900
SLOWDOWN = 8  # for each CPU of a node
CC = ("cc", "-O2", "-D_GNU_SOURCE")
PASSWORD = "a-secret"
GUEST_IMAGE = "/srv/guest"
SERVER_ADDRESS = "10.77.0.254"
TARGET = "iqn.2026-01.test.quorate:shared"
STORAGES = ("zfs", "nfs3", "nfs4", "lvm", "shared")
DAEMONS = ("watchdogd", "cfsd", "apid", "proxyd", "crmd", "lrmd", "schedd", "netd")

AGENT_UNIT = """[Unit]
DefaultDependencies=no
[Service]
ExecStart=/usr/local/sbin/testbed-agent {address}
Environment=HOME=/root LC_ALL=C.UTF-8
IgnoreSIGPIPE=no
KillMode=process
"""
# No test uses these, and each costs an emulated CPU time at boot.
MASKED_UNITS = """getty.target timers.target e2scrub_reap.service zfs-zed.service zfs-share.service nfs-blkmap.service
    ldconfig.service systemd-journal-catalog-update.service systemd-hwdb-update.service systemd-binfmt.service
    proc-sys-fs-binfmt_misc.automount dev-mqueue.mount sys-fs-fuse-connections.mount sys-kernel-config.mount
    sys-kernel-tracing.mount systemd-random-seed.service systemd-update-utmp.service systemd-user-sessions.service
    systemd-update-utmp-runlevel.service modprobe@.service lvm2-monitor.service auth-rpcgss-module.service
    rpc-statd-notify.service systemd-pstore.service"""
MASKED_GENERATORS = """cryptsetup debug getty gpt-auto hibernate-resume integritysetup rc-local run ssh system-update sysv
    tpm2 veritysetup"""
COLDPLUG = """[Service]
ExecStart=
ExecStart=udevadm trigger --action=add -s block -s net -s pci -s platform -s misc
"""
COPY_KEYS = """[Service]
ExecStartPre=-/bin/sh -c 'if test -d /srv/keys; then cp -r /srv/keys/* /etc/pve/ && rm -r /srv/keys; fi'
"""
MAKE_KEYS = """for name in ca auth www node; do openssl genrsa -traditional -out $name.key 2048; done
openssl req -x509 -days 3650 -key ca.key -subj /CN=testbed -addext keyUsage=keyCertSign,cRLSign -out ca.pem
openssl req -x509 -days 3650 -key node.key -subj /CN=testbed -out machine.pem"""
INTERFACES = """auto lo
iface lo inet loopback

iface eth0 inet manual

auto vmbr0
iface vmbr0 inet static
	address 10.77.0.{n}/24
	bridge-ports eth0
	bridge-stp off
	bridge-fd 0

auto eth1
iface eth1 inet static
	address 10.77.1.{n}/24
"""
INSTALLER_INTERFACES = """source /etc/network/interfaces.d/*

# The loopback network interface
auto lo
iface lo inet loopback

# The primary network interface
allow-hotplug eth0
iface eth0 inet static
	address 10.77.0.{n}/24
	gateway 10.77.0.254
	dns-search test
"""
INSTALLER_HOSTS = """127.0.0.1	localhost
127.0.1.1	{host}.test	{host}

::1     localhost ip6-localhost ip6-loopback
ff02::1 ip6-allnodes
ff02::2 ip6-allrouters
"""
# A short grace period: the server waits that long after its start before it grants a lock.
SERVER_SETUP = f"""mkdir -p /srv/nfs3 /srv/nfs4 /srv/shared
for name in nfs3 nfs4 shared; do echo "/srv/$name 10.77.0.0/24(rw,sync,no_root_squash,no_subtree_check)"; done > /etc/exports
printf '[nfsd]\\ngrace-time=10\\n' > /etc/nfs.conf.d/testbed.conf
printf '<target {TARGET}>\\nbacking-store /dev/vdb\\n</target>\\n' > /etc/tgt/conf.d/testbed.conf
systemctl enable --now nfs-server tgt"""
ISCSI_LOGIN = f"""iscsiadm -m discovery -t sendtargets -p {SERVER_ADDRESS}
iscsiadm -m node -o update -n node.startup -v automatic
iscsiadm -m node --login
systemctl enable open-iscsi
until test -b /dev/sda; do sleep 0.2; done"""


def programs(build):
    """The programs of a build directory, by their installed paths."""
    installed = {f"usr/libexec/quorate/quorate-{name}": f"{build}/quorate-{name}" for name in DAEMONS}
    return {"usr/bin/quorate": f"{build}/quorate", **installed}


def write_programs(archive, build):
    for name, source in programs(build).items():
        archive.add(os.path.realpath(source), name)


def make_keys(bed, host):
    """The RSA keys that a node makes at its first start, which would take an emulated CPU minutes."""
    directory = os.path.join(os.path.dirname(bed.config["image"]), "keys", host)
    if not os.path.exists(directory):
        os.makedirs(os.path.dirname(directory), exist_ok=True)
        fresh = tempfile.mkdtemp(dir=os.path.dirname(directory))
        subprocess.run(["sh", "-ec", MAKE_KEYS], cwd=fresh, check=True, stderr=subprocess.DEVNULL)
        try:
            os.rename(fresh, directory)
        except OSError:
            shutil.rmtree(fresh)
            if not os.path.isdir(directory):  # else another test bed has made them meanwhile
                raise
    pem = {name: read(f"{directory}/{name}") for name in os.listdir(directory)}
    return {
        "srv/keys/pve-root-ca.pem": pem["ca.pem"],
        "srv/keys/priv/pve-root-ca.key": pem["ca.key"],
        "srv/keys/priv/authkey.key": pem["auth.key"],
        "srv/keys/pve-www.key": pem["www.key"],
        f"srv/keys/nodes/{host}/pve-ssl.key": pem["node.key"],
        "var/lib/quorate/proxy-ssl.pem": pem["node.key"] + pem["machine.pem"],
    }


def host_files(bed, host):
    hosts = "".join(f"10.77.0.{number(name)} {name}\n" for name in bed.config["hosts"])
    files = {
        "etc/hostname": f"{host}\n",
        "etc/hosts": f"127.0.0.1 localhost\n{hosts}",
        "etc/machine-id": os.urandom(16).hex() + "\n",
        "etc/network/interfaces": INTERFACES.format(n=number(host)),
        "etc/systemd/system/systemd-udev-trigger.service.d/testbed.conf": COLDPLUG,
        "etc/iscsi/initiatorname.iscsi": f"InitiatorName=iqn.2026-01.test.quorate:{host}\n",
        "etc/systemd/system/testbed-agent.service": AGENT_UNIT.format(address=control_address(host)),
    }
    if host != SERVER:
        files["etc/modules-load.d/kvm.conf"] = machine.kvm_module(bed) + "\n"
    if bed.config["watchdog"] == "i6300esb":
        files["etc/modprobe.d/no-itco.conf"] = "blacklist iTCO_wdt\n"  # q35 has one, which resets nothing
    if host != SERVER and bed.config["package"]:
        files["etc/quorate/quorate.conf"] = "[watchdog]\naccept_virtual=true\n"
        files["etc/systemd/system/quorate-apid.service.d/testbed.conf"] = COPY_KEYS
        files.update(make_keys(bed, host))
    if host != SERVER and bed.config["installer"]:
        files["etc/hosts"] = INSTALLER_HOSTS.format(host=host)
        files["etc/network/interfaces"] = INSTALLER_INTERFACES.format(n=number(host))
        files.pop("etc/quorate/quorate.conf", None)
    return files


def create_host(bed, host, build):
    root_disk = bed.config["disks"][host]
    os.mkdir(bed.path(host))
    create = ["qemu-img", "create", "-q", "-f", "qcow2"]
    subprocess.run([*create, "-F", "raw", "-b", root_disk, bed.path(host, "vda")], check=True)
    for disk in ("vdb", "vdc"):
        subprocess.run([*create, bed.path(host, disk), "4G"], check=True)

    with tarfile.open(bed.path(host, "setup.tar"), "w") as archive:
        for name, text in host_files(bed, host).items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mtime = len(text), int(time.time())
            archive.addfile(entry, io.BytesIO(text.encode()))
        masked = [f"system/{unit}" for unit in MASKED_UNITS.split()]
        masked += [f"system-generators/systemd-{name}-generator" for name in MASKED_GENERATORS.split()]
        for name in masked:
            entry = tarfile.TarInfo(f"etc/systemd/{name}")
            entry.type, entry.linkname = tarfile.SYMTYPE, "/dev/null"
            archive.addfile(entry)
        archive.add(bed.path("agent"), "usr/local/sbin/testbed-agent")
        archive.add(bed.path("counter.raw"), "srv/counter.raw")
        if build is not None:
            write_programs(archive, build)
    # The kernel unpacks concatenated archives.
    shutil.copy(f"{os.path.dirname(root_disk)}/initrd", bed.path(host, "initrd"))
    shutil.copy(f"{HERE}/bed/init", bed.path(host, "init"))
    with open(bed.path(host, "initrd"), "ab") as initrd:
        pack = ["cpio", "-o", "-H", "newc", "--quiet"]
        subprocess.run(pack, input=b"init\nsetup.tar\n", stdout=initrd, cwd=bed.path(host), check=True)
    os.remove(bed.path(host, "setup.tar"))


def compile_helpers(bed):
    subprocess.run([*CC, "-o", bed.path("agent"), f"{HERE}/bed/agent.c"], check=True)
    library = [*CC, "-shared", "-fPIC", f"-DSLOWDOWN={bed.config['slowdown']}"]
    subprocess.run([*library, "-o", bed.path("slow_clock.so"), f"{HERE}/bed/slow_clock.c"], check=True)
    subprocess.run(["as", "--32", "-o", bed.path("counter.o"), f"{HERE}/bed/counter.s"], check=True)
    link = ["ld", "-m", "elf_i386", "-e", "0x7c00", "-Ttext", "0x7c00", "--oformat", "binary"]
    subprocess.run([*link, "-o", bed.path("counter.raw"), bed.path("counter.o")], check=True)
    os.truncate(bed.path("counter.raw"), 1 << 20)


def output_of(*argv):
    return subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def build_package(options):
    if options.release != 12:
        return output_of(f"{HERE}/mkimage", str(options.release), "package")
    package, newer_build = find_package(options.build)
    if package is None or newer_build is not None:
        output_of(f"{HERE}/../../tools/package", options.build)
    return find_package(options.build)[0]


def find_package(build):
    """The package in a build directory or None, and that directory if its programs are newer."""
    package = max(glob.glob(f"{os.path.abspath(build)}/package/quorate_*.deb"), key=os.path.getmtime, default=None)
    newer = package and max(map(os.path.getmtime, programs(build).values())) > os.path.getmtime(package)
    return package, build if newer else None


def choose_package(options):
    """The package to install or None, and the build directory whose programs replace its programs, or None."""
    if options.package is not None:
        return (None if options.package == "none" else os.path.abspath(options.package)), None
    if options.release == 12 and not options.installer and (found := find_package(options.build))[0] is not None:
        return found
    return build_package(options), None


def on_each(hosts, function):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return list(pool.map(function, hosts))


def wait_booted(bed, host):
    def booted():
        if bed.boot(host) is None or "end Kernel panic" in (read(bed.path(host, "console.log")) or "")[-200:]:
            raise BedError(f"{host} does not boot: see qemu.log and console.log in {bed.path(host)}")
        return bed.succeeds(host, "systemctl is-system-running --wait | grep -E 'running|degraded'")

    wait_for(booted, BOOT_SECONDS, f"{host} to boot")


def prepare_host(bed, host):
    wait_booted(bed, host)
    if host == SERVER:
        bed.shell(host, SERVER_SETUP)


def wait_quorate(bed):
    check = "mkdir -p /etc/pve/testbed-$(hostname) && rmdir /etc/pve/testbed-$(hostname)"
    on_each(bed.nodes, lambda node: wait_for(lambda: bed.succeeds(node, check), 300, f"quorum on {node}"))


def type_command(bed, host, command):
    print(f"{host}# {command}", flush=True)
    return bed.shell(host, command)


def form_cluster(bed, options):
    def links(node):
        return f"--link0 10.77.0.{number(node)} --link1 10.77.1.{number(node)}"

    type_command(bed, "node1", f"pvecm create lab {links('node1')}")
    bed.shell("node1", "until mkdir /etc/pve/testbed; do sleep 0.2; done; rmdir /etc/pve/testbed")
    type_command(bed, "node1", f"pvesh set /cluster/options --ha profile={options.profile}")
    for node in bed.nodes[1:]:
        token = type_command(bed, "node1", "pvecm token")
        type_command(bed, node, f"pvecm add 10.77.0.1 --token {token} {links(node)}")
    wait_quorate(bed)


def add_storages(bed, storages, with_product):
    commands = []
    if "zfs" in storages:
        on_each(bed.nodes, lambda node: type_command(bed, node, "modprobe zfs; zpool create tank /dev/vdb"))
        commands.append("pvesm add zfspool zfs --pool tank --sparse 1")
    for name, version in (("nfs3", "3"), ("nfs4", "4.2"), ("shared", "4.2")):
        if name in storages:
            commands.append(
                f"pvesm add nfs {name} --server {SERVER_ADDRESS} --export /srv/{name} "
                f"--content images,iso,snippets --options vers={version}"
                + (" --path /mnt/shared" if name == "shared" else "")
            )
    if "lvm" in storages:
        on_each(bed.nodes, lambda node: bed.shell(node, ISCSI_LOGIN))
        type_command(bed, "node1", "vgcreate shared /dev/sda")
        commands.append("pvesm add lvm lvm --vgname shared --shared 1")
    for command in commands if with_product else ():
        type_command(bed, "node1", command)
    # The first mount loads kernel modules, which can take so long that the storage counts as lost for a moment.
    check = f"test $(pvesm status | grep -cw active) -gt {len(commands)}"
    for node in bed.nodes if with_product and commands else ():
        wait_for(functools.partial(bed.succeeds, node, check), 600, f"the storages of {node}")


def parse_cpu_flags(words: list[str], nodes: list[str]) -> dict[str, list[str]]:
    flags = {}
    for word in words:
        node, _, changes = word.partition("=")
        if node not in nodes or not changes:
            raise BedError(f"bad --cpu-flags '{word}': use NODE=FLAGS, such as node1=-aes,-sse4.2")
        flags[node] = changes.split(",")
    return flags


def up(bed, options, program):
    began = time.monotonic()
    storages = set(filter(None, options.storage.split(",")))
    if not storages <= set(STORAGES):
        raise BedError(f"unknown storage in '{options.storage}': use {', '.join(STORAGES)}")
    package, build = choose_package(options)
    bare_disk = output_of(f"{HERE}/mkimage", str(options.release), "disk")
    kind = "depends" if options.installer else "disk"
    node_disk = output_of(f"{HERE}/mkimage", str(options.release), kind, package) if package else bare_disk
    nodes = [f"node{n + 1}" for n in range(options.nodes)]
    hosts = nodes + ([SERVER] if storages - {"zfs"} else [])
    disks = {**dict.fromkeys(nodes, node_disk), SERVER: bare_disk}
    if options.last_on_13:
        disks[nodes[-1]] = output_of(f"{HERE}/mkimage", "13", "disk", output_of(f"{HERE}/mkimage", "13", "package"))
    settings = {"hosts": [*nodes, SERVER], "disks": disks, "memory": options.memory, "watchdog": options.watchdog}
    settings.update(cpus=options.cpus, iommu=options.iommu, cpu_flags=parse_cpu_flags(options.cpu_flags, nodes))
    settings["installer"] = options.installer
    if options.installer:
        settings["hosts"] = hosts  # no other case shares its snapshot, so an unused server need not boot
    settings["slowdown"] = options.slowdown or (1 if machine.has_kvm() else SLOWDOWN * options.cpus)
    bed.configure(**settings, image=os.path.dirname(bare_disk), package=package, start_ms=round(time.time() * 1000))
    # The hosts' clocks begin ahead, so that certificates made here are valid at once.
    bed.configure(clock=[time.time(), time.time() + 3600])
    clustered = package is not None and not options.no_cluster and not options.installer
    sources = [bare_disk, *sorted(glob.glob(f"{HERE}/bed/*.[cs]")), f"{HERE}/bed/init", __file__, machine.__file__]
    sources += programs(build).values() if build else ()
    saved = snapshot.find(bed, [settings, clustered, options.profile], sources)

    compile_helpers(bed)
    machine.create_network(bed)
    with snapshot.locked(saved) as is_complete:
        if is_complete and not options.fresh:
            snapshot.restore(bed, saved, hosts, program)
        else:
            for host in settings["hosts"]:
                create_host(bed, host, build if disks[host] == node_disk != bare_disk else None)
                machine.power_on(bed, host, program)
            on_each(settings["hosts"], lambda host: prepare_host(bed, host))
            print(f"The hosts are up after {time.monotonic() - began:.0f} s", flush=True)
            if clustered:
                form_cluster(bed, options)
            snapshot.save(bed, saved)
            machine.power_off(bed, set(settings["hosts"]) - set(hosts))
    bed.configure(hosts=hosts)
    add_storages(bed, storages, clustered)
    print(f"The test bed is ready after {time.monotonic() - began:.0f} s")


def install_guest_image(bed: Bed) -> str:
    """Copies the lab's Linux guest to the running nodes that lack it, and returns its directory there.

    Enters the test bed's namespace only after the guest is built, which may download a kernel.
    """
    directory = os.path.join(os.path.dirname(bed.config["image"]), "guest")
    output_of("flock", f"{directory}.lock", f"{HERE}/../../tools/guest/mkguest", directory)
    bed.enter_namespace()

    def install(node: str) -> None:
        for name in ("vmlinuz", "initrd.img"):
            path = f"{GUEST_IMAGE}/{name}"
            if not bed.succeeds(node, f"test -e {path}"):
                with open(f"{directory}/{name}", "rb") as file:
                    bed.shell(node, f"mkdir -p {GUEST_IMAGE}; cat > {path}; sync -f {path}", file.fileno())

    on_each([node for node in bed.nodes if bed.boot(node)], install)
    return GUEST_IMAGE


def enable_secure_boot(bed: Bed, host: str, keys: str) -> None:
    """Gives a running host with Debian 13 a boot menu with two kernels, and firmware with these keys."""
    files = output_of(f"{HERE}/mkimage", "13", "boot")
    if not os.path.exists(bed.path(host, "efivars")):
        script = """tar -x --keep-directory-symlink -C /; mkdir -p /boot/grub
            echo "GRUB_TIMEOUT=0 GRUB_TERMINAL=console GRUB_CMDLINE_LINUX='$(cat /proc/cmdline)'" > /etc/default/grub
            grub-mkconfig -o /boot/grub/grub.cfg; sync"""
        with open(f"{files}/kernels.tar", "rb") as archive:
            bed.shell(host, script, archive.fileno())
    shutil.copy(f"{files}/{keys}.fd", bed.path(host, "efivars.new"))
    os.rename(bed.path(host, "efivars.new"), bed.path(host, "efivars"))


def update_programs(bed, build, nodes):
    """Replaces the programs of running nodes and restarts their daemons. VMs keep running."""
    units = " ".join(f"quorate-{name}" for name in DAEMONS)

    def update(node):
        with tempfile.TemporaryFile() as file:
            with tarfile.open(fileobj=file, mode="w") as archive:
                write_programs(archive, build)
            file.flush()
            os.lseek(file.fileno(), 0, os.SEEK_SET)
            bed.shell(node, f"tar -x -m -C /; sync -f /; systemctl restart {units}", file.fileno())

    on_each(nodes, update)

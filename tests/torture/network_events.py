"""A4: a TCP connection to a VM lasts through migrations and changes of the firewall and the network."""
import contextlib
import itertools
import subprocess
import threading
import time

import settle
from availability import holds_within
from events import event
from model import EVENT_ADDRESS

FLOWS_S = 30  # TCP retransmits after 0.2 s and doubles that, so a gap of 12 s can last 25 s
DROPPED_PORT = 9
REPORT_S = 2  # until the hosts have applied a change, and the observers have reported what they saw before
CLIENT_ADDRESS = "10.77.0.203/24"
ADD_CLIENT = """ip netns add client; mtu=$(cat "/sys/class/net/$0/mtu")
ip link add client0 mtu "$mtu" master "$0" up type veth peer name eth0 mtu "$mtu" netns client
ip -n client address add "$1" dev eth0; ip -n client link set eth0 up"""
REMOVE_CLIENT = "ip link delete client0 || true; ip netns delete client || true"
# The guest's port 7000 responds to each byte. The client prints a line for each response, and never connects again.
CLIENT = """
import socket, sys, time
for attempt in range(30):
    try:
        link = socket.create_connection((sys.argv[1], 7000), 2)
        break
    except OSError:
        time.sleep(1)
link.settimeout(None)
while link.send(b"x") and link.recv(999):
    print(flush=True)
    time.sleep(0.1)
"""


class Connection:
    def __init__(self, cluster, node):
        words = ("exec", node, "--", "ip", "netns", "exec", "client", "python3", "-ISc", CLIENT, EVENT_ADDRESS)
        self.client = subprocess.Popen(cluster.command(*words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                       stderr=subprocess.DEVNULL)
        self.responses = 0
        threading.Thread(target=self.count, daemon=True).start()

    def count(self):
        for _ in self.client.stdout:
            self.responses += 1

    def flows(self, seconds=FLOWS_S):
        wanted = self.responses + 10
        return holds_within(seconds, lambda: self.responses > wanted)

    def close(self):
        self.client.terminate()
        self.client.wait()


class Changes:
    """Each method is something that an administrator does, and that has to leave the connection alone."""

    def __init__(self, run, vmid):
        self.run, self.vmid = run, vmid

    @property
    def node(self):
        return self.run.world.node_of(self.vmid)

    def change_vm(self, method, path, **parameters):
        self.run.change(method, f"/nodes/{self.node}/qemu/{self.vmid}/{path}", **parameters)

    def migrate(self, target):
        self.change_vm("POST", "migrate", target=target, online=1)
        self.run.await_that(f"VM {self.vmid} runs on {target}",
                            lambda: settle.executes(self.run.world, self.vmid) == target == self.node
                            and self.run.is_protected(self.vmid))

    def migrate_away(self):
        self.migrate(self.run.nodes[1])

    def migrate_back(self):
        self.migrate(self.run.node)

    def add_vm_rule(self):
        self.change_vm("POST", "firewall/rules", type="in", action="DROP", proto="tcp", dport=25, enable=1)

    @contextlib.contextmanager
    def unfiltered(self, vmids):
        """Packets that pass a DROP rule while the firewall is off are no violation. Earlier ones stay on record."""
        packets, keys = self.run.world.observers.packets, [(vmid, DROPPED_PORT) for vmid in vmids]
        earlier = {key: packets[key] for key in keys if key in packets}
        try:
            yield
        finally:
            time.sleep(REPORT_S)
            for key in keys:
                packets.pop(key, None)
            packets.update(earlier)

    def restart_vm_firewall(self):
        with self.unfiltered([self.vmid]):
            for enable in (0, 1):
                self.change_vm("PUT", "firewall/options", enable=enable)

    def restart_cluster_firewall(self):
        with self.unfiltered(list(self.run.world.vms)):
            for enable in (0, 1):
                self.run.change("PUT", "/cluster/firewall/options", enable=enable)

    def restart_network_daemon(self):
        self.run.change("POST", f"/nodes/{self.node}/services/pve-firewall/restart")

    def apply_sdn(self):
        self.run.change("PUT", "/cluster/sdn")

    def change_boot_order(self):
        self.change_vm("PUT", "config", boot="order=net0;virtio0")

    def limit_rate(self):
        nic = self.run.cluster.get(f"/nodes/{self.node}/qemu/{self.vmid}/config", current=1)["net0"]
        self.change_vm("PUT", "config", net0=f"{nic},rate=10")

    def detach_port(self):
        """As `ifdown` and `ifup` of its bridge do."""
        self.run.shell([self.node], 'ip link set "tap$0i0" nomaster', self.vmid)


def draw_changes(dice, changes):
    others = [changes.add_vm_rule, changes.restart_vm_firewall, changes.restart_cluster_firewall,
              changes.restart_network_daemon, changes.apply_sdn, changes.change_boot_order, changes.limit_rate,
              changes.detach_port]
    dice.shuffle(others)
    return list(itertools.chain(others[:3], [changes.migrate_away], others[3:6], [changes.migrate_back], others[6:]))


def filter_vnet(run):
    path = "/cluster/sdn/vnets/inner/firewall"
    run.change("POST", f"{path}/rules", type="forward", action="DROP", proto="tcp", dport=25, enable=1)
    run.afterwards("DELETE", f"{path}/rules/0")
    run.change("PUT", f"{path}/options", enable=1)
    run.afterwards("PUT", f"{path}/options", enable=0)


@event("bridge", "vnet", "filtered_vnet")
def open_connection(run):
    bridge, client_node = "vmbr0" if run.variant == "bridge" else "inner", run.nodes[-1]
    if run.variant == "filtered_vnet":
        filter_vnet(run)
    vmid, = run.create_vms(run.linux() | {"bridge": bridge, "firewall": True})
    with contextlib.ExitStack() as stack:
        stack.callback(run.shell, [client_node], REMOVE_CLIENT)
        run.shell([client_node], ADD_CLIENT, bridge, CLIENT_ADDRESS)
        connection = stack.enter_context(contextlib.closing(Connection(run.cluster, client_node)))
        run.await_that(f"a connection to VM {vmid} works", lambda: connection.flows(5), 90)
        for change in draw_changes(run.dice, Changes(run, vmid)):
            with run.fault(change.__name__, vmid=vmid, planned=True, harmless=True):
                change()
            if not connection.flows():
                run.world.violations.append((15, f"the TCP connection to VM {vmid} has broken after {change.__name__}"))
                return

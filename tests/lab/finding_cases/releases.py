"""Findings during an upgrade from the latest release. Each case continues with the cluster of the one before."""
from finding_proof import case, edit, lab, on, see, until, whole

DATABASE, IMAGE = "/var/lib/pve-cluster", "/var/lib/vz/image"
UPGRADED = "/var/lib/quorate/upgraded"  # see lab_use_two_releases in lib.sh


def reboot_after(node, script):
    on(node, f"{script}; sync")
    lab("power", "reset", node)
    until(node, "test -e /etc/pve/.members")


def upgrade(node):
    reboot_after(node, f"touch {UPGRADED}")
    whole()


@case("releases", "version/option")
def new_option():
    upgrade("node2")
    on("node2", "echo 'summary-schedule: daily' >> /etc/pve/datacenter.cfg")
    found = see("version/option")
    edit("node2", "/etc/pve/datacenter.cfg", "/^summary-schedule/d")
    found.ends(becomes="version")


@case("releases", "version/too-old")
def image_from_before_the_upgrade():
    on("node3", f"systemctl stop quorate-cfsd; cp -a {DATABASE} {IMAGE}")
    for node in ("node3", "node1", "node2"):
        upgrade(node)
    until("node1", "pvecm status | grep 'Cluster version' && ! pvecm status | grep 'waits for'")
    reboot_after("node3", f"systemctl stop quorate-cfsd; rm -r {UPGRADED} {DATABASE}/*; cp -a {IMAGE}/. {DATABASE}")
    found = see("version/too-old", node="node3")
    upgrade("node3")
    found.ends()

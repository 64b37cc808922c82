"""old-cluster.py DIRECTORY [--OPTION VALUE]...: an invented Proxmox VE cluster, as DIRECTORY/pve and DIRECTORY/config.db.

Runs on a lab node. The options are added to every VM.
"""
import base64
import json
import pathlib
import shutil
import sqlite3
import subprocess
import sys

top = pathlib.Path(sys.argv[1])
options = zip(sys.argv[2::2], sys.argv[3::2], strict=True)
common = "memory: 32\n" + "".join(f"{key[2:]}: {value}\n" for key, value in options)
password = subprocess.check_output(["openssl", "passwd", "-5", "lab-only-word"], text=True).strip()

vms = {
    "node1/100": "onboot: 1\nvirtio0: shared:100/vm-100-disk-0.raw,size=1M\n",
    "node2/101": "virtio0: local:101/vm-101-disk-0.raw,size=1M\n",
    "node3/103": "machine: pc-q35-99.0\n",
    "node3/104": "virtio0: remote:vm-104-disk-0,size=1M\n",
    "node3/105": "ide2: shared:105/vm-105-cloudinit.qcow2,media=cdrom\n",
    "node3/106": "name: plain\n",
    "node2/107": "onboot: 1\n",
    "node1/108": "virtio0: local:108/vm-108-disk-0.raw,size=1M\n",
    "node3/109": "cpu: custom-gone\n",
    "node3/110": "virtio0: nas:110/vm-110-disk-0.raw,size=1M\n",
}
files = {f"nodes/{name.replace('/', '/qemu-server/')}.conf": common + text for name, text in vms.items()} | {
    "nodes/node3/lxc/200.conf": "arch: amd64\nonboot: 1\nrootfs: shared:200/vm-200-disk-0.raw,size=8G\n",
    "nodes/node1/pve-ssl.pem": "old\n",
    "nodes/node2/lrm_status": '{"mode":"active","state":"active"}',
    "corosync.conf": "totem {\n  cluster_name: old\n}\n",
    "pve-root-ca.pem": "old\n",
    "priv/authkey.key": "old\n",
    "datacenter.cfg": "keyboard: de\nfuture: 1\nwebauthn: id=lab.test\nha: shutdown_policy=migrate\n",
    "storage.cfg": "dir: local\n\tpath /var/lib/vz\n\tcontent iso,images\n\n"
                   "dir: shared\n\tpath /mnt/shared\n\tcontent images,backup\n\tshared 1\n\n"
                   "nfs: nas\n\tserver 127.0.0.1\n\texport /vms\n\tcontent images\n\tdisable\n\n"
                   "pbs: vault\n\tdatastore main\n\tserver 127.0.0.1\n\tcontent backup\n\tusername root@pam\n\n"
                   "zfs: remote\n\tportal 127.0.0.1\n\ttarget iqn.a\n\tpool tank\n\tblocksize 4k\n\tiscsiprovider LIO\n",
    "user.cfg": "user:root@pam:1:0::::::\nuser:ann@pve:1:0:Ann:::::\ntoken:ann@pve!ci:0:0::\n\ngroup:ops:ann@pve::\n\n"
                "role:Watch:VM.Audit,VM.Monitor:\n\nacl:1:/:@ops:Watch:\n",
    "priv/shadow.cfg": f"ann:{password}:\n",
    "priv/token.cfg": "ann@pve!ci 11111111-2222-4333-8444-555555555555\n",
    "priv/tfa.cfg": "{}\n",
    "ha/resources.cfg": "vm: 101\n\tgroup front\n\tstate started\n\nct: 200\n\tstate started\n",
    "ha/groups.cfg": "group: front\n\tnodes node2:2,node1:1\n",
    "ha/rules.cfg": "resource-affinity: apart\n\taffinity negative\n\tresources ct:200,vm:101\n",
    "ha/manager_status": '{"master_node":"node1","service_status":{"vm:101":{"uid":"a","node":"node2","state":"started"}}}',
    "ha/crm_commands": "",
    "replication.cfg": "local: 101-0\n\ttarget node1\n\tschedule */1\n\nlocal: 200-0\n\ttarget node1\n",
    "jobs.cfg": "vzdump: often\n\tschedule *:*:0/10\n\tvmid 106\n\tstorage shared\n\n"
                "vzdump: offsite\n\tschedule yearly\n\tall 1\n\tstorage vault\n\n"
                "vzdump: everything\n\tschedule yearly\n\tall 1\n\tstorage shared\n\n"
                "realm-sync: directory\n\trealm ldap\n\tschedule daily\n",
    "vzdump.cron": '# cluster wide vzdump cron schedule\n\nPATH="/usr/sbin:/usr/bin:/sbin:/bin"\n',
    "firewall/cluster.fw": "[OPTIONS]\nenable: 1\n",
    "firewall/104.fw": "[RULES]\nIN ACCEPT -source +missing\n",
    "firewall/106.fw": "[RULES]\nIN ACCEPT -source +sdn/desks-all -p tcp -dport ssh\n"
                       "IN ACCEPT -source local_network -p gre\n"
                       "IN ACCEPT -source +management\nIN ACCEPT -source +sdn/guest-ipam-106\n",
    "status.cfg": "influxdb: graphs\n\tport 8089\n\tserver 127.0.0.1\n",
    "notifications.cfg": "matcher: errors\n\tmatch-severity error\n\ttarget mail-to-root\n\n"
                         "webhook: chat\n\tmethod post\n\turl http://127.0.0.1/{{#each fields}}\n",
    "sdn/zones.cfg": "simple: office\n\tipam pve\n",
    "sdn/vnets.cfg": "vnet: desks\n\tzone office\n\nvnet: stray\n\tzone gone\n",
    "sdn/.running-config": '{"version":3,"zones":{"ids":{"office":{"type":"simple","ipam":"pve"}}},'
                           '"vnets":{"ids":{"desks":{"type":"vnet","zone":"office"}}},"subnets":{"ids":{}},"controllers":{"ids":{}}}',
}

top.mkdir(parents=True)
database = sqlite3.connect(top / "config.db")
database.execute("CREATE TABLE tree (inode INTEGER PRIMARY KEY, parent, version, writer, mtime, type, name, data BLOB)")
database.execute("INSERT INTO tree VALUES (0, 0, 1, 0, 0, 8, '__version__', NULL)")
inodes = {pathlib.Path("."): 0}
for name, text in files.items():
    path = pathlib.Path(name)
    (top / "pve" / path).parent.mkdir(parents=True, exist_ok=True)
    (top / "pve" / path).write_text(text)
    for entry in [*reversed(path.parents), path]:
        if entry not in inodes:
            inodes[entry] = len(inodes)
            kind, data = (8, text.encode() or None) if entry == path else (4, None)
            row = (inodes[entry], inodes[entry.parent], kind, entry.name, data)
            database.execute("INSERT INTO tree VALUES (?, ?, 1, 0, 0, ?, ?, ?)", row)
database.commit()

# Two variants with second factors: in the present format, and in the line format.
point = {"curve": "SECP256R1", "x": list(range(32)), "y": list(range(32))}
key = {"cred_id": [1, 2, 3], "cred": {"type_": "ES256", "key": {"EC_EC2": point}}, "counter": 1}
oath = base64.b64encode(b'{"keys":"JBSWY3DPEHPK3PXP"}').decode()
factors = {
    "keys": json.dumps({"users": {"ann@pve": {"webauthn": [{"id": "a", "entry": key}]},
                                  "root@pam": {"yubico": [{"id": "b", "entry": "c"}]}}}),
    "lines": f"ann@pve:oath:{oath}\n",
}
for name, text in factors.items():
    shutil.copytree(top / "pve", top / name)
    (top / name / "priv/tfa.cfg").write_text(text)
    (top / name / "priv/shadow.cfg").write_text(f"ann:{password}:\nbob:{password}:\n")
    (top / name / "user.cfg").write_text("user:root@pam:1:0::::::\nuser:ann@pve:1:0:::::x:\nuser:bob@pve:1:0:::::x:\n")

(top / "pve/local").symlink_to("nodes/node1")
(top / "pve/.members").write_text("{}")
disk = pathlib.Path("/mnt/shared/images/100/vm-100-disk-0.raw")
disk.parent.mkdir(parents=True, exist_ok=True)
disk.write_bytes(bytes(1 << 20))

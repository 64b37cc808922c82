#!/usr/bin/env python3
"""What people's scripts do with python3-proxmoxer, on a running node.

Usage: with_proxmoxer.py HOST:PORT PASSWORD NODE    (prints TAP)
"""
import os
import sys
import tempfile
import time
import warnings

import proxmoxer
from proxmoxer.backends.https import AuthenticationError
from proxmoxer.core import ResourceException

warnings.filterwarnings("ignore")  # the certificate is the cluster's own
host, password, node = sys.argv[1:]
count = failed = 0


def ok(good, name, got=None):
    global count, failed
    count += 1
    failed += not good
    print("%s %d - proxmoxer: %s" % ("ok" if good else "not ok", count, name), flush=True)
    if not good:
        print("#   got: %r" % (got,))


def refused(call, *words):
    """The reason that a call is refused for, if it has all of these words."""
    try:
        return False, call()
    except (ResourceException, AuthenticationError) as error:
        text = str(error)
        return all(word in text for word in words), text


def wait(upid, seconds=60):
    until = time.time() + seconds
    while time.time() < until:
        status = api.nodes(node).tasks(upid).status.get()
        if status["status"] == "stopped":
            return status["exitstatus"]
        time.sleep(0.5)
    return "not ended"


good, text = refused(lambda: proxmoxer.ProxmoxAPI(host, user="root@pam", password="wrong",
                                                  verify_ssl=False, timeout=60), "authenticate")
ok(good, "a wrong password is an AuthenticationError", text)

api = proxmoxer.ProxmoxAPI(host, user="root@pam", password=password, verify_ssl=False, timeout=60)
version = api.version.get()
ok(int(version["release"].split(".")[0]) >= 8, "a version that clients take", version)
ok(isinstance(api.cluster.nextid.get(), str), "nextid is a string")
vmid = int(api.cluster.nextid.get())

upid = api.nodes(node).qemu.create(vmid=vmid, name="client", memory=64, args="-boot reboot-timeout=-1")
ok(len(upid.split(":")) == 9, "create answers with a UPID of nine parts", upid)
ok(wait(upid) == "OK", "which ends well")
good, text = refused(lambda: api.nodes(node).qemu.create(vmid=vmid, memory=64), "already exists")
ok(good, "the same id again: 'already exists'", text)

rows = [row for row in api.cluster.resources.get(type="vm") if row["vmid"] == vmid]
ok(rows and rows[0]["node"] == node and rows[0]["template"] == 0, "resources has it", rows)
ok(api.nodes(node).qemu(vmid).config.put(description="by a script") is None, "PUT config answers null")
ok(api.nodes(node).qemu(vmid).config.get()["description"].strip() == "by a script", "and is done")

api.pools.post(poolid="clients")
api.pools.put(poolid="clients", vms=str(vmid))
pools = api.pools.get(poolid="clients")
ok(len(pools) == 1 and pools[0]["members"][0]["vmid"] == vmid, "pools?poolid: one, with members", pools)

ok(wait(api.nodes(node).qemu(vmid).status.start.post()) == "OK", "start")
ok(api.nodes(node).qemu(vmid).status.current.get()["status"] == "running", "it runs")
ok(wait(api.nodes(node).qemu(vmid).status.stop.post()) == "OK", "stop")
api.pools.put(poolid="clients", vms=str(vmid), delete=1)
api.pools.delete(poolid="clients")
ok(wait(api.nodes(node).qemu(vmid).delete()) == "OK", "delete")
good, text = refused(lambda: api.nodes(node).qemu(vmid).config.get(), "500", "does not exist")
ok(good, "gone: 500 and 'does not exist'", text)
good, text = refused(lambda: api.nodes(node).qemu.create(vmid=vmid, memory="much"), "400", "Parameter verification failed")
ok(good, "a bad parameter: 400 with the known reason", text)

with tempfile.NamedTemporaryFile(suffix=".iso") as file:
    file.write(b"CD" * 100000)
    file.flush()
    upid = api.nodes(node).storage("local").upload.post(content="iso", filename=open(file.name, "rb"))
    ok(wait(upid) == "OK", "upload an image", upid)
    volume = "local:iso/" + os.path.basename(file.name)
    rows = [row for row in api.nodes(node).storage("local").content.get(content="iso") if row["volid"] == volume]
    ok(rows and rows[0]["size"] == 200000, "it is there, whole", rows)
    api.nodes(node).storage("local").content.delete(volume)

# Ansible's firewall module moves a new rule from the top to its position.
rules = api.nodes(node).firewall.rules
for pos, action in enumerate(("ACCEPT", "DROP")):
    rules.post(type="in", action=action, pos=pos)
ok(rules("0").get()["action"] == "DROP", "a new firewall rule comes first", rules.get())
for _ in range(2):
    rules("0").delete()

# What exporters and inventories ask, one after the other.
for path in ("cluster/status", "cluster/resources", "cluster/tasks", "nodes", "pools", "storage",
             "cluster/ha/status/current", "nodes/%s/status" % node, "nodes/%s/qemu" % node,
             "nodes/%s/lxc" % node, "nodes/%s/storage" % node, "nodes/%s/network" % node):
    answer = api(path).get()
    ok(answer is not None and "null" not in repr(answer) and "None" not in repr(answer),
       "GET %s has no nulls" % path, answer)
print("1..%d" % count)
sys.exit(failed > 0)

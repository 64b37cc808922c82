#!/bin/bash
# A running VM keeps its CPU through migration, hibernation and snapshots, and a node that lacks a part of it is refused.
# All lab nodes have the same CPU, so node3 is made to offer less by editing what it has cached about its QEMU.
# tests/host/kvm.sh has hosts whose CPUs differ.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"

lab_up 3 --profile steady
cpu_of() { # NODE VMID: all CPUID words and the identity of the VM's last vCPU
    on "$1" python3 -c '
import json, socket, sys
s = socket.socket(socket.AF_UNIX); s.connect(f"/var/run/qemu-server/{sys.argv[1]}.qmp"); f = s.makefile("rw"); f.readline()
def call(name, **arguments):
    print(json.dumps({"execute": name, "arguments": arguments}), file=f, flush=True)
    return next(m["return"] for m in map(json.loads, f) if "event" not in m)
call("qmp_capabilities")
path = call("query-cpus-fast")[-1]["qom-path"]
for name in "aes", "vendor", "family", "model", "stepping", "model-id", "level", "xlevel":
    print(name, call("qom-get", path=path, property=name))
print([word["features"] for word in call("qom-get", path=path, property="feature-words")])' "$2"
}
set_model() { on node1 sh -c "mkdir -p /etc/pve/virtual-guest; printf '$1' > /etc/pve/virtual-guest/cpu-models.conf"; caught_up node2; }
quietly() { on "$@" > "/tmp/$LAB_NAME.out" 2>&1 || { sed 's/^/# /' "/tmp/$LAB_NAME.out"; rm "/tmp/$LAB_NAME.out"; return 1; }; rm "/tmp/$LAB_NAME.out"; }

# --- a custom model that changes ----------------------------------------------------------------------
set_model 'cpu-model: web\n\treported-model qemu64\n\tflags +aes\n'
guest_create_idle node1 100 --cpu custom-web --cores 2 --vcpus 1 --hotplug cpu > /dev/null && quietly node1 qm start 100
first=$(cpu_of node1 100); is "$first" "aes True*" "a VM starts with a custom model"
set_model 'cpu-model: web\n\treported-model kvm64\n\tflags -aes\n'
quietly node1 qm set 100 --vcpus 2 && quietly node1 qm migrate 100 node2 --online; ok "the model changes; the VM gets a vCPU and migrates"
same "$(cpu_of node2 100)" "$first" "with the CPU that it started with"
set_model ''
quietly node2 qm suspend 100 --todisk && quietly node2 qm start 100; ok "the model is removed; the VM hibernates and resumes"
same "$(cpu_of node2 100)" "$first" "with the same CPU"
quietly node2 qm stop 100

# --- the host's CPU -----------------------------------------------------------------------------------
soon 60 "best common model: x86-64-v[34]*node3: *" "pvecm cpu shows the best common model" on node1 pvecm cpu
within 60 on node3 test -e /run/quorate/cpu-offer-tcg
on node3 python3 -c '
import json, pathlib, subprocess
cache = pathlib.Path("/run/quorate/cpu-offer-tcg")
identity, text = cache.read_text().split("\n", 1)
offer = json.loads(text)
offer["features"] = " ".join(name for name in offer["features"].split() if name != "aes")
offer["absent"] += " aes"
# QEMU would also report AES as unavailable for each model that includes it.
commands = [{"execute": "qmp_capabilities"}]
commands += [{"execute": "query-cpu-model-expansion", "id": name, "arguments": {"type": "static", "model": {"name": name}}}
             for name in offer["models"]]
qemu = subprocess.run("qemu-system-x86_64 -machine none -accel tcg -nodefaults -display none -qmp stdio".split(), text=True,
                      input="".join(map(json.dumps, [*commands, {"execute": "quit"}])), capture_output=True, check=True)
for answer in map(json.loads, qemu.stdout.splitlines()):
    if answer.get("return") and answer["return"]["model"]["props"]["aes"]:
        offer["models"][answer["id"]] = " ".join([*offer["models"][answer["id"]].split(), "aes"])
cache.write_text(f"{identity}\n{json.dumps(offer)}")'
lab daemon restart node3 schedd
lower=x86-64-v2
grep -q GenuineIntel /proc/cpuinfo && lower=Nehalem-v1 # no AMD model has that level without AES
soon 60 "best common model: $lower?best vendor-neutral model: x86-64-v2?node1*node3: *lacks aes" \
    "and a lower one when a node lacks AES" on node1 pvecm cpu

on node1 qm create 101 --memory 32 --cpu host --virtio0 shared:1,format=qcow2 > /dev/null && quietly node1 qm start 101
first=$(cpu_of node1 101); is "$first" "aes True*" "a VM starts with the host's CPU"
is "$(on node1 qm migrate 101 node3 --online 2>&1)" "*node 'node3' lacks the CPU feature aes*" "a migration names what the target lacks"
is "$(on node1 qm migrate 101 node3 --online --dry-run 2>&1)" "*node 'node3' lacks the CPU feature aes*" "so does a dry run"
quietly node1 qm snapshot 101 saved --vmstate 1 && quietly node1 qm migrate 101 node2 --online; ok "it migrates to an equal node"
same "$(cpu_of node2 101)" "$first" "with the same CPU"
quietly node2 qm rollback 101 saved && within 30 guest_runs_on 101 node2; ok "it is rolled back there"
same "$(cpu_of node2 101)" "$first" "to the same CPU"

# A saved state from a node without AES.
quietly node2 qm suspend 101 --todisk
on node2 sh -c 'conf=/etc/pve/qemu-server/101.conf; text=$(sed "0,/,+aes,/s//,/" $conf) && echo "$text" > $conf'
quietly node2 qm start 101
is "$(cpu_of node2 101)" "aes False*" "a node does not add its further features to a saved CPU"
quietly node2 qm migrate 101 node3 --online; ok "and that VM can migrate to the node without AES"
quietly node3 qm stop 101 && quietly node3 qm migrate 101 node1 && quietly node1 qm start 101

quietly node1 ha-manager add vm:101 && within 90 ha_has_started node1 101; ok "the VM is under HA"
on node1 ha-manager crm-command node-maintenance enable node2 > /dev/null
on node1 ha-manager crm-command node-maintenance enable node1 > /dev/null
soon 60 "*node 'node3' lacks the CPU feature aes*" "HA does not choose a node that lacks a feature" on node1 ha-manager explain vm:101
on node1 ha-manager crm-command node-maintenance disable node2 > /dev/null
within 90 ha_has_started node2 101; ok "it migrates the VM to the other one"
same "$(cpu_of node2 101)" "$first" "with the same CPU"

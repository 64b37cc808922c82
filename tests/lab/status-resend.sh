#!/bin/bash
# A node that has missed a member's status keys asks for them, and a node that is asked sends its keys again.
# A removal reaches a node that was away, and so does the announcement that Corosync stops.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady

set_key() { # TEXT
    on node2 python3 -c 'import json, socket, sys
cfsd = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
cfsd.connect("/run/quorate/cfs.sock")
for request in {"op": "hello", "program": "test", "version": 1}, {"id": 1, "op": "status.set", "key": "test-key", "text": sys.argv[1]}:
    cfsd.send(json.dumps(request).encode())
    assert "ok" in json.loads(cfsd.recv(65536))' "$1"
}
count_keys() { on node1 grep -c test-key /etc/pve/.version || true; }
for restart in : "unit node2 restart quorate-cfsd"; do
    set_key 1
    soon 30 1 "node1 gets a key" count_keys
    unit node2 stop corosync && $restart && within 30 set_key "" && unit node2 start corosync
    soon 30 0 "and loses it if node2 has removed it while disconnected" count_keys
done

node2_seen_by_node1() {
    on node1 python3 -c 'import json, socket
cfsd = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
cfsd.connect("/run/quorate/cfs.sock")
for request in {"op": "hello", "program": "test", "version": 1}, {"id": 1, "op": "members"}:
    cfsd.send(json.dumps(request).encode())
    response = json.loads(cfsd.recv(65536))
print(response["ok"]["nodelist"]["node2"])'
}
for round in 1 2 3; do
    within 60 lab_is_whole
    on node1 sh -c 'pid=$(pgrep -o -x corosync); kill -STOP $pid; sleep 0.8; kill -CONT $pid' &
    unit node2 stop corosync
    wait $!
    soon 10 "*'online': 0, 'restarting': 1*" "a Corosync that stops while the token is late is not taken for a power cut ($round)" \
        node2_seen_by_node1
    unit node2 start corosync
done
within 60 lab_is_whole

unit node2 stop quorate-cfsd

# In the place of node2's daemon: a member of the group from which nothing arrives.
said=$(on node2 timeout 60 python3 -uc 'import json, struct
from ctypes import *
cpg, handle, messages = CDLL("libcpg.so.4"), c_uint64(), []
@CFUNCTYPE(None, c_uint64, c_void_p, c_uint32, c_uint32, c_void_p, c_size_t)
def deliver(handle, group, node, pid, data, length):
    messages.append(json.loads(string_at(data, length)))
def wait_for(field, value):
    messages.clear()
    while not any(message.get(field) == value for message in messages):
        cpg.cpg_dispatch(handle, 1)
    print(value)
group, request = b"quorate-status-1", create_string_buffer(b"{\"resend\":1}")
assert cpg.cpg_initialize(byref(handle), (c_void_p * 2)(cast(deliver, c_void_p), None)) == 1
assert cpg.cpg_join(handle, struct.pack("I128s", len(group), group)) == 1
wait_for("resend", 2)
assert cpg.cpg_mcast_joined(handle, 2, struct.pack("PN", addressof(request), len(request.value)), 1) == 1
wait_for("unpacks", 1)
wait_for("key", "quorate-version")' | xargs)
is "$said" "2*" "node1 asks the silent member for its keys"
same "$said" "2 1 quorate-version" "and sends its own again on request"

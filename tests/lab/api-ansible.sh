#!/bin/bash
# Ansible's modules and inventory, unchanged, against a running node.
. "$(dirname "$0")/lib.sh"
clients=$(cd "$(dirname "$0")/../api" && pwd)
[ -n "$(type -p ansible-playbook)" ] || lab_skip "ansible is missing: tools/deps clients"
lab_up 1

# Each task of the playbook is a test; the first that fails ends it.
played=$(on node1 env PROXMOX_HOST=127.0.0.1:8006 PROXMOX_PASSWORD="$(lab password)" NODE=node1 \
    GUEST_ARGS="$(guest_boot)" LC_ALL=C.UTF-8 ansible-playbook -i localhost, \
    -e ansible_python_interpreter=/usr/bin/python3 "$clients/with_ansible.yml" 2>&1)
ok "the playbook runs to its end"
while IFS= read -r line; do
    case $line in
        "TASK ["*) task=${line#"TASK ["} task=${task%%]*} ;;
        "ok:"* | "changed:"*) true; ok "$task" ;;
        "fatal:"* | "failed:"* | "ERROR!"*) false; ok "${task:-the playbook}"; echo "# $line" ;;
    esac
done <<< "$played"

on node1 qm create 101 --name listed --memory 64 --tags "web;test"
# With a CA bundle in the environment, python3-requests checks certificates though it is told not to.
listed=$(on node1 env -u REQUESTS_CA_BUNDLE -u CURL_CA_BUNDLE PROXMOX_URL=https://127.0.0.1:8006 PROXMOX_PASSWORD="$(lab password)" \
    LC_ALL=C.UTF-8 ansible-inventory -i "$clients/inventory.proxmox.yml" --list 2>&1)
same "$(jq -c '[.proxmox_all_stopped.hosts, (._meta.hostvars.listed | .proxmox_memory, .proxmox_tags_parsed)]' <<< "$listed" 2>&1)" \
    '[["listed"],"64",["test","web"]]' "the inventory lists a guest with its facts"

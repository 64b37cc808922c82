#!/usr/bin/env python3
"""round-trip.py SEED ROUNDS: property test of the round-trip guard, run as root on a lab node.

For every string parameter of every method in the API's own OpenAPI description: call the method with a valid
value, then ROUNDS times with a line break, separator, control or invisible character put into that value.
  - A refused request must leave every configuration file as it was.
  - An accepted value must be read back unchanged, no other field may differ, and no file may gain a forged line.
The files are restored after each call. Prints each violation, then a summary.
"""

import http.client
import json
import os
import random
import re
import socket
import sys
import time
import urllib.parse

SEED, ROUNDS = int(sys.argv[1]), int(sys.argv[2])
BREAKS = ["\n", "\r\n", "\n\t", "\n\n", "\r", "\x0b", "\x0c", "\x85", "\u2028", "\u2029"]
INVISIBLE = ["\u200b", "\ufeff", "\u00a0", "\u3000", "\u202e", "\u00ad", "\x01", "\x1b", "\x7f"]
SEPARATORS = [",", ";", ":", "=", " ", "\t", "#", "%0A", "%", '"', "\\", "[", "!", "/"]
FORGED = ["forged: 1", "forged 1", "[forged]", "user:forged@pve:1:0::::::", "dir: forged"]

# These would stop the node, change its cluster or contact a server: a user without rights calls them.
UNPRIVILEGED = re.compile(
    r"^/cluster/config|/status(/|$)|/services/|/(download-url|query-url-metadata|sync|scan|migrate|openid|fence)"
    r"|all$|/bulk-action|arm-ha|(proxy|shell|websocket)$|/(password|time|hosts|dns|monitor|template)$"
)
NOT_CALLED = ("/events", "/openapi", "/access/ticket")  # a stream; no parameters; three seconds per failed login
EXTRA_FILES = ["/etc/network/interfaces.new"]
VOLATILE_FILES = re.compile(r"_status$|/lock/|/crm_commands$|/ha/(timeline|history)|authkey|\.pem$|\.key$")
VOLATILE_FIELDS = {"digest", "meta", "smbios1", "vmgenid", "snaptime", "boot"}
# Lists and property strings: separators have a meaning, and the server writes them in canonical form.
STRUCTURED = re.compile(r"[,;= ]")
LISTS = {"groups", "tags", "content", "nodes", "resources", "privs", "vms", "storage", "registered-tags"}
LISTS |= {"bridge_ports", "bridge_vids", "slaves"}

# Objects that the shell script has created, by the name of the path parameter.
EXISTING = {
    "node": "node1", "vmid": "100", "storage": "extra", "userid": "ada@pve", "tokenid": "tok", "groupid": "ops",
    "roleid": "Own", "poolid": "lab", "realm": "corp", "sid": "vm:101", "rule": "near", "id": "100-0",
    "snapname": "old", "iface": "vmbr7", "cputype": "own", "volume": "extra:iso/a.iso", "group": "grp",
}  # fmt: skip
# Valid values, by parameter name. Other strings get "word".
VALID = {
    "cdrom": "none,media=cdrom,serial=word", "ide0": "none,media=cdrom,serial=word", "sata0": "extra:iso/a.iso,media=cdrom",
    "scsi0": "extra:102/vm-102-disk-0.raw,serial=word,size=1M", "unused0": "extra:102/vm-102-disk-0.raw",
    "virtio0": "extra:102/vm-102-disk-0.raw,size=1M", "net0": "virtio=02:00:00:00:00:01,bridge=vmbr0",
    "cicustom": "user=extra:snippets/word", "smbios1": "serial=word,uuid=00000000-0000-0000-0000-000000000001",
    "hostpci0": "01:00.0,romfile=word", "serial0": "/dev/ttyS0", "cpu": "kvm64,reported-model=word",
    "args": "-name word", "email": "a@example.org", "email_from": "a@example.org", "nameserver": "127.0.0.1",
    "server1": "127.0.0.1", "server2": "127.0.0.1", "groups": "ops", "nodes": "node1", "resources": "vm:101",
    "roles": "Own", "users": "ada@pve", "privs": "VM.Audit", "content": "images", "schedule": "*/5",
    "http_proxy": "http://127.0.0.1:1/word", "base_dn": "dc=word", "bind_dn": "cn=word", "password": "wordword",
    "vms": "100", "size": "+1M", "disk": "scsi0", "target": "node2", "filename": "vm-100-word.raw",
}  # fmt: skip
# What a method needs beyond that.
ARGUMENTS = {
    "POST /nodes/{node}/qemu": {"vmid": "200"},
    "POST /nodes/{node}/qemu/{vmid}/clone": {"newid": "200"},
    "POST /nodes/{node}/qemu/{vmid}/snapshot": {"snapname": "word"},
    "POST /nodes/{node}/network": {"iface": "vmbr8", "type": "bridge"},
    "PUT /nodes/{node}/network/{iface}": {"type": "bridge"},
    "POST /access/users": {"userid": "word@pve"},
    "POST /access/users/{userid}/token/{tokenid}": {"tokenid": "word"},
    "POST /access/domains": {"realm": "word", "type": "ldap", "base_dn": "dc=a", "user_attr": "uid", "server1": "127.0.0.1"},
    "PUT /access/acl": {"path": "/vms/100", "users": "ada@pve"},
    "POST /storage": {"storage": "word", "type": "dir", "path": "/mnt/shared/word"},
    "POST /cluster/ha/resources": {"sid": "vm:100", "state": "ignored"},
    "POST /cluster/ha/rules": {"rule": "word", "type": "node-affinity", "nodes": "node1", "resources": "vm:103"},
    "PUT /cluster/ha/rules/{rule}": {"type": "node-affinity"},
    "PUT /pools": {"poolid": "lab"},
}  # fmt: skip
READ_BACK = {
    "POST /nodes/{node}/qemu": "/nodes/{node}/qemu/{vmid}/config",
    "POST /nodes/{node}/qemu/{vmid}/clone": "/nodes/{node}/qemu/{newid}/config",
    "POST /nodes/{node}/qemu/{vmid}/snapshot": "/nodes/{node}/qemu/{vmid}/snapshot/{snapname}/config",
}


class Socket(http.client.HTTPConnection):
    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(60)
        self.sock.connect("/run/quorate/apid.sock")


def request(verb, path, body=None, user="root@pam"):
    """Returns the status and the data. A task counts as the request's result."""
    link, form = Socket("node"), urllib.parse.urlencode(body or {})
    in_body = verb in ("POST", "PUT")
    url = f"/api2/json{path}" + ("" if in_body else f"?{form}")
    link.request(verb, url, form if in_body else None, {"Quorate-User": user})
    response = link.getresponse()
    text = response.read()
    link.close()
    data = json.loads(text) if text.startswith(b"{") else {}
    data = data.get("data", data)
    if response.status == 200 and isinstance(data, str) and data.startswith("UPID:"):
        status_path = f"/nodes/node1/tasks/{urllib.parse.quote(data, safe='')}/status"
        while (task := request("GET", status_path)[1])["status"] == "running":
            time.sleep(0.02)
        return (200 if task["exitstatus"].startswith(("OK", "WARN")) else 500), None
    return response.status, data


def read_files():
    paths = [f"{top}/{name}" for top, _, names in os.walk("/etc/pve") for name in names if name[0] != "."]
    files = {}
    for path in paths + EXTRA_FILES:
        if not VOLATILE_FILES.search(path) and os.path.isfile(path):
            with open(path, "rb") as file:
                files[path] = file.read()
    return files


def restore(files):
    for path in files.keys() - BASELINE.keys():
        os.unlink(path)
    for path, content in BASELINE.items():
        if files.get(path) != content:
            with open(path, "wb") as file:
                file.write(content)


def fill(template, values):
    return re.sub(r"{([^}]+)}", lambda match: urllib.parse.quote(values.get(match[1], "word"), safe=""), template)


def mutate(value, number):
    """The first mutation forges a line and the second hides a character; later ones are drawn from all kinds."""
    kind = number if number < 2 else random.randrange(4)
    if kind == 0:
        return value + random.choice(BREAKS[:4] if number == 0 else BREAKS) + random.choice(FORGED)
    if kind == 3:
        return random.choice([f'"{value}"', f" {value}", f"{value} ", f"#{value}", f"{value}\n"])
    # A storage's path is created, so it has to stay below the lab's own directory.
    at = random.randint(value.rfind("/") + 1 if value.startswith("/mnt/") else 0, len(value))
    return value[:at] + random.choice(INVISIBLE if kind == 1 else SEPARATORS) + value[at:]


def same_value(name, valid, sent, read):
    if name.startswith("comments"):  # a network interface's comment has no empty lines
        return re.sub(r"\s*\n", "\n", f"{sent}\n", flags=re.ASCII) == read
    if name == "description":  # notes end without white space, and with Unix line ends
        return sent.replace("\r\n", "\n").rstrip() == read.replace("\r\n", "\n").rstrip()
    if name == "schedule":  # blanks around a calendar event have no meaning
        return sent.strip(" \t\r\n\f") == read
    if name in LISTS or STRUCTURED.search(valid):
        return sent == read or set(re.findall(r"[^,;\s]+", sent, re.ASCII)) <= set(re.findall(r"[^,;\s]+", read, re.ASCII))
    return sent == read


class Method:
    def __init__(self, verb, path, description):
        self.verb, self.path, self.name = verb, path, f"{verb} {path}"
        self.user = "eve@pve" if verb == "DELETE" or UNPRIVILEGED.search(path) else "root@pam"
        self.schemas = {p["name"]: p.get("schema", {}) for p in description.get("parameters", [])}
        required = [p["name"] for p in description.get("parameters", []) if p.get("required")]
        for content in description.get("requestBody", {}).get("content", {}).values():
            self.schemas.update(content.get("schema", {}).get("properties", {}))
            required += content.get("schema", {}).get("required", [])
        self.schemas = {name.replace("[n]", "0"): schema for name, schema in self.schemas.items()}
        self.in_path = re.findall(r"{([^}]+)}", path)
        self.base = {name: self.valid(name) for name in required} | ARGUMENTS.get(self.name, {})
        self.writes = verb != "GET" and self.user == "root@pam"
        below = [p for p in API if re.fullmatch(re.escape(path) + r"/{[^}]+}", p) and "get" in API[p]]
        self.read_path = READ_BACK.get(self.name, below[0] if below else path if "get" in API[path] else None)

    def valid(self, name):
        schema = self.schemas[name]
        if name in self.in_path:
            return EXISTING.get(name, "word")
        return str(schema["enum"][0] if "enum" in schema else VALID.get(name, schema.get("minimum", "word")))

    def call(self, name, value):
        """Returns whether it was accepted, and the object as it is read afterwards."""
        values = self.base | {name: value}
        body = {key: text for key, text in values.items() if key not in self.in_path}
        status, _ = request(self.verb, fill(self.path, values), body, self.user)
        if status != 200 or not self.writes:
            return False, None
        read = request("GET", fill(self.read_path, values))[1] if self.read_path else None
        files = read_files()
        for path, content in files.items():
            forged = re.search(rb"^\s*(\[|user:|dir: )?forged", content, re.MULTILINE)
            if forged and "/priv/realm/" not in path:  # a secret there is the whole file
                violations.append(f"{self.name} {name}={value!r}: a forged line in {path}")
        restore(files)
        return True, read if isinstance(read, dict) else None

    def check(self, name):
        valid = self.base.get(name) or self.valid(name)
        accepted, expected = self.call(name, valid) if self.writes else (False, None)
        key = "ide2" if name == "cdrom" else name
        readable = expected is not None and expected.get(key) in (valid, f"{valid}\n")
        counts["parameters"] += 1
        counts["read back"] += readable
        for number in range(ROUNDS if accepted else min(ROUNDS, 2)):
            sent = mutate(valid, number)
            _, read = self.call(name, sent)
            if read is None or expected is None:
                continue
            if readable and not same_value(name, valid, sent, str(read.get(key, ""))):
                violations.append(f"{self.name} {name}={sent!r}: read back as {read.get(key)!r}")
            others = {k for k in read.keys() | expected.keys() if read.get(k) != expected.get(k)} - VOLATILE_FIELDS - {key}
            if others and name not in self.in_path:
                violations.append(f"{self.name} {name}={sent!r}: also changed {sorted(others)}")


random.seed(SEED)
API = request("GET", "/openapi")[1]["paths"]
BASELINE = read_files()
violations = []
counts = {"methods": 0, "parameters": 0, "read back": 0}
for api_path, verbs in sorted(API.items()):
    for api_verb, api_description in sorted(verbs.items()):
        if api_path.endswith(NOT_CALLED):
            continue
        method = Method(api_verb.upper(), api_path, api_description)
        counts["methods"] += 1
        for parameter, parameter_schema in sorted(method.schemas.items()):
            if parameter_schema.get("type") in ("string", "array"):
                method.check(parameter)
        if method.verb != "GET" and (now := read_files()) != BASELINE:
            changed = sorted(path for path in now.keys() | BASELINE.keys() if now.get(path) != BASELINE.get(path))
            violations.append(f"{method.name}: a refused request changed {changed}")
            restore(now)
print(*violations, sep="\n")
print(", ".join(f"{number} {what}" for what, number in counts.items()) + f", {len(violations)} violations")
sys.exit(bool(violations))

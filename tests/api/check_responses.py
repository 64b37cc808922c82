#!/usr/bin/env python3
"""JSON types and status codes of the whole API, on a node of a lab cluster. Prints TAP.

Usage: check_responses.py SOURCE PASSWORD

The script fills the cluster with the requests in populate.txt, then calls every GET method of the OpenAPI document.
It finds the values of path parameters in the list one level up. Each response is compared with the published types in
tests/golden/api/returns.json: "NAME?" is an optional member, and a list of one type is an array of that type.
"""
import fnmatch
import hmac
import http.client
import json
import re
import shlex
import ssl
import sys
import time
import urllib.parse
from pathlib import Path

source, password = Path(sys.argv[1]), sys.argv[2]
published = json.loads((source / "tests/golden/api/returns.json").read_text())
paths = json.loads((source / "docs/reference/openapi.json").read_text())["paths"]
patterns = {name: re.compile(re.sub(r"\{[^}]+\}", "[^/]+", name)) for name in paths}
OBJECTS_PER_LIST = 3
TASK_SECONDS = 120
PACKAGE_ID = "00000000-0000-4000-8000-000000000000"

# Required parameters that are not in the path, and optional ones that change the response.
QUERIES = {
    "*/rrddata": ["timeframe=hour"],
    "*/schedule-analyze": ["schedule=daily"],
    "*/cloudinit/dump": ["type=user"],
    "/cluster/sdn/dry-run": ["node=node1"],
    "/cluster/copies": ["vmid=503"],
    "*/copy-position": ["vmid=503"],
    "*/moved-disks": ["vmid=503"],
    "*/update-package": [f"id={PACKAGE_ID}"],
    "*/update-package-data": [f"id={PACKAGE_ID}&offset=0"],
    "*/vzdump/defaults": ["", "storage=more"],
    "*/feature": ["feature=snapshot"],
    "*/durability": ["volume=500/vm-500-disk-0.raw"],
    "*/disks/list": ["include-partitions=1"],
    "*/disks/usage": ["identity=wwid:none"],
    "/cluster/mapping/???": ["check-node=node1"],
    "/access/users": ["", "full=1"],
    "/pools": ["", "poolid=prod"],
    "/nodes/{node}/qemu": ["", "full=1"],
    "/nodes/{node}/storage": ["", "format=1"],
    "/nodes/{node}/tasks": ["source=all"],
    "/nodes/{node}/qemu/{vmid}/migrate": ["", "target=node2"],
}
# Where a list names its objects otherwise than the path does.
ID_KEYS = ["id", "name", "volid", "userid", "group", "subnet", "service"]
# Where the objects below a path are in another list.
LISTED_BY = {"/cluster/verdict/vms": "/nodes/node1/qemu"}
# Well-formed names of objects that do not exist.
MISSING = {"vmid": "4242", "sid": "vm:4242", "userid": "nobody@pve", "pos": "99", "revision": "999999", "cidr": "192.0.2.99",
           "volume": "local:iso/nothing.iso", "upid": "UPID:node1:00000001:00000001:00000001:x::root@pam:"}


def exceptions():
    """Lines of tests/golden/api/returns-differences: a pattern for a finding, and the reason after the last ': '."""
    lines = (source / "tests/golden/api/returns-differences").read_text().splitlines()
    return [line.rsplit(": ", 1)[0] for line in lines if line and not line.startswith("#")]


class Api:
    def __init__(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.connection = http.client.HTTPSConnection("127.0.0.1", 8006, context=context, timeout=60)
        self.headers = {"Content-Type": "application/x-www-form-urlencoded"}
        self.findings, self.checked, self.lists = set(), set(), {}
        form = urllib.parse.urlencode({"username": "root@pam", "password": password})
        login = self.call("POST", "/access/ticket", form)[1]["data"]
        self.headers |= {"Cookie": "PVEAuthCookie=" + login["ticket"], "CSRFPreventionToken": login["CSRFPreventionToken"]}

    def call(self, verb, path, form=""):
        """Returns status and body, and records what is wrong with them."""
        in_query = verb in ("GET", "DELETE")
        query, content = (form, None) if in_query else ("", form)
        self.connection.request(verb, f"/api2/json{path}?{query}", content, self.headers)
        response = self.connection.getresponse()
        body = json.loads(response.read())
        method = f"{verb} {template_of(path)}"
        if response.status == 200:
            self.checked.add(method)
            self.findings |= {f"{method} {what}" for what in compare("data", body["data"], published.get(method, "any"))}
        elif response.status != (400 if body.get("errors") else 500):
            self.findings.add(f"{method} fails with {response.status}")
        return response.status, body

    def wait(self, upid):
        deadline = time.monotonic() + TASK_SECONDS
        while time.monotonic() < deadline:
            task = self.call("GET", f"/nodes/{upid.split(':')[1]}/tasks/{upid}/status")[1]["data"]
            if task["status"] == "stopped":
                return task["exitstatus"]
            time.sleep(0.1)
        return "timeout"

    def objects(self, path, name):
        """Values for the path parameter that follows this path."""
        path = LISTED_BY.get(path, path)
        if "get" not in paths.get(template_of(path), {}):
            return []
        if path not in self.lists:
            self.lists[path] = self.call("GET", path)[1]["data"]
        rows = self.lists[path] if isinstance(self.lists[path], list) else []
        found = [next((row[key] for key in [name, *ID_KEYS] if key in row), None) for row in rows]
        found = [urllib.parse.quote(str(value), safe=":") for value in found if value not in (None, "current")]
        return found[:1] if name == "node" else found if name in ("vmid", "storage", "userid") else found[:OBJECTS_PER_LIST]

    def expand(self, template):
        """The paths of existing objects that match a path with parameters."""
        found = [""]
        for part in template.split("/")[1:]:
            if part.startswith("{"):
                found = [f"{path}/{value}" for path in found for value in self.objects(path, part[1:-1])]
            else:
                found = [f"{path}/{part}" for path in found]
        return found


def template_of(path):
    matching = [name for name, pattern in patterns.items() if pattern.fullmatch(path)]
    return min(matching, key=lambda name: name.count("{"), default=path)


def type_of(value):
    names = {dict: "object", list: "array", str: "string", int: "integer", float: "number", bool: "true or false"}
    return names.get(type(value), "null")


def compare(place, value, want):
    """Differences between a value and its published type. Members that are not published must not be null."""
    have = type_of(value)
    kind = want if isinstance(want, str) else type_of(want)
    is_flag = kind == "boolean" and have == "integer" and value in (0, 1)
    if kind not in ("any", have) and (kind, have) != ("number", "integer") and not is_flag:
        yield f"{place} is {have}, not {kind}"
    elif have == "array":
        for item in value:
            yield from compare(place + "[]", item, want[0] if kind == "array" else "any")
    elif have == "object":
        members = want if kind == "object" else {}
        yield from (f"{place}.{name} is missing" for name in members if not name.endswith("?") and name not in value)
        for name, member in value.items():
            names = [name, name + "?", re.sub(r"\d+$", "[n]?", name)]
            if member is None:
                yield f"{place}.{name} is null"
            else:
                yield from compare(f"{place}.{name}", member, next((members[key] for key in names if key in members), "any"))


def populate(api):
    for line in (source / "tests/api/populate.txt").read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        verb, path, *pairs = shlex.split(line)
        status, body = api.call(verb, path, urllib.parse.urlencode([tuple(pair.split("=", 1)) for pair in pairs]))
        result = "OK" if status == 200 else body["message"]
        if str(body["data"]).startswith("UPID:"):
            result = api.wait(body["data"])
        if not result.startswith(("OK", "WARNINGS")):
            yield f"{line}: {result}"
    api.lists.clear()


def store_package():
    """What a checked package leaves on a node. tests/lab/update-package.sh makes real ones."""
    directory = Path("/var/lib/quorate/update-packages", PACKAGE_ID)
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "quorate.deb").write_text("content")
    (directory / "check.json").write_text(json.dumps({"installed": "0.4.0", "current": 0, "notes": ["a note"]}))


def member_proof(node):
    """What a member shows to get corosync.conf: an HMAC with its key."""
    return hmac.new(Path("/etc/pve/nodes", node, "pve-ssl.key").read_bytes(), b"proof", "sha256").hexdigest()


def read_everything(api):
    QUERIES["*/sealed-conf"] = [f"node=node2&proof={member_proof('node2')}"]
    for template, verbs in paths.items():
        # A restore of files boots an appliance. tests/lab/file-restore-short.sh checks those responses.
        if "get" not in verbs or template == "/cluster/events" or "/file-restore/" in template:
            continue
        queries = next((forms for pattern, forms in QUERIES.items() if fnmatch.fnmatchcase(template, pattern)), [""])
        bodies = [api.call("GET", path, query)[1] for path in api.expand(template) for query in queries]
        if f"GET {template}" not in api.checked:
            cause = f" ({bodies[0].get('message', '').strip()})" if bodies else ""
            api.findings.add(f"GET {template} was not reached{cause}")


def miss_everything(api):
    """Calls each method with its last path parameter naming no object. POST comes last, because it may create one."""
    for template, verbs in paths.items():
        match = re.fullmatch(r"(.*)/\{([^}]+)\}([^{]*)", template)
        if match is None or match[2] == "node":
            continue
        for parent in api.expand(match[1])[:1]:
            value = "4242-0" if "replication" in template else MISSING.get(match[2], "nothing")
            for verb in sorted(map(str.upper, verbs), key="POST".__eq__):
                if api.call(verb, f"{parent}/{urllib.parse.quote(value, safe=':')}{match[3]}")[0] == 200 and not match[3]:
                    api.findings.add(f"{verb} {template} succeeds without its object")


def report(number, name, problems):
    print("".join(f"# {problem}\n" for problem in problems) + f"{'not ok' if problems else 'ok'} {number} - {name}")
    return bool(problems)


def main():
    api = Api()
    known = [line.replace("[]", "[[]]") for line in exceptions()]

    def new_findings():
        found, api.findings = api.findings, set()
        return sorted(text for text in found if not any(fnmatch.fnmatchcase(text, pattern) for pattern in known))

    failed = report(1, "the cluster is populated", list(populate(api)))
    store_package()
    read_everything(api)
    failed |= report(2, f"the responses of {len(api.checked)} methods have the published types", new_findings())
    miss_everything(api)
    failed |= report(3, "a missing object is an error with status 400 or 500", new_findings())
    print("1..3")
    return failed


if __name__ == "__main__":
    sys.exit(main())

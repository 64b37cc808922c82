"""hidden_vm.py URL HEADER HEADER: calls every GET method of /openapi as two administrators.

The second has NoAccess on one VM. That VM must be in none of her responses, and the other VM must remain in them.
hidden-vm.sh creates both.
"""
import http.client
import itertools
import json
import re
import ssl
import sys
from urllib.parse import quote, urlencode, urlsplit

HIDDEN, OPEN = "7654321", "4242"
DESCRIPTION = re.compile(r"(?i)hidden(name|tag|note|snapshot|alias|comment|job|replica)|10\.77\.0\.199|02:00:00:AB:CD:EF")
# A diff, a task's log or a sentence about both VMs is withheld as a whole.
INDIVISIBLE = re.compile(r"/revisions/|vzdump%3A%3A|upgrade-from|/ha/record")
NOT_CALLED = {
    "/cluster/events",  # a stream, which hidden-vm.sh reads
    "/openapi",
    "/nodes/{node}/apt/update",  # runs apt on all packages of the host, which takes longer than the rest
    # These contact the server that the caller names, and return its response.
    "/nodes/{node}/query-url-metadata", "/nodes/{node}/scan/cifs", "/nodes/{node}/scan/iscsi", "/nodes/{node}/scan/nfs",
}
URL, ADA, EVE = urlsplit(sys.argv[1]), sys.argv[2], sys.argv[3]
connection = http.client.HTTPSConnection(URL.hostname, URL.port, context=ssl._create_unverified_context(), timeout=60)  # noqa: S323, SLF001


def get(header, path):
    connection.request("GET", path if path == "/metrics" else "/api2/json" + path, headers=dict([header.split(": ", 1)]))
    response = connection.getresponse()
    return response.status, response.reason + " " + response.read().decode(errors="replace")


def column(path, name):
    return [str(row[name]) for row in json.loads(get(ADA, path)[1].split(" ", 1)[1])["data"]]


# Values of parameters. A required parameter that is not listed gets the first value of its enum, or else a dummy.
SAMPLES = {
    "node": ["node1"], "vmid": [HIDDEN, OPEN], "guest": [HIDDEN],
    "sid": [f"vm:{HIDDEN}", f"vm:{OPEN}"], "resource": [f"vm:{HIDDEN}"], "storage": ["local", "shared"],
    "id": ["both", "alone", "rest", f"{HIDDEN}-0"], "rule": ["both", "pair"], "poolid": ["both"],
    "zone": ["lab"], "vnet": ["inner"], "ipam": ["pve"], "userid": ["ada@pve"], "first": ["1"], "last": ["1000"],
    "upgrade-from": ["0.1.0"], "history": ["1"], "all": ["1"], "full": ["1"], "source": ["all"], "limit": ["1000"],
    "volume": column("/nodes/node1/storage/shared/content", "volid") + column("/nodes/node1/storage/local/content", "volid"),
    "upid": column("/nodes/node1/tasks", "upid"),
    "revision": column("/cluster/revisions?limit=30", "revision"),
}
EXTRA = ["/metrics", "/nodes/node2/storage/local/content", "/nodes/node2/replication?all=1", "/nodes/node2/tasks",
         "/nodes/node2/syslog", "/nodes/node1/syslog?limit=5000", "/nodes/node1/journal?lastentries=5000",
         "/cluster/preflight?action=reboot&id=node1", "/cluster/preflight?action=maintenance&id=node1",
         "/cluster/preflight?action=remove-storage&id=local", "/cluster/preflight?action=remove-backup&id=both"]


def requests(path, parameters):
    """The required parameters in all combinations, each also with one optional parameter."""
    required = {p["name"]: SAMPLES.get(p["name"]) or p["schema"].get("enum", ["1"])[:1] for p in parameters if p["required"]}
    optional = [{p["name"]: value} for p in parameters if not p["required"] for value in SAMPLES.get(p["name"], [])]
    if len(required.get("upid", required.get("revision", []))) > 1:
        optional = []
    for values in itertools.product(*required.values()):
        for more in [{}, *optional]:
            given = dict(zip(required, values, strict=True)) | more
            query = urlencode({name: value for name, value in given.items() if f"{{{name}}}" not in path})
            filled = path.format_map({name: quote(value, safe="") for name, value in given.items()})
            yield filled + ("?" + query if query else "")


methods = json.loads(get(ADA, "/openapi")[1].split(" ", 1)[1])["data"]["paths"]
paths = EXTRA + [request for path, verbs in methods.items() if "get" in verbs and path not in NOT_CALLED
                 for request in requests(path, verbs["get"].get("parameters", []))]
faults, described = [], 0
for path in paths:
    status, text = get(EVE, path)
    all_status, all_text = get(ADA, path)
    described += all_status == 200 and HIDDEN in all_text
    # An error may repeat the ID that the request has.
    found = DESCRIPTION.search(text) or ((status == 200 or HIDDEN not in path) and re.search(HIDDEN, text))
    if found:
        faults.append(f"{path} shows: {text[max(found.start() - 80, 0):found.end() + 80]}")
    elif HIDDEN not in path and OPEN in all_text and OPEN not in text and not INDIVISIBLE.search(path):
        faults.append(f"{path} lacks VM {OPEN}: {text[:160]}")
print(f"# {len(paths)} requests, of which {described} name the VM to a user who may see it")
for fault in faults:
    print("# " + fault.replace("\n", " "))
sys.exit(bool(faults) or described < 50)

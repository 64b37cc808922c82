"""The lab, and the API of the cluster in it."""
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import time
import urllib.parse

TASK_WAIT_S = 150
SILENT_NODE_S = 65  # longer than any fault


class Refused(Exception):
    """The product answered with an error."""

    def __init__(self, message, status=None):
        super().__init__(message)
        self.status = status


class Unknown(Exception):
    """There was no answer, so the request may have had its effect."""


class Cluster:
    def __init__(self, build, name, size):
        self.build = pathlib.Path(build).resolve()
        self.name = name
        self.directory = pathlib.Path(os.environ.get("QUORATE_LAB_DIR", "/var/lib/quorate-lab")) / name
        self.nodes = [f"node{number + 1}" for number in range(size)]
        self.ports = {}
        self.warned = set()  # the UPIDs of tasks that have ended with warnings
        self.credentials = {}  # user: HTTP headers
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.check_hostname = False
        self.tls.verify_mode = ssl.CERT_NONE

    def command(self, *words):
        return [str(self.build / "quorate-lab"), "--lab", self.name, *map(str, words)]

    def lab(self, *words, check=True, timeout=240):
        try:
            run = subprocess.run(self.command(*words), text=True, capture_output=True, timeout=timeout, check=False,
                                 stdin=subprocess.DEVNULL)
        except subprocess.TimeoutExpired as error:
            if check:
                raise Unknown(str(error)) from error
            return ""
        if check and run.returncode != 0:
            raise Refused(f"{' '.join(map(str, words))}: {run.stdout}{run.stderr}".strip())
        return run.stdout

    def on(self, node, *words, **options):
        return self.lab("exec", node, "--", *words, **options)

    def in_switch(self, *words):
        """The command that runs WORDS in the network of the lab's switch."""
        pid = (self.directory / "switch.pid").read_text().split()[0]
        return ["nsenter", "--target", pid, "--net", *map(str, words)]

    def status(self):
        return json.loads(self.lab("status", "--json"))

    def history(self):
        return json.loads(self.lab("history", "--json"))

    def log_in(self, via=None):
        self.ports = {node: urllib.parse.urlparse(self.lab("url", node).strip()).port for node in self.nodes}
        ticket = self.call(via or self.nodes[0], "POST", "/access/ticket", None, username="root@pam",
                           password=self.lab("password").strip())
        self.credentials["root"] = {"Cookie": f"PVEAuthCookie={ticket['ticket']}",
                                    "CSRFPreventionToken": ticket["CSRFPreventionToken"]}

    def call(self, via, method, path, user="root", /, **parameters):
        query = urllib.parse.urlencode({key.replace("__", "-"): value for key, value in parameters.items()})
        in_url = method in ("GET", "DELETE")
        headers = {"Content-Type": "application/x-www-form-urlencoded", **self.credentials.get(user, {})}
        connection = http.client.HTTPSConnection("127.0.0.1", self.ports[via], context=self.tls,
                                                 timeout=10 if method == "GET" else 90)
        try:
            connection.request(method, f"/api2/json{path}" + (f"?{query}" if in_url else ""), None if in_url else query,
                               headers)
            response = connection.getresponse()
            answer = json.loads(response.read() or "{}")
        except (OSError, http.client.HTTPException, ValueError) as error:
            raise Unknown(f"{via}: {error!r}") from error
        finally:
            connection.close()
        message = f"{answer.get('message', response.reason).strip()} {answer.get('errors') or ''}".strip()
        if response.status >= 595:  # the node that was to answer could not be reached, or did not answer
            raise Unknown(message)
        if response.status != 200:
            raise Refused(message, response.status)
        return answer["data"]

    def get(self, path, via=None, /, **parameters):
        """From the first node that answers."""
        for node in [via] if via else self.nodes:
            try:
                return self.call(node, "GET", path, **parameters)
            except (Refused, Unknown) as error:
                last = error
        raise last

    def finish(self, upid):
        """Waits for a task, and raises its error."""
        node = upid.split(":")[1]
        path = f"/nodes/{node}/tasks/{urllib.parse.quote(upid, safe='')}"
        began = answered = time.monotonic()
        while time.monotonic() - began < TASK_WAIT_S:
            time.sleep(min(1, 0.1 + (time.monotonic() - began) / 8))
            try:
                task = self.get(f"{path}/status", node)
            except Refused as error:
                if "no such task" in str(error):  # its node has lost the log
                    raise Unknown(str(error)) from error
                continue
            except Unknown:
                if time.monotonic() - answered > SILENT_NODE_S:
                    raise
                continue
            answered = time.monotonic()
            if task["status"] != "running":
                result = task.get("exitstatus", "")
                if result.startswith("WARNINGS"):
                    self.warned.add(upid)
                if result == "OK" or upid in self.warned:
                    return
                raise Unknown(result) if result == "unexpected status" else Refused(result)
        raise Unknown(f"task {upid} still runs after {TASK_WAIT_S} s")

    def change(self, via, method, path, user="root", /, **parameters):
        """A writing call, with its task if it has one."""
        answer = self.call(via, method, path, user, **parameters)
        if isinstance(answer, str) and answer.startswith("UPID:"):
            self.finish(answer)
        return answer

"""A test bed's directory, its network namespace, and commands inside its hosts."""

import ctypes
import json
import os
import select
import socket
import struct
import threading
import time

SERVER = "storage"
AGENT_PORT = 7077
CLONE_NEWNET = 0x40000000


class BedError(Exception):
    """An error that is printed without a traceback."""


def number(host):
    """The last byte of a host's addresses."""
    return 254 if host == SERVER else int(host.removeprefix("node"))


def control_address(host):
    return f"10.77.9.{number(host)}"


def read(path):
    """The text of a file, or None if it does not exist."""
    try:
        with open(path, errors="replace") as file:
            return file.read()
    except FileNotFoundError:
        return None


def wait_for(condition, seconds, what):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise BedError(f"timeout after {seconds} s waiting for {what}")
        time.sleep(0.2)


class Bed:
    def __init__(self, name):
        self.name = name
        self.dir = os.path.join(os.environ.get("QUORATE_LAB_DIR", "/var/lib/quorate-lab"), name)
        self.namespace = f"quorate-testbed-{name}"

    def path(self, *parts):
        return os.path.join(self.dir, *parts)

    @property
    def config(self):
        text = read(self.path("testbed.json"))
        if text is None:
            raise BedError(f"there is no lab '{self.name}'")
        return json.loads(text)

    def configure(self, **settings):
        old = json.loads(read(self.path("testbed.json")) or "{}")
        with open(self.path("testbed.new"), "w") as file:
            json.dump({**old, **settings}, file)
        os.rename(file.name, self.path("testbed.json"))

    @property
    def nodes(self):
        return [host for host in self.config["hosts"] if host != SERVER]

    def host(self, name):
        if name not in self.config["hosts"]:
            raise BedError(f"unknown host '{name}': use one of {', '.join(self.config['hosts'])}")
        return name

    def enter_namespace(self):
        """Moves this process into the bed's network. No socket is opened before that."""
        libc = ctypes.CDLL(None, use_errno=True)
        with open(f"/run/netns/{self.namespace}") as namespace:
            if libc.setns(namespace.fileno(), CLONE_NEWNET) != 0:
                raise BedError(f"cannot enter {self.namespace}: {os.strerror(ctypes.get_errno())}")

    def boot(self, host):
        """"PID COUNT" of the host's QEMU and its resets, or None while the host is off."""
        return read(self.path(host, "boot"))

    def log(self, *words):
        with open(self.path("hardware.log"), "a") as file:
            print(round(time.time() * 1000) - self.config["start_ms"], *words, file=file)

    def run(self, host, argv, write, stdin=None):
        """Runs argv in a host, passes its output to write(1 or 2, bytes), returns its exit status."""
        boot = self.boot(host)
        if boot is None:
            raise BedError(f"{host} is off")
        try:
            with socket.create_connection((control_address(host), AGENT_PORT), 120) as agent:
                agent.settimeout(None)
                words = b"".join(os.fsencode(word) + b"\0" for word in argv)
                agent.sendall(struct.pack("<I", len(words)) + words)
                threading.Thread(target=_send_input, args=(agent, stdin), daemon=True).start()

                def receive(length):
                    data = b""
                    while len(data) < length:
                        if select.select([agent], [], [], 0.5)[0]:
                            if not (more := agent.recv(length - len(data))):
                                raise BedError(f"{host} closed the connection")
                            data += more
                        elif self.boot(host) != boot:
                            raise BedError(f"{host} was reset or switched off")
                    return data

                while True:
                    kind, length = struct.unpack("<cI", receive(5))
                    if kind == b"x":
                        return receive(length)[0]
                    write(int(kind), receive(length))
        except OSError as error:
            raise BedError(f"cannot run a command on {host}: {error}") from None

    def shell(self, host, script, stdin=None):
        """The output of a shell script in a host. Raises BedError if it fails."""
        chunks = []
        status = self.run(host, ["sh", "-ec", script], lambda _, data: chunks.append(data), stdin)
        output = b"".join(chunks).decode(errors="replace").strip()
        if status != 0:
            raise BedError(f"{host}: '{script}' failed with status {status}:\n{output}")
        return output

    def succeeds(self, host, script):
        try:
            self.shell(host, script)
        except BedError:
            return False
        return True


def _send_input(agent, fd):
    try:
        while fd is not None and (data := os.read(fd, 1 << 16)):
            agent.sendall(data)
        agent.shutdown(socket.SHUT_WR)
    except OSError:
        pass  # The command exited without reading all of its input.

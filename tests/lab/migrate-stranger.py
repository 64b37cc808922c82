"""Tries, from a node that has no part in a migration, the ways by which a guest comes to its target.

    migrate-stranger.py memory ADDRESS PORT              QEMU's own port
    migrate-stranger.py disks ADDRESS NODE VMID SOURCE   the stream for disks, with all that a node can show

Says what became of each try. Whatever gets into QEMU's port ends the migration: it is no stream of a guest.
"""
import base64
import re
import socket
import ssl
import subprocess
import sys
import time

ME = socket.gethostname()


def connect(address, port, how):
    plain = socket.create_connection((address, port), timeout=30)
    if how == "without TLS":
        return plain
    context = ssl.create_default_context(cafile="/etc/pve/pve-root-ca.pem")
    context.check_hostname = False
    if how != "without a certificate":
        context.load_cert_chain(f"/etc/pve/nodes/{ME}/pve-ssl.pem", f"/etc/pve/nodes/{ME}/pve-ssl.key")
    return context.wrap_socket(plain)


def talk(address, port, how, words):
    """All that is answered until the other side hangs up; it is an error if that does not come."""
    heard = b""
    try:
        stream = connect(address, port, how)
        stream.sendall(words)
        while b"}" not in heard and (more := stream.recv(4096)):
            heard += more
    except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
        pass
    return heard


def ticket(name, call):
    plain = f"PVENODE:{name}:{int(time.time()):08X}"
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", "/etc/pve/priv/authkey.key"],
                                        input=f"{plain}:{call}".encode())
    return f"{plain}::{base64.b64encode(signature).decode()}"


def memory(address, port):
    for how in "without TLS", "without a certificate", "with a node's certificate":
        talk(address, int(port), how, b"QEVM\0\0\0\3" + b"\xff" * 64)
        print(f"{how}: hung up")


def disks(address, node, vmid, source):
    path = f"/replication/{vmid}-999999999"
    for how, name in ("without a certificate", source), ("in the source's name", source), ("in its own name", ME):
        heard = talk(address, 8006, how,
                     f"GET /api2/json{path} HTTP/1.1\r\nHost: {node}\r\nConnection: close\r\nUpgrade: quorate-stream\r\n"
                     f"Authorization: PVENODE={ticket(name, f'GET {path} {node}')}\r\n\r\n".encode())
        refusal = re.search(rb"VM \d+ is on [^\"]*|HTTP/1.1 4\d\d", heard)
        print(f"{how}: {refusal[0].decode() if refusal else heard}")


{"memory": memory, "disks": disks}[sys.argv[1]](*sys.argv[2:])

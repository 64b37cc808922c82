#!/usr/bin/env python3
"""delay.py PORT HOST:PORT MS: relays TCP from PORT of a lab host, and delays the responses by MS (a decimal number)."""

import contextlib
import queue
import socket
import sys
import threading
import time

CHUNK_BYTES = 1 << 20


def relay(source: socket.socket, sink: socket.socket, delay_s: float) -> None:
    """Delays each chunk by itself, so that the delay does not limit the bandwidth."""
    chunks: queue.Queue[tuple[float, bytes]] = queue.Queue(maxsize=256)

    def send() -> None:
        with contextlib.suppress(OSError):
            while (item := chunks.get())[1]:
                time.sleep(max(item[0] - time.monotonic(), 0))
                sink.sendall(item[1])
            sink.shutdown(socket.SHUT_WR)

    threading.Thread(target=send, daemon=True).start()
    with contextlib.suppress(OSError):
        while chunk := source.recv(CHUNK_BYTES):
            if delay_s > 0:
                chunks.put((time.monotonic() + delay_s, chunk))
            else:
                sink.sendall(chunk)
    chunks.put((0, b""))


def main() -> None:
    host, port = sys.argv[2].split(":")
    listener = socket.create_server(("", int(sys.argv[1])))
    while True:
        client = listener.accept()[0]
        server = socket.create_connection((host, int(port)))
        for source, sink, delay_s in ((client, server, 0.0), (server, client, float(sys.argv[3]) / 1000)):
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=relay, args=(source, sink, delay_s), daemon=True).start()


main()

#!/usr/bin/env python3
"""websocket.py URL COOKIE [--say TEXT] [--until TEXT] [--seconds N]: what comes out of a websocket.

Says TEXT (\\n and \\x escapes are read) in one masked frame, prints what comes until TEXT is in it;
exit status 1 if it does not within N seconds, or the other side says good-bye. A small client of its own:
the libraries' are not in every Debian."""
import argparse, base64, os, socket, ssl, struct, sys, time
from urllib.parse import urlsplit

words = argparse.ArgumentParser()
words.add_argument('url')
words.add_argument('cookie')
words.add_argument('--say', action='append', default=[])
words.add_argument('--type', help="sent after a shell's first output; login may discard earlier input")
words.add_argument('--until', default='')
words.add_argument('--seconds', type=float, default=10)
args = words.parse_args()

url = urlsplit(args.url)
context = ssl._create_unverified_context()
link = context.wrap_socket(socket.create_connection((url.hostname, url.port), args.seconds))
key = base64.b64encode(os.urandom(16)).decode()
link.sendall((f'GET {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\nUpgrade: websocket\r\n'
              f'Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n'
              f'Sec-WebSocket-Protocol: binary\r\nCookie: PVEAuthCookie={args.cookie}\r\n\r\n').encode())

come = b''


def take(count):
    global come
    while len(come) < count:
        piece = link.recv(65536)
        if not piece:
            sys.exit('the connection has ended')
        come += piece
    taken, come = come[:count], come[count:]
    return taken


def frame(opcode, payload):
    mask = os.urandom(4)
    head = struct.pack('!BB', 0x80 | opcode, 0x80 | len(payload)) if len(payload) < 126 else \
        struct.pack('!BBH', 0x80 | opcode, 0x80 | 126, len(payload))
    return head + mask + bytes(byte ^ mask[i % 4] for i, byte in enumerate(payload))


head = b''
while b'\r\n\r\n' not in head:
    head += take(1)
status = head.split(b'\r\n')[0].decode()
if ' 101 ' not in status:
    sys.exit(status)
for text in args.say:
    link.sendall(frame(2, text.encode().decode('unicode_escape').encode('latin-1')))

end, said = time.monotonic() + args.seconds, b''
while args.until.encode() not in said:
    left = end - time.monotonic()
    if left <= 0:
        sys.stdout.write(said.decode('latin-1'))
        sys.exit(1)
    link.settimeout(left)
    try:
        opcode, length = take(2)
        if length == 126:
            length, = struct.unpack('!H', take(2))
        elif length == 127:
            length, = struct.unpack('!Q', take(8))
        payload = take(length)
    except TimeoutError:
        continue
    if opcode & 15 == 9:
        link.sendall(frame(10, payload))
    elif opcode & 15 == 8:
        link.sendall(frame(8, payload[:2]))
        link.settimeout(2)
        gone = link.recv(1) == b''
        sys.exit(f'closed {int.from_bytes(payload[:2], "big")} {payload[2:].decode()}'.strip() +
                 ('' if gone else ', and still there'))
    else:
        said += payload
        if args.type and len(said) > len('OK'):
            link.sendall(frame(2, args.type.encode().decode('unicode_escape').encode('latin-1')))
            args.type = None
sys.stdout.write(said.decode('latin-1'))

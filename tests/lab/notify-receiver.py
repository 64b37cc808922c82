#!/usr/bin/python3
"""notify-receiver.py ADDRESS DIRECTORY: SMTP and HTTP servers that log what they get.

Each request is one line of JSON in DIRECTORY/received. SMTP is Debian's aiosmtpd: port 25 in clear text, 587 with
STARTTLS and 465 with TLS, the last two with a login. HTTP is on port 8025; the first part of the path selects:

    /hang       never responds
    /broken     503 while DIRECTORY/broken exists
    /redirect   302 to this server
"""
import email
import email.policy
import http.server
import json
import pathlib
import socketserver
import ssl
import sys
import threading
import time

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

address, directory = sys.argv[1], pathlib.Path(sys.argv[2])
lock = threading.Lock()


def log(**record):
    with lock, open(directory / "received", "a") as file:
        print(json.dumps({"at_ms": int(time.time() * 1000), **record}), file=file)


class Mailbox:
    def __init__(self, port):
        self.port = port

    async def handle_DATA(self, _server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        log(via=f"smtp{self.port}", peer=session.peer[0], sender=envelope.mail_from, to=envelope.rcpt_tos,
            title=str(mail["Subject"]), message=mail.get_content().replace("\r\n", "\n"),
            id=mail["X-Quorate-Id"], headers={name: str(value) for name, value in mail.items()})
        return "250 OK"


def authenticate(_server, _session, _envelope, _mechanism, data):
    return AuthResult(success=(data.login, data.password) == (b"ops", b"pass word"), handled=False)


class Hook(http.server.BaseHTTPRequestHandler):
    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        via = self.path.split("?")[0].split("/")[1] if self.path.startswith("/") else "proxy"
        status = {"redirect": 302, "broken": 503 if (directory / "broken").exists() else 200}.get(via, 200)
        parsed = json.loads(body) if body.startswith("{") else {}
        log(**{**parsed, "via": via, "peer": self.client_address[0], "method": self.command, "path": self.path,
               "id": self.headers["X-Quorate-Id"], "headers": dict(self.headers), "status": status})
        if via == "hang":
            time.sleep(3600)
        self.send_response(status)
        self.send_header("Location", f"http://{address}:8025/redirected")
        self.end_headers()
        self.wfile.write(b"private response")

    do_GET = do_POST = do_PUT = respond

    def log_message(self, *_):
        pass


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(directory / "cert.pem", directory / "key.pem")
common = {"hostname": address, "server_hostname": "receiver", "ready_timeout": 60}
Controller(Mailbox(25), port=25, **common).start()
Controller(Mailbox(587), port=587, tls_context=context, require_starttls=True, auth_required=True,
           authenticator=authenticate, **common).start()
Controller(Mailbox(465), port=465, ssl_context=context, auth_require_tls=False, authenticator=authenticate,
           **common).start()
with socketserver.ThreadingTCPServer((address, 8025), Hook) as server:
    server.daemon_threads = True
    (directory / "received").touch()
    server.serve_forever()

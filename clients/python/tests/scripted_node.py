"""A server whose responses a test chooses. The tests with real nodes are in `test/clients`."""

import json
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from http.client import parse_headers
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Any

PATIENCE_MS = 20_000
MONTH = {
    "rule": "api",
    "rate": "1000/month",
    "limit": 1000,
    "used": 800,
    "remaining": 200,
    "renews": "2027-02-28T09:30:00.000Z",
}


def response(body: object, status: int = 200, headers: str = "") -> bytes:
    text = json.dumps(body)
    return f"HTTP/1.1 {status} X\r\n{headers}Content-Length: {len(text)}\r\n\r\n{text}".encode()


def decision(allowed: bool = True, **fields: object) -> bytes:
    body = {"allowed": allowed, "reason": "under_limit" if allowed else "over_limit", **fields}
    return response(body, headers='RateLimit: "api/2";r=1\r\nX-RateLimit-Limit: 5\r\n')


def is_of_preflight(check: dict[str, Any]) -> bool:
    return check.get("cost") == 0 or check.get("key", "").startswith("preflight")


class ScriptedNode(ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.requests: list[tuple[str, dict[str, Any]]] = []
        self.authorization: str | None = None
        """That of the last request."""
        self.connections = 0
        self.disconnected = threading.Event()
        self.respond: Callable[[dict[str, Any]], Iterable[bytes]] = lambda body: [
            decision(key=body.get("key"))
        ]
        """Returns the parts of a response. An empty part closes the connection."""
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def always(self, *parts: bytes) -> None:
        self.respond = lambda _: parts

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class _Handler(StreamRequestHandler):
    server: ScriptedNode

    def handle(self) -> None:
        self.server.connections += 1
        with suppress(ConnectionError):
            while line := self.rfile.readline():
                if line.startswith(b"["):
                    path, body = "line", json.loads(line)[0][2]
                else:
                    headers = parse_headers(self.rfile)
                    self.server.authorization = headers.get("authorization")
                    length = int(headers.get("content-length", 0))
                    path = line.split()[1].decode()
                    body = json.loads(self.rfile.read(length) or "{}")
                self.server.requests.append((path, body))
                for part in self.server.respond(body):
                    if not part:
                        return
                    self.wfile.write(part)
        self.server.disconnected.set()

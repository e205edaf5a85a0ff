"""The connections to one address."""

import math
import socket
import ssl
from collections import deque
from contextlib import suppress
from time import monotonic
from typing import Any
from urllib.parse import urlsplit

from ._connection import Connection
from ._places import Places
from ._process import shortage_of
from ._resolver import Resolver
from ._waiting import Steps

_HANDSHAKES_MAX = 8  # A burst of them overloads a node.


class Pool:
    """A call that a node does not hold needs one of the `places` before it takes a connection."""

    def __init__(self, url: str, token: str | None, tls: ssl.SSLContext | None, size: int) -> None:
        self.url = url
        self.places = Places(size)
        self.handshakes: Places | None = None
        """With TLS, a new connection needs one of these, too."""
        self.generation = 0
        """Connections of an earlier one take no more calls."""
        self.kept_at = -math.inf
        self._idle: deque[Connection] = deque()
        self._tls: ssl.SSLContext | None = None
        self._path: str | None = None
        parts = urlsplit(url)
        is_plain = not (parts.path.strip("/") or parts.query or "@" in parts.netloc)
        if parts.scheme == "unix" and parts.path and not parts.netloc:
            self._path, authority = parts.path, "localhost"
        elif parts.scheme in ("http", "https") and parts.hostname and is_plain:
            self._host, authority = parts.hostname.encode("idna").decode(), parts.netloc
            port = parts.port or (80 if parts.scheme == "http" else 443)
            self._resolver = Resolver(self._host, port)
            if parts.scheme == "https":
                self._tls = tls or ssl.create_default_context()
                self.handshakes = Places(_HANDSHAKES_MAX)
        else:
            shown = url.rpartition("@")[2]
            raise ValueError(f"{shown!r} is not http://host:port, https://host:port or unix:/path.")
        self._headers = f"Host: {authority}\r\nContent-Type: application/json\r\n"
        if token is not None:
            self._headers += f"Authorization: Bearer {token}\r\n"

    def request(self, path: str, headers: str, body: str) -> bytes:
        """`body` is ASCII."""
        head = f"POST {path} HTTP/1.1\r\n{self._headers}{headers}Content-Length: {len(body)}"
        return f"{head}\r\n\r\n{body}".encode()

    def take(self) -> Connection | None:
        """Returns the kept connection that was used last."""
        with suppress(IndexError):
            while self._idle[0].is_expired:
                self._idle.popleft().close()
            while True:
                connection = self._idle.pop()
                if self._is_current(connection) and connection.is_open():
                    return connection
                connection.close()
        return None

    def keep(self, connection: Connection) -> None:
        self.kept_at = monotonic()
        if self._is_current(connection) and len(self._idle) < self.places.size:
            self._idle.append(connection)
        else:
            connection.close()

    def drop_connections(self) -> None:
        """Closes the idle ones at once, and each busy one when its request ends."""
        self.generation += 1
        with suppress(IndexError):
            while True:
                self._idle.pop().close()

    def connect(self) -> Steps[Connection]:
        if self._path is not None:
            return (yield from self._open(socket.AF_UNIX, self._path))
        errors = []
        for family, address in (yield from self._resolver.addresses()):
            try:
                return (yield from self._open(family, address))
            except OSError as error:
                errors.append(error)
        # A machine without IPv6 reports a lack of ports for such an address.
        raise min(errors, key=lambda error: shortage_of(error) is not None)

    def _is_current(self, connection: Connection) -> bool:
        return connection.generation == self.generation and not connection.is_expired

    def _open(self, family: int, address: Any) -> Steps[Connection]:
        connection = Connection(family, self.generation)
        try:
            yield from connection.connect(address)
            if self._tls is not None:
                yield from connection.start_tls(self._tls, self._host)
        except BaseException:
            connection.close()
            raise
        return connection

"""The connections to one address."""

import math
import socket
import ssl
from collections import deque
from contextlib import closing, suppress
from time import monotonic
from typing import Any
from urllib.parse import urlsplit

from ._check_places import CheckPlaces
from ._connection import Connection
from ._http import Response
from ._places import Places
from ._process import shortage_of
from ._resolver import Resolver
from ._stream import STREAM_PROTOCOL
from ._waiting import Steps

_HANDSHAKES_MAX = 8  # A burst of them overloads a node.
_OFFERS_MIN = 32  # A connection becomes a stream after so many checks, which costs one request.
_REFUSAL_SECONDS = 60


class Pool:
    """A call that a node does not hold needs one of the `places` before it takes a connection."""

    def __init__(self, url: str, token: str | None, tls: ssl.SSLContext | None, size: int) -> None:
        self.url = url
        self.places = Places(size)
        self.check_places = CheckPlaces(size)
        """A check needs one of these first."""
        self.handshakes: Places | None = None
        """With TLS, a new connection needs one of these, too."""
        self.generation = 0
        """Connections of an earlier one take no more calls."""
        self.kept_at = -math.inf
        self.uses_ids = False
        """Whether the last response to a check has asked for ids, as it does behind a proxy."""
        self._idle: deque[Connection] = deque()
        self._idle_streams: deque[Connection] = deque()
        self._upgrades_from = -math.inf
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

    @property
    def idle_count(self) -> int:
        return len(self._idle) + len(self._idle_streams)

    def request(self, path: str, headers: str, body: str) -> bytes:
        """`body` is ASCII."""
        head = f"POST {path} HTTP/1.1\r\n{self._headers}{headers}Content-Length: {len(body)}"
        return f"{head}\r\n\r\n{body}".encode()

    def take(self, fits_stream: bool) -> Connection | None:
        """Returns the kept connection that was used last, if possible a stream."""
        now = monotonic()
        try:
            for idle in self._idle, self._idle_streams:
                while idle and idle[0].expires_at <= now:
                    idle.popleft().close()
        except IndexError:
            pass  # Another thread has taken it.
        return (fits_stream and self._take_from(self._idle_streams)) or self._take_from(self._idle)

    def keep(self, connection: Connection) -> None:
        self.kept_at = monotonic()
        idle = self._idle_streams if connection.is_stream else self._idle
        if connection.generation != self.generation or len(idle) >= self.places.size:
            connection.close()
        else:
            idle.append(connection)

    def drop_connections(self) -> None:
        """Closes the idle ones at once, and each busy one when its request ends."""
        self.generation += 1
        _close_all(self._idle)
        _close_all(self._idle_streams)

    def pause_streams(self) -> None:
        """Frees their files for connections that all calls can share."""
        self._upgrades_from = monotonic() + _REFUSAL_SECONDS
        _close_all(self._idle_streams)

    def upgrade_if_due(self, connection: Connection) -> Steps[None]:
        """Turns a busy connection into a stream. After a refusal it takes requests as before."""
        if connection.offers < _OFFERS_MIN or monotonic() < self._upgrades_from:
            return
        self._upgrades_from = monotonic() + _REFUSAL_SECONDS
        fields = f"{self._headers}Connection: Upgrade\r\nUpgrade: {STREAM_PROTOCOL}\r\n"
        yield from connection.send(f"GET /v1/stream HTTP/1.1\r\n{fields}\r\n".encode())
        reply = yield from Response().read(connection)
        if not reply.keeps_connection:
            raise ConnectionError("closed after the request for a stream")
        if reply.status == 101:
            connection.is_stream, self._upgrades_from = True, -math.inf

    def ping(self) -> Steps[None]:
        """Waits for a response for which the node needs no other one. Any status will do."""
        with closing((yield from self.connect())) as connection:
            # With this header, an application that asks itself does not check the request.
            fields = f"{self._headers}Weir-Timeout-Ms: 1000\r\n"
            yield from connection.send(f"GET /livez HTTP/1.1\r\n{fields}\r\n".encode())
            yield from Response().read(connection)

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

    def _take_from(self, idle: deque[Connection]) -> Connection | None:
        while True:
            try:
                connection = idle.pop()
            except IndexError:
                return None
            if connection.generation == self.generation and connection.is_usable():
                return connection
            connection.close()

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


def _close_all(idle: deque[Connection]) -> None:
    with suppress(IndexError):
        while True:
            idle.pop().close()

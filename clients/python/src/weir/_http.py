"""Requests to one node, on kept connections.

Nothing here blocks. Each step is a generator that yields the socket for which it waits, and can be
resumed at any time. So threads and event loops run the same code, and share connections.
"""

import errno
import os
import socket
import ssl
import threading
from collections import deque
from collections.abc import Generator
from contextlib import suppress
from time import monotonic
from typing import Any, TypeVar
from urllib.parse import urlsplit

import httptools

T = TypeVar("T")
Interest = tuple[int, bool]
"""A file descriptor, and whether it has to become writable instead of readable."""
Steps = Generator[Interest, None, T]

_IDLE_CONNECTIONS_MAX = 128
_IDLE_SECONDS_MAX = 60  # A node closes an idle connection after 72 s.
_RESPONSE_BYTES_MAX = 4 << 20  # Enough for the usage of 1,000 keys with 8 limits.


class NotHttpError(Exception):
    """The bytes of the other side are no acceptable response."""


class Response:
    """Collects what the parser finds."""

    def __init__(self) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.body = b""
        self.is_complete = False
        self.keeps_connection = False
        self._parser = httptools.HttpResponseParser(self)

    def on_message_begin(self) -> None:
        if self.is_complete:
            raise NotHttpError("a second response")

    def on_header(self, name: bytes, value: bytes) -> None:
        key, text = name.decode("latin-1").lower(), value.decode("latin-1")
        self.headers[key] = f"{self.headers[key]}, {text}" if key in self.headers else text

    def on_headers_complete(self) -> None:
        self.status = self._parser.get_status_code()
        self.keeps_connection = self._parser.should_keep_alive()

    def on_body(self, body: bytes) -> None:
        self.body += body

    def on_message_complete(self) -> None:
        self.is_complete = self.status >= 200

    def read(self, connection: socket.socket) -> Steps[None]:
        size = 0
        try:
            yield connection.fileno(), False
            while not self.is_complete:
                try:
                    data = connection.recv(65536)
                except (BlockingIOError, ssl.SSLWantReadError):
                    yield connection.fileno(), False
                    continue
                if not data:
                    has_length = self.headers.keys() & {"content-length", "transfer-encoding"}
                    if self.status < 200 or has_length:
                        raise ConnectionError("closed before the end of the response")
                    return
                size += len(data)
                if size > _RESPONSE_BYTES_MAX:
                    raise NotHttpError(f"more than {_RESPONSE_BYTES_MAX} bytes")
                self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            raise NotHttpError(str(error)) from error
        finally:
            del self._parser  # Without this cycle, the garbage collector has nothing to do.


class Pool:
    """The connections to one address. It has no lock, which a fork could copy while it is held."""

    def __init__(self, url: str, token: str | None, tls: ssl.SSLContext | None) -> None:
        self.url = url
        self._idle: deque[tuple[socket.socket, int, float]] = deque()
        self._tls: ssl.SSLContext | None = None
        self._path: str | None = None
        parts = urlsplit(url)
        is_plain = not (parts.path.strip("/") or parts.query or "@" in parts.netloc)
        if parts.scheme == "unix" and parts.path and not parts.netloc:
            self._path, authority = parts.path, "localhost"
        elif parts.scheme in ("http", "https") and parts.hostname and is_plain:
            self._host, authority = parts.hostname.encode("idna").decode(), parts.netloc
            self._port = parts.port or (80 if parts.scheme == "http" else 443)
            if parts.scheme == "https":
                self._tls = tls or ssl.create_default_context()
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

    def take(self) -> socket.socket | None:
        """Returns a kept connection of this process that the other side has not closed."""
        while True:
            try:
                connection, pid, since = self._idle.pop()
            except IndexError:
                return None
            # After a fork, the parent reads from the same connection. Closing our copy is harmless.
            if pid == os.getpid() and monotonic() - since < _IDLE_SECONDS_MAX:
                try:
                    connection.recv(1)
                except (BlockingIOError, ssl.SSLWantReadError):
                    return connection
                except OSError:
                    pass
            connection.close()

    def keep(self, connection: socket.socket) -> None:
        if len(self._idle) < _IDLE_CONNECTIONS_MAX:
            self._idle.append((connection, os.getpid(), monotonic()))
        else:
            connection.close()

    def close(self) -> None:
        while connection := self.take():
            connection.close()

    def connect(self) -> Steps[socket.socket]:
        if self._path is not None:
            return (yield from self._open(socket.AF_UNIX, self._path))
        *others, last = yield from _resolve(self._host, self._port)
        for family, *_, address in others:
            with suppress(OSError):
                return (yield from self._open(family, address))
        return (yield from self._open(last[0], last[-1]))

    def _open(self, family: int, address: Any) -> Steps[socket.socket]:
        connection = socket.socket(family)
        try:
            connection.setblocking(False)
            while (code := connection.connect_ex(address)) in (errno.EINPROGRESS, errno.EALREADY):
                yield connection.fileno(), True
            if code not in (0, errno.EISCONN):
                raise OSError(code, os.strerror(code))
            if self._path is None:
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self._tls is None:
                return connection
            connection = self._tls.wrap_socket(
                connection, server_hostname=self._host, do_handshake_on_connect=False
            )
            while True:
                try:
                    connection.do_handshake()
                    return connection
                except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as error:
                    yield connection.fileno(), isinstance(error, ssl.SSLWantWriteError)
        except BaseException:
            connection.close()
            raise


def send(connection: socket.socket, data: bytes) -> Steps[None]:
    while data:
        try:
            data = data[connection.send(data) :]
        except (BlockingIOError, ssl.SSLWantWriteError):
            yield connection.fileno(), True


def _resolve(host: str, port: int) -> Steps[list[Any]]:
    """A name is looked up in a thread, because the resolver blocks and has no deadline."""
    with suppress(socket.gaierror):
        return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    results: list[list[Any] | OSError] = []
    done, signal = socket.socketpair()

    def look_up() -> None:
        try:
            results.append(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM))
        except OSError as error:
            results.append(error)
        with signal, suppress(OSError):
            signal.shutdown(socket.SHUT_WR)

    with done:
        threading.Thread(target=look_up, name="weir-resolver", daemon=True).start()
        while not results:
            yield done.fileno(), False
    if isinstance(results[0], OSError):
        raise results[0]
    return results[0]

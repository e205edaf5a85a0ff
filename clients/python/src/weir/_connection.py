"""One socket that never blocks, with or without TLS."""

import errno
import os
import socket
import ssl
from time import monotonic
from typing import Any

from ._waiting import Steps

_AGE_SECONDS_MIN = 12
_AGE_SECONDS_MAX = 15
_READ_BYTES = 65536


class Connection:
    def __init__(self, family: int, generation: int) -> None:
        self.generation = generation
        self.offers = 0
        """How many of its responses have offered a stream."""
        self.is_stream = False
        self.templates: dict[int, Any] = {}
        """The answers to which later ones of the stream refer."""
        self._pid = os.getpid()
        # Not from `random`, whose sequence belongs to the program.
        jitter = (_AGE_SECONDS_MAX - _AGE_SECONDS_MIN) * os.urandom(1)[0] / 256
        self.expires_at = monotonic() + _AGE_SECONDS_MIN + jitter
        self._tls: ssl.SSLObject | None = None
        self._socket = socket.socket(family)

    def is_usable(self) -> bool:
        """Whether an idle connection is young, and the other side has neither closed nor written.

        After a fork, the parent reads from the same socket. Closing our copy is harmless.
        """
        if self._pid != os.getpid() or monotonic() >= self.expires_at:
            return False
        try:
            self._read()
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def close(self) -> None:
        self._socket.close()

    def connect(self, address: Any) -> Steps[None]:
        self._socket.setblocking(False)
        while (code := self._socket.connect_ex(address)) in (errno.EINPROGRESS, errno.EALREADY):
            yield self._socket.fileno(), True
        if code not in (0, errno.EISCONN):
            raise OSError(code, os.strerror(code))
        if isinstance(address, tuple):
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def start_tls(self, context: ssl.SSLContext, host: str) -> Steps[None]:
        # `wrap_socket` fails if the context is older than the patches of eventlet or gevent.
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)
        while True:
            try:
                return self._tls.do_handshake()  # Its last bytes are sent with the request.
            except ssl.SSLWantReadError:
                pass
            yield from self._write(self._outgoing.read())
            try:
                self._fill()
            except BlockingIOError:
                yield self._socket.fileno(), False

    def send(self, data: bytes) -> Steps[None]:
        if self._tls is not None:
            while data:
                data = data[self._tls.write(data) :]
            data = self._outgoing.read()
        return self._write(data)

    def receive(self) -> Steps[bytes]:
        """Returns no bytes if the other side has closed the connection."""
        while True:
            try:
                return self._read()
            except BlockingIOError:
                pass
            yield self._socket.fileno(), False

    def _write(self, data: bytes) -> Steps[None]:
        while data:
            try:
                data = data[self._socket.send(data) :]
            except BlockingIOError:
                yield self._socket.fileno(), True

    def _read(self) -> bytes:
        if self._tls is None:
            return self._socket.recv(_READ_BYTES)
        while True:
            try:
                return self._tls.read(_READ_BYTES)
            except ssl.SSLWantReadError:
                pass
            except ssl.SSLEOFError, ssl.SSLZeroReturnError:
                return b""
            self._fill()

    def _fill(self) -> None:
        if data := self._socket.recv(_READ_BYTES):
            self._incoming.write(data)
        else:
            self._incoming.write_eof()

"""Finds the addresses of a host."""

import ipaddress
import os
import socket
from contextlib import suppress
from time import monotonic
from typing import Any

from ._process import shortage_of, start_thread
from ._waiting import Steps

type Address = tuple[int, Any]
"""A family, and what `connect` takes."""

_PATIENCE_SECONDS = 0.05  # If a look-up takes longer, the known addresses are used.
_SHARE_SECONDS = 1  # For so long, calls use the look-up of an earlier call.


class _LookUp:
    def __init__(self) -> None:
        self.pid = os.getpid()
        self.started_at = monotonic()
        self.is_done = False
        self.error: OSError | None = None


class Resolver:
    """Calls share a look-up. It runs in a thread, because it blocks and has no deadline."""

    def __init__(self, host: str, port: int) -> None:
        self._host, self._port = host, port
        self._known: list[Address] = []
        self._last: _LookUp | None = None
        with suppress(ValueError):
            is_v4 = ipaddress.ip_address(host).version == 4
            if "%" not in host:
                self._known = [(socket.AF_INET if is_v4 else socket.AF_INET6, (host, port))]
        self._is_name = not self._known

    def addresses(self) -> Steps[list[Address]]:
        if not self._is_name:
            return self._known
        look_up = self._current()
        while not look_up.is_done:
            if (known := self._known) and monotonic() > look_up.started_at + _PATIENCE_SECONDS:
                return known
            yield None
        if known := self._known:
            return known
        raise look_up.error or OSError(f"{self._host} has no address")

    def _current(self) -> _LookUp:
        last = self._last
        is_useful = last and last.pid == os.getpid() and (self._known or not last.is_done)
        if last and is_useful and monotonic() < last.started_at + _SHARE_SECONDS:
            return last
        look_up = self._last = _LookUp()
        if not start_thread(lambda: self._run(look_up)):
            self._run(look_up)
        return look_up

    def _run(self, look_up: _LookUp) -> None:
        try:
            found = socket.getaddrinfo(self._host, self._port, type=socket.SOCK_STREAM)
            self._known = [(family, address) for family, *_, address in found]
        except OSError as error:
            shortage = shortage_of(error)
            look_up.error = shortage or error
            # Connections are replaced often, which must not depend on a healthy resolver.
            if error.errno != socket.EAI_AGAIN and not shortage:
                self._known = []
        finally:
            look_up.is_done = True

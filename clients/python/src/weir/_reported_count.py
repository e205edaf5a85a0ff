"""Counts trouble that only the application sees, and reports it to a node that answers."""

import json
import math
import os
import threading
from contextlib import closing, suppress
from time import monotonic

from ._answer import is_transient
from ._http import NotHttpError, Response
from ._node import Node
from ._pool import Pool
from ._process import start_thread
from ._waiting import Call, Steps, run_blocking

_REPORTED_MAX = 1_000_000_000
_PAUSE_SECONDS = 1  # An overloaded node fails and answers in turn.
_REPORT_SECONDS_MAX = 5
_MOMENT_SECONDS = 0.005
_COUNTED = 204


class ReportedCount:
    def __init__(self, field: str) -> None:
        """`field` is that of the report."""
        self._field = field
        self.total = 0
        self._unreported = 0
        self._paused_until = -math.inf
        self._pid, self._lock = os.getpid(), threading.Lock()

    def add(self) -> None:
        with self._own_lock():
            self.total += 1
            self._unreported += 1

    def report_to(self, node: Node) -> None:
        """A count that the node does not confirm stays for the next report."""
        if not self._unreported or monotonic() < self._paused_until:
            return
        if self._field in node.refused_reports:
            return
        with self._own_lock():
            self._paused_until = monotonic() + _PAUSE_SECONDS
            count = min(self._unreported, _REPORTED_MAX)
            self._unreported -= count
        if count and not start_thread(lambda: self._send(node, count)):
            self._put_back(count)

    def _send(self, node: Node, count: int) -> None:
        status = run_blocking(
            _in_time(_post(node.pool, json.dumps({"count": 0, self._field: count})))
        )
        if status != _COUNTED:
            if status is not None and not is_transient(status):
                node.refused_reports.add(self._field)
            self._put_back(count)

    def _put_back(self, count: int) -> None:
        with self._own_lock():
            self._unreported += count

    def _own_lock(self) -> threading.Lock:
        """After a fork, the copy of the lock may be held, and the parent reports its own checks."""
        if self._pid != os.getpid():
            self._lock, self._unreported = threading.Lock(), 0
            self._pid = os.getpid()
        return self._lock


def _post(pool: Pool, body: str) -> Steps[int]:
    """A report has its own connection, so no check waits for it."""
    timeout = f"Weir-Timeout-Ms: {_REPORT_SECONDS_MAX * 1000}\r\n"
    with closing((yield from pool.connect())) as connection:
        yield from connection.send(pool.request("/v1/failures", timeout, body))
        return (yield from Response().read(connection)).status


def _in_time(steps: Steps[int]) -> Call[int | None]:
    end = monotonic() + _REPORT_SECONDS_MAX
    with closing(steps), suppress(OSError, NotHttpError):
        while True:
            try:
                awaited = next(steps)
            except StopIteration as stop:
                status: int = stop.value
                return status
            if (left := end - monotonic()) <= 0:
                break
            yield ([awaited], left) if isinstance(awaited, tuple) else ([], _MOMENT_SECONDS)
    return None

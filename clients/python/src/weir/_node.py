"""What a client knows about the health of one node."""

import math
from collections.abc import Callable
from time import monotonic

from ._pool import Pool

_BREAKER_FAILURES = 5
_BREAKER_SECONDS = 1
_PAUSE_SECONDS_MAX = 3600


class Node:
    """An address with its breaker. A race between threads costs at most an additional attempt."""

    def __init__(self, pool: Pool, on_answer: list[Callable[[Node], None]]) -> None:
        self.pool = pool
        self.refused_reports: set[str] = set()
        """Fields of reports that it refuses. This holds until it fails, as in a restart."""
        self._on_answer = on_answer
        self.answered_at = -math.inf
        self.abandoned_at = -math.inf
        """When a caller last gave up while the node was silent."""
        self.call_failed_at = -math.inf
        """When a call of its client has last ended without an answer."""
        self._failures = 0
        self._next_trial = 0.0
        self._next_probe = 0.0
        self._paused_until = -math.inf

    @property
    def is_failing(self) -> bool:
        return self._failures >= _BREAKER_FAILURES

    @property
    def available_at(self) -> float:
        return max(self._paused_until, self._next_trial if self.is_failing else 0)

    @property
    def resumes_at(self) -> float:
        """When a node that has just asked for a pause takes calls again."""
        is_recent = monotonic() < self._paused_until + 2 * _BREAKER_SECONDS
        return self.available_at if is_recent else math.inf

    def is_healthy(self) -> bool:
        return self._failures < _BREAKER_FAILURES and monotonic() >= self._paused_until

    def retry_after_pause(self) -> None:
        """After a second without calls, it takes calls until the next failure.

        Only calls ask a node, so a process that was idle or frozen does not know if it is back.
        """
        if monotonic() >= self.call_failed_at + _BREAKER_SECONDS:
            self._failures = _BREAKER_FAILURES - 1

    def admit_trial(self) -> bool:
        """A failing node gets one request a second."""
        if monotonic() < self.available_at:
            return False
        self._next_trial = monotonic() + _BREAKER_SECONDS
        return True

    def admit_probe(self, seconds: float) -> bool:
        """One at a time. The time ends by itself, because a probe does not survive a fork."""
        if monotonic() < self._next_probe:
            return False
        self._next_probe = monotonic() + seconds + _BREAKER_SECONDS
        return True

    def end_probe(self) -> None:
        self._next_probe = monotonic() + _BREAKER_SECONDS

    def record_answer(self) -> None:
        self._failures = 0
        self.answered_at = monotonic()
        for report in self._on_answer:
            report(self)

    def record_failure(self) -> None:
        self._failures += 1
        self.refused_reports.clear()
        self._next_trial = monotonic() + _BREAKER_SECONDS

    def open_breaker(self) -> None:
        self._failures = _BREAKER_FAILURES
        self.record_failure()

    def pause(self, retry_after: str) -> None:
        if retry_after.isdecimal():
            self._paused_until = monotonic() + min(float(retry_after), _PAUSE_SECONDS_MAX)

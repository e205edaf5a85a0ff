"""Asks one node after the other, until one answers or the deadline passes."""

import json
import math
from collections.abc import Generator
from time import monotonic
from typing import Any, Generic, TypeVar

from ._answer import Failure, Reader, RequestError, TooOld, read_outcome
from ._http import Interest, NotHttpError, Pool, Response, Steps, send

T = TypeVar("T")
Call = Generator[tuple[list[Interest], float], None, T]
"""Yields sockets and seconds. It is resumed when a socket is ready or the time has passed."""

_BREAKER_FAILURES = 5
_BREAKER_SECONDS = 1
_BUSY_SECONDS = 0.02  # A call that is resumed so much too late has met a busy program.
_PAUSE_SECONDS_MAX = 3600
_PARTIAL_FAILURES = ("rule_not_loaded", "node_too_old")
_CIRCUIT_OPEN = Failure("circuit_open", "The limiter failed recently, so it was not asked.")

_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode


class Node:
    """An address with its breaker. A race between threads costs at most an additional attempt."""

    def __init__(self, pool: Pool) -> None:
        self.pool = pool
        self._failures = 0
        self._next_trial = 0.0
        self._paused_until = 0.0

    @property
    def available_at(self) -> float:
        is_open = self._failures >= _BREAKER_FAILURES
        return max(self._paused_until, self._next_trial if is_open else 0)

    def admit(self, now: float) -> bool:
        if now < self.available_at:
            return False
        self._next_trial = now + _BREAKER_SECONDS
        return True

    def record(self, has_failed: bool) -> None:
        self._failures = self._failures + 1 if has_failed else 0
        self._next_trial = monotonic() + _BREAKER_SECONDS

    def pause(self, retry_after: str) -> None:
        if retry_after.isdecimal():
            self._paused_until = monotonic() + min(float(retry_after), _PAUSE_SECONDS_MAX)


class _Attempt(Generic[T]):
    """One request to one node."""

    def __init__(self, node: Node, path: str, request: bytes, read: Reader[T]) -> None:
        self.node = node
        self.sent_at = math.inf
        self._has_failed = False
        self.steps = self._run(path, request, read)

    @property
    def is_sent(self) -> bool:
        return self.sent_at < math.inf

    def fail(self, failure: Failure) -> Failure:
        """Silence and a later error are one failure for the breaker."""
        if not self._has_failed:
            self._has_failed = True
            self.node.record(has_failed=True)
        return failure

    def _run(self, path: str, request: bytes, read: Reader[T]) -> Steps[T | Failure]:
        pool = self.node.pool
        connection = None
        try:
            connection = pool.take() or (yield from pool.connect())
            yield from send(connection, request)
            self.sent_at = monotonic()
            response = Response()
            yield from response.read(connection)
            if response.keeps_connection:
                pool.keep(connection)
                connection = None
        except OSError as error:
            return self.fail(Failure("unreachable", f"{pool.url}: {error}", self.is_sent))
        except NotHttpError as error:
            detail = f"{pool.url} is not a Weir node ({error}): check which server listens there."
            return self.fail(Failure("bad_answer", detail, True))
        finally:
            if connection is not None:
                connection.close()
        outcome = read_outcome(response, pool.url, path, read)
        # A node that lacks one rule, or the usage, still answers other checks.
        if isinstance(outcome, Failure) and outcome.code not in _PARTIAL_FAILURES:
            if response.status == 503:
                self.node.pause(response.headers.get("retry-after", ""))
            return self.fail(outcome)
        self.node.record(has_failed=False)
        if isinstance(outcome, RequestError):
            raise outcome
        return outcome


def post(
    nodes: list[Node],
    path: str,
    body: dict[str, Any],
    read: Reader[T],
    deadline: float,
    *,
    is_repeatable: bool,
    hold: float = 0,
) -> Call[T | Failure]:
    """A silent node has half of the remaining time before the next one is asked, too.

    A request that is not repeatable goes on only if it was certainly not executed. A node may
    `hold` a request for so many seconds. It is then at one node at a time: two would both give it
    a turn.
    """
    end = monotonic() + deadline + hold
    pending: list[_Attempt[T]] = []
    failure = _CIRCUIT_OPEN
    too_old: TooOld | None = None
    may_be_counted = False
    try:
        for index, node in enumerate(nodes):
            now = monotonic()
            if now >= end or not node.admit(now):
                continue
            has_next = any(other.available_at <= now for other in nodes[index + 1 :])
            share = min(end - now, deadline) / (2 if has_next else 1)
            headers = f"Weir-Timeout-Ms: {math.ceil(share * 1000)}\r\n"
            if hold:
                headers += "Weir-Wait: true\r\n"
                if too_old or failure is not _CIRCUIT_OPEN:
                    body = {**body, "maxWaitMs": max(0, int((end - deadline - now) * 1000))}
            attempt = _Attempt(node, path, node.pool.request(path, headers, _encode(body)), read)
            pending.append(attempt)
            result = yield from _advance(pending, now + share)
            if result is None and min(attempt.sent_at, monotonic()) > now + share + _BUSY_SECONDS:
                # The program was too busy to send the request, so the node gets its time again.
                end += monotonic() - now
                result = yield from _advance(pending, monotonic() + share)
            if result is None and (hold or not is_repeatable):
                if attempt.is_sent:
                    result = yield from _advance(pending, end)
                if result is None:
                    pending.pop().steps.close()
            outcome = _silence(attempt) if result is None else result
            if not isinstance(outcome, Failure) or (outcome.may_be_counted and not is_repeatable):
                return outcome
            if isinstance(outcome, TooOld):
                too_old = outcome
            else:
                failure = outcome
                may_be_counted |= failure.may_be_counted
        # Until the deadline, the answer of a silent node still counts.
        while pending:
            result = yield from _advance(pending, end)
            if result is None:
                failure = _silence(pending[-1])
                may_be_counted |= failure.may_be_counted
                break
            if not isinstance(result, Failure):
                return result
        # A missing upgrade must not look like a failure, which `on_failure` may let pass. But the
        # error says that nothing was counted.
        if too_old and not may_be_counted:
            raise RequestError(too_old.code, too_old.detail, too_old.status)
        return Failure(failure.code, failure.detail, may_be_counted)
    finally:
        for attempt in pending:
            attempt.steps.close()


def _advance(pending: list[_Attempt[T]], until: float) -> Call[T | Failure | None]:
    """Returns the answer of any attempt, the failure of the last one, or None at `until`."""
    last = pending[-1]
    while True:
        interests = []
        # Reads before it looks at the clock, so that a busy program does not blame the node.
        for attempt in pending.copy():
            try:
                interests.append(next(attempt.steps))
            except StopIteration as stop:
                pending.remove(attempt)
                outcome: T | Failure = stop.value
                if attempt is last or not isinstance(outcome, Failure):
                    return outcome
        left = until - monotonic()
        if left <= 0:
            return None
        yield interests, left


def _silence(attempt: _Attempt[T]) -> Failure:
    detail = f"{attempt.node.pool.url} has not responded within the deadline."
    return attempt.fail(Failure("deadline", detail, attempt.is_sent))

"""Asks one node after the other, until one answers or the deadline passes."""

from contextlib import closing, suppress
from dataclasses import replace
from time import monotonic
from typing import Any

from ._answer import FINAL_CODES, Answer, Failure, RequestError, read_answer
from ._attempt import CIRCUIT_OPEN, Attempt, Request
from ._node import Node
from ._places import Ticket
from ._process import start_thread
from ._waiting import Call, Interest, run_blocking

_TICKS_PER_DEADLINE = 10
_QUEUE_TICKS_PER_DEADLINE = 4  # Fewer, because thousands of checks can wait for a silent node.
_TIMER_SECONDS = 0.002  # Timers are so late in a process that has nothing to do.
_MOMENT_SECONDS = 0.005
_IMPATIENCE_SECONDS = 10  # For so long after a caller has given up, calls are no trials.


class _Attempts[T]:
    """The running attempts of one call, and its clock.

    The clock counts only the time of the nodes. A call wakes several times within its deadline. If
    it wakes late, its process was busy or frozen, and the clock counts only the planned time.
    """

    def __init__(self, request: Request[T]) -> None:
        self.pending: list[Attempt[T]] = []
        self.now = 0.0
        self._request = request
        self._read_at = monotonic()

    def advance(self, until: float) -> Call[T | Failure | None]:
        """Returns the answer of any attempt, the failure of the last one, or None at `until`."""
        last = self.pending[-1]
        while True:
            awaited = []
            # Reads what has arrived before it looks at the clock.
            for attempt in self.pending.copy():
                try:
                    awaited.append(next(attempt.steps))
                except StopIteration as stop:
                    self.pending.remove(attempt)
                    outcome: T | Failure = stop.value
                    if attempt is last or not isinstance(outcome, Failure):
                        return outcome
            if self.now >= until:
                return None
            yield from self._wait(awaited, last, until)

    def close(self) -> None:
        for attempt in self.pending:
            attempt.steps.close()

    def _wait(
        self, awaited: list[Interest | Ticket | None], last: Attempt[T], until: float
    ) -> Call[None]:
        tick = self._request.deadline / _TICKS_PER_DEADLINE
        if isinstance(awaited[0], Ticket) and len(awaited) == 1:
            seconds = self._request.deadline
            if not last.is_waiting:
                seconds = min(seconds / _QUEUE_TICKS_PER_DEADLINE, until - self.now)
            yield awaited[0], seconds
        else:
            interests = [one for one in awaited if isinstance(one, tuple)]
            held = self._request.hold - self.now if last.is_sent else 0
            seconds = max(tick, held) if len(interests) == len(awaited) else _MOMENT_SECONDS
            seconds = min(seconds, until - self.now)
            yield interests, seconds
        before, self._read_at = self._read_at, monotonic()
        passed = min(self._read_at - before, max(seconds, tick) + _TIMER_SECONDS)
        if last.is_waiting:
            last.waited += passed
        else:
            self.now += passed


def post[T](nodes: list[Node], request: Request[T]) -> Call[T | Failure]:
    if nodes[0].is_failing and all(node.is_failing for node in nodes):
        for node in nodes:
            node.retry_after_pause()
    attempts = _Attempts(request)
    outcome: T | Failure = CIRCUIT_OPEN
    try:
        outcome = yield from _ask_in_order(nodes, request, attempts)
        return outcome
    except GeneratorExit:
        # The caller gives up, which says nothing about the node. A probe finds out.
        for attempt in attempts.pending:
            if not attempt.is_waiting and attempt.node.answered_at < attempt.started_at:
                attempt.node.abandoned_at = monotonic()
                _start_probe(attempt.node, request, attempt.share)
        raise
    finally:
        attempts.close()
        if isinstance(outcome, Failure):
            for node in nodes:
                node.call_failed_at = monotonic()


def _ask_in_order[T](
    nodes: list[Node], request: Request[T], attempts: _Attempts[T]
) -> Call[T | Failure]:
    """A silent node has half of the remaining time before the next one is asked, too.

    A held request is at one node at a time: two would both give it a turn.
    """
    deadline, hold = request.deadline, request.hold
    end = deadline + hold
    failure = CIRCUIT_OPEN
    may_be_counted = False
    for index, node in enumerate(nodes):
        now = attempts.now
        if now >= end or not _admit(node, nodes, request):
            continue
        rest = nodes[index + 1 :]
        has_next = rest and any(_may_admit(other, nodes) for other in rest)
        share = min(end - now, deadline) / (2 if has_next else 1)
        if hold and now:
            body = {**request.body, "maxWaitMs": max(0, int((hold - now) * 1000))}
            request = replace(request, body=body)
        attempt = Attempt(node, request, share)
        attempts.pending.append(attempt)
        result = yield from attempts.advance(now + share)
        if result is None and (hold or not request.is_repeatable):
            if attempt.is_sent:
                result = yield from attempts.advance(end)
            if result is None:
                attempts.pending.pop().steps.close()
        outcome = attempt.silence() if result is None else result
        if not isinstance(outcome, Failure) or outcome.code in FINAL_CODES:
            return outcome
        if outcome.may_be_counted and not request.is_repeatable:
            return Failure(outcome.code, outcome.detail, True)
        failure = outcome
        may_be_counted |= failure.may_be_counted
    # Until the deadline, the answer of a silent node still counts.
    while attempts.pending:
        result = yield from attempts.advance(end)
        if result is None:
            failure = attempts.pending[-1].silence()
            may_be_counted |= failure.may_be_counted
            break
        if not isinstance(result, Failure):
            return result
    return Failure(failure.code, failure.detail, True) if may_be_counted else failure


def _may_admit(node: Node, nodes: list[Node]) -> bool:
    return node.is_healthy() or (monotonic() >= node.available_at and _needs_trial(node, nodes))


def _needs_trial(node: Node, nodes: list[Node]) -> bool:
    """Whether a call finds out if a failing node is back, because it has nothing to lose."""
    is_patient = monotonic() > node.abandoned_at + _IMPATIENCE_SECONDS
    return is_patient and not any(other.is_healthy() for other in nodes)


def _admit(node: Node, nodes: list[Node], request: Request[Any]) -> bool:
    if node.is_healthy():
        return True
    if not node.admit_trial():
        return False
    return _needs_trial(node, nodes) or not _start_probe(node, request, request.deadline)


def _start_probe(node: Node, request: Request[Any], share: float) -> bool:
    """Asks in the background for the state of the key. Returns False if that is impossible."""
    step = (request.body.get("all") or [request.body])[0]
    if "key" not in step:
        return False
    if not node.admit_probe(2 * share):
        return True
    names = ("rule", "key", "descriptors", "limits")
    body = {name: step[name] for name in names if name in step} | {"cost": 0}
    probe = Request("/v1/check", body, read_answer, share, is_repeatable=True, is_probe=True)
    if start_thread(lambda: run_blocking(_probe(node, probe))):
        return True
    node.end_probe()
    return False


def _probe(node: Node, request: Request[Answer]) -> Call[None]:
    # If a kept connection is silent, the second attempt has a new one.
    for _ in range(2):
        with closing(_Attempts(request)) as attempts, suppress(RequestError):
            attempt = Attempt(node, request, request.deadline)
            attempts.pending.append(attempt)
            if (yield from attempts.advance(request.deadline)) is None:
                attempt.silence()
                if not attempt.is_blamed:
                    continue
                # It stands for the calls that have given up.
                if node.answered_at < attempt.started_at:
                    node.open_breaker()
        break
    node.end_probe()

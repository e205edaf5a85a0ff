"""Calls that wait for their turn.

A node holds such a call, which takes a connection for that time. So only some calls are held. The
others stand in a line for their key. The first of a line asks without waiting until it can be held.
"""

import math
from collections.abc import Callable, Hashable
from contextlib import closing
from time import monotonic

from ._answer import Answer, Failure, OwnTrouble
from ._node import Node
from ._places import Places
from ._process import files_max
from ._waiting import Call, sleep

type Ask = Callable[[int], Call[Answer | Failure]]
"""Sends the call. The node may hold it for so many milliseconds."""

_HELD_MAX = 2000
_PLACE_SECONDS_MAX = 180  # The longest wait, and twice the longest deadline.
_PAUSE_SECONDS_MIN = 0.1
_PAUSE_SECONDS_MAX = 1
_SHORTAGE_SECONDS = 1

_held = Places(_HELD_MAX)
"""For all clients of the process, because they share its files."""


class Turns:
    def __init__(self, nodes: list[Node]) -> None:
        self._nodes = nodes
        self._lines = Places(1)
        self._holds_from = 0.0

    def wait(self, ask: Ask, key: Hashable, max_wait_ms: int) -> Call[Answer | Failure]:
        """Returns when the work may start, or with a refusal as soon as that is too late."""
        end = monotonic() + max_wait_ms / 1000
        outcome = yield from (self._ask(ask, key, end) if max_wait_ms > 0 else ask(max_wait_ms))
        while True:
            if isinstance(outcome, OwnTrouble) and monotonic() < end:
                # Without files, calls share the connections that exist, so none may keep one.
                self._holds_from = monotonic() + _SHORTAGE_SECONDS
            elif isinstance(outcome, Failure):
                # A burst of calls can overload a node. They must not all fail open at once.
                until = max(
                    min(one.resumes_at for one in self._nodes), monotonic() + _PAUSE_SECONDS_MIN
                )
                if outcome.may_be_counted or until >= end:
                    return outcome
                yield from sleep(until - monotonic())
            elif outcome.allowed:
                yield from sleep(outcome.delay_ms / 1000)
                outcome.delay_ms = 0
                return outcome
            elif _has_room_before(outcome, end):
                # A node with too many waiters answers at once.
                yield from sleep(outcome.retry_after_ms / 1000)
            else:
                return outcome
            outcome = yield from self._ask(ask, key, end)

    def _ask(self, ask: Ask, key: Hashable, end: float) -> Call[Answer | Failure]:
        with closing(self._lines.join(_PLACE_SECONDS_MAX, key)) as first:
            while not first.has_place and (seconds := end - monotonic()) > 0:
                yield first, seconds
            while (left_ms := math.ceil((end - monotonic()) * 1000)) > 0:
                _held.size = max(1, min(_HELD_MAX, files_max() // 4))
                with closing(_held.join(_PLACE_SECONDS_MAX)) as held:
                    if held.has_place and monotonic() >= self._holds_from:
                        first.close()
                        return (yield from ask(left_ms))
                outcome = yield from ask(0)
                if isinstance(outcome, Failure) or not _has_room_before(outcome, end):
                    return outcome
                yield from sleep(min(outcome.retry_after_ms / 1000, _PAUSE_SECONDS_MAX))
        return (yield from ask(0))


def _has_room_before(answer: Answer, end: float) -> bool:
    """Whether it is a refusal that ends in time."""
    return not answer.allowed and 0 < answer.retry_after_ms / 1000 <= end - monotonic()

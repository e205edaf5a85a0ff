"""Keeps checks from opening dozens of connections, which would overload a stalled node."""

import math
from time import monotonic

from ._places import Places, Ticket

_NEW_CONNECTIONS = 3
_UNLIMITED = 1 << 30
_ROUND_SECONDS = 0.05
_QUEUE_SHARE_MAX = 0.75


class CheckPlaces(Places):
    """While a node is silent, its checks share the kept connections and three new ones.

    It is silent if it has answered nothing for twice the time of its fastest answer. So a burst
    for a distant node gets all its connections at once. When the node answers again, the limit
    lasts until no check waits. It doubles after each 50 ms that shorten the queue by less than a
    quarter, so a slow node gets as many connections as it needs.

    A node that waits for a distant owner is silent, too. So the first check in the queue pings it.
    If the node answers that, the limit ends at once.
    """

    _admits_newest = True  # An older check may have no time left, and then costs a connection.
    _silent_since: float

    def __init__(self, size_max: int) -> None:
        self._size_max = size_max
        self._fastest = math.inf
        self.is_ping_due = False
        """Once for each queue. A race between threads costs a second ping."""
        self._unlimited_until = -math.inf
        self._round: tuple[float, int] | None = None
        """When it ends, and the length of the queue at its beginning."""
        super().__init__(_UNLIMITED)

    def silent_seconds(self) -> float:
        """For how long checks have been asking without any answer."""
        return max(0, monotonic() - self._silent_since)

    def join_with(self, kept: int, seconds: float) -> Ticket:
        """`kept` is the number of idle connections."""
        self._reset_after_fork()
        with self._lock:
            now = monotonic()
            is_silent = now - self._silent_since > 2 * self._fastest
            if self.size == _UNLIMITED and is_silent and now >= self._unlimited_until:
                self.is_ping_due = True
                self._limit(len(self._group(None).holders) + kept + _NEW_CONNECTIONS)
            self._silent_since = min(self._silent_since, now)
            return self.join(seconds)

    def record_answer(self, seconds: float) -> None:
        """Call it before the check leaves its place. The answer has taken `seconds`."""
        with self._lock:
            now, members = monotonic(), self._group(None)
            self._fastest = min(self._fastest, seconds)
            self._silent_since = now if len(members.holders) > 1 or members.queue else math.inf
            if not members.queue or self.size >= self._size_max:
                self.size = _UNLIMITED
            elif self._round is None or now >= self._round[0]:
                if self._round and len(members.queue) > _QUEUE_SHARE_MAX * self._round[1]:
                    self.size *= 2
                self._round = now + _ROUND_SECONDS, len(members.queue)

    def record_ping(self, seconds: float) -> None:
        """The node runs. For `seconds`, no check waits for another one."""
        with self._lock:
            self.size, self._unlimited_until = _UNLIMITED, monotonic() + seconds
            self._admit(self._group(None))

    def record_silence(self) -> None:
        """A check has had its time, and no other one was answered. Kept connections are lost."""
        with self._lock:
            self._limit(_NEW_CONNECTIONS)

    def _limit(self, size: int) -> None:
        self.size, self._round = size, None

    def _reset(self) -> None:
        super()._reset()
        self.size, self._silent_since = _UNLIMITED, math.inf

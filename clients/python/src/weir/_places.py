"""A bounded number of places, for which threads, greenlets and tasks wait in one queue."""

import os
import threading
from collections import OrderedDict
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from time import monotonic


class Ticket:
    """The claim of one call. Waiting for it needs no file."""

    def __init__(self, places: Places, group: Hashable, seconds: float) -> None:
        self._places = places
        self.group = group
        self.seconds = seconds
        self.has_place = False
        self.wake: Callable[[], object] = lambda: None
        """Any thread may call it. It raises `RuntimeError` if its event loop is closed."""

    def close(self) -> None:
        """Leaves the place or the queue. It can be called twice."""
        self._places.leave(self)


@dataclass(slots=True)
class _Group:
    holders: dict[Ticket, float] = field(default_factory=dict)
    """With the time at which each loses its place."""
    queue: OrderedDict[Ticket, None] = field(default_factory=OrderedDict)


class Places:
    """Each group has `size` places."""

    _admits_newest = False

    def __init__(self, size: int) -> None:
        self.size = size
        self._reset()

    def join(self, seconds: float, group: Hashable = None) -> Ticket:
        """A place expires after `seconds`, because the event loop of its call may have stopped."""
        self._reset_after_fork()
        ticket = Ticket(self, group, seconds)
        with self._lock:
            members = self._group(group)
            if members.queue or len(members.holders) >= self.size:
                members.queue[ticket] = None
                self._admit(members)
            else:
                members.holders[ticket] = monotonic() + seconds
                ticket.has_place = True
        return ticket

    def leave(self, ticket: Ticket) -> None:
        if self._pid != os.getpid():
            return
        with self._lock:
            if members := self._groups.get(ticket.group):
                members.holders.pop(ticket, None)
                if members.queue:
                    members.queue.pop(ticket, None)
                    self._admit(members)
                # The default group stays, because the next call needs it again.
                if not members.holders and ticket.group is not None:
                    self._groups.pop(ticket.group, None)

    def _group(self, group: Hashable) -> _Group:
        return self._groups.get(group) or self._groups.setdefault(group, _Group())

    def _admit(self, members: _Group) -> None:
        holders, now = members.holders, monotonic()
        while members.queue:
            if len(holders) >= self.size:
                oldest = next(iter(holders))
                if holders[oldest] > now:
                    return
                del holders[oldest]
                continue
            ticket, _ = members.queue.popitem(last=self._admits_newest)
            holders[ticket] = now + ticket.seconds
            ticket.has_place = True
            try:
                ticket.wake()
            except RuntimeError:
                del holders[ticket]

    def _reset_after_fork(self) -> None:
        if self._pid != os.getpid():
            self._reset()  # The calls of the parent do not run in the child.

    def _reset(self) -> None:
        # Reentrant, because the garbage collector can close a call at any time.
        self._lock = threading.RLock()
        self._groups: dict[Hashable, _Group] = {}
        self._pid = os.getpid()

"""One request to one node, and who is to blame if it fails."""

import json
import math
import os
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from time import monotonic
from typing import Any

from ._answer import RULE_CODES, Failure, OwnTrouble, Reader, RequestError, read_outcome
from ._connection import Connection
from ._http import NotHttpError, Reply, Response
from ._node import Node
from ._places import Places, Ticket
from ._process import shortage_of
from ._stream import STREAM_PROTOCOL, STREAMED_BYTES_MAX, read_result
from ._waiting import Steps

CIRCUIT_OPEN = Failure("circuit_open", "The limiter failed recently, so it was not asked.")
_QUEUE_DEADLINES_MAX = 10  # How long a call waits for a connection while other calls use them.
_PLACE_DEADLINES_MAX = 4
# In parts of the deadline. An earlier ping would follow each short pause of a node.
_PING_AFTER = 1 / 20
_PING_UNTIL = 1 / 3  # A later answer is the end of a stall, when new connections harm most.
_REPEATS_MAX = 3  # For a check with an id. A proxy that reloads can break new connections, too.

_encode: Callable[[object], str] = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode


@dataclass(slots=True)
class Request[T]:
    path: str
    body: dict[str, Any]
    read: Reader[T]
    deadline: float
    is_repeatable: bool
    """If not, it goes to another node only if it was certainly not executed."""
    hold: float = 0
    """How many seconds a node may hold it until its turn."""
    is_probe: bool = False
    """It does not wait for other checks."""


class Attempt[T]:
    def __init__(self, node: Node, request: Request[T], share: float) -> None:
        """The node has `share` seconds to answer."""
        self.node = node
        self.share = share
        self.started_at = monotonic()
        self.is_sent = False
        self.is_waiting = False
        """True while it waits for its own process, which is not the time of the node."""
        self.waited = 0.0
        self.is_blamed = False
        self._request = request
        self._is_reused = False
        self._shortage: OSError | None = None
        self._generation = node.pool.generation
        self._body = _encode(request.body)
        is_check = request.path == "/v1/check" and not request.hold
        self._needs_check_place = is_check and not request.is_probe
        self._asked_at: float | None = self.started_at
        """None while it waits for one of the `check_places`."""
        self._check_id = os.urandom(16).hex() if is_check and node.pool.uses_ids else None
        # A proxy that reloads cuts streams, but completes requests.
        is_direct = is_check and not self._check_id
        self._fits_stream = is_direct and len(self._body) <= STREAMED_BYTES_MAX
        self.steps = self._run()

    def silence(self) -> Failure:
        if self._shortage and not self.is_sent:
            return self._own_trouble()
        self._judge_silence()
        detail = f"{self.node.pool.url} has not responded within the deadline."
        return Failure("deadline", detail, self.is_sent)

    def _judge_silence(self) -> None:
        places, half = self.node.pool.check_places, self.share / 2
        if self._asked_at is None or self._asked_at - self.started_at >= half:
            # It has spent its time in the queue. After two deadlines, new connections have failed.
            if places.silent_seconds() >= 2 * self.share:
                self._blame_node()
            return
        if places.silent_seconds() >= half:
            places.record_silence()
            # The checks from the beginning of a stall fail together, and must not open the breaker.
            is_first = self.node.answered_at > self.started_at - half
            if is_first and self._generation == self.node.pool.generation:
                self.node.pool.drop_connections()
        self._suspect_connection()

    def _own_trouble(self) -> OwnTrouble:
        advice = "This process lacks files, memory or ports: raise its limit."
        detail = f"{self.node.pool.url}: {self._shortage}. {advice}"
        return OwnTrouble("unreachable", detail, self.is_sent)

    def _suspect_connection(self) -> None:
        """A NAT or a lost machine can end all kept connections while new ones work."""
        if self._generation != self.node.pool.generation:
            return
        if self._is_reused:
            self.node.pool.drop_connections()
        else:
            self._blame_node()

    def _blame_node(self) -> None:
        """Silence and a later error are one failure for the breaker."""
        if not self.is_blamed:
            self.is_blamed = True
            self.node.record_failure()

    def _run(self) -> Steps[T | Failure]:
        if self._request.hold:
            return (yield from self._ask())
        if not self._needs_check_place:
            return (yield from self._ask_in_place())
        pool = self.node.pool
        seconds = _PLACE_DEADLINES_MAX * self._request.deadline
        ticket = pool.check_places.join_with(pool.idle_count, seconds)
        try:
            failure = None if ticket.has_place else (yield from self._wait_for_checks(ticket))
            return failure or (yield from self._ask_in_place())
        finally:
            ticket.close()

    def _wait_for_checks(self, ticket: Ticket) -> Steps[Failure | None]:
        """The wait counts for the deadline, unless it is only for checks that the node answers."""
        self._asked_at, is_stalled = None, False
        if self.node.pool.check_places.is_ping_due:
            yield from self._ping_if_silent(ticket)
        while not ticket.has_place:
            if failure := self._waited_too_long():
                return failure
            is_stalled |= self.node.pool.check_places.silent_seconds() >= self.share / 2
            self.is_waiting = not is_stalled and self.node.answered_at > self.started_at
            yield ticket
        self._asked_at = monotonic()
        return None if self.node.is_healthy() else CIRCUIT_OPEN

    def _ping_if_silent(self, ticket: Ticket) -> Steps[None]:
        places = self.node.pool.check_places
        places.is_ping_due = False
        while places.silent_seconds() < _PING_AFTER * self.share:
            if ticket.has_place or self._waited_too_long():
                places.is_ping_due = True
                return
            self.is_waiting = self.node.answered_at > self.started_at
            yield None
        end = monotonic() + _PING_UNTIL * self.share
        # The check itself finds out what an error means.
        with suppress(OSError, NotHttpError), closing(self.node.pool.ping()) as steps:
            for awaited in steps:
                if monotonic() >= end:
                    return
                yield awaited
        if monotonic() < end:
            places.record_ping(self.share)

    def _ask_in_place(self) -> Steps[T | Failure]:
        ticket = self._join(self.node.pool.places)
        try:
            failure = None if ticket.has_place else (yield from self._wait_for(ticket))
            return failure or (yield from self._ask())
        finally:
            ticket.close()

    def _join(self, places: Places) -> Ticket:
        return places.join(_PLACE_DEADLINES_MAX * self._request.deadline)

    def _wait_for(self, ticket: Ticket) -> Steps[Failure | None]:
        if ticket.has_place:
            return None
        self.is_waiting = True
        while not ticket.has_place:
            if failure := self._waited_too_long():
                return failure
            yield ticket
        return None if self.node.is_healthy() else CIRCUIT_OPEN

    def _waited_too_long(self) -> Failure | None:
        if self.waited < _QUEUE_DEADLINES_MAX * self._request.deadline:
            return None
        detail = f"All connections to {self.node.pool.url} are busy: start fewer calls."
        return OwnTrouble("deadline", detail)

    def _ask(self) -> Steps[T | Failure]:
        pool = self.node.pool
        queued = self.waited
        repeats = _REPEATS_MAX if self._check_id else 0
        while True:
            try:
                connection = self._take() or (yield from self._connect())
                if isinstance(connection, Failure):
                    return replace(connection, may_be_counted=self.is_sent)
                return self._judge((yield from self._exchange(connection)))
            except NotHttpError as error:
                self._blame_node()
                detail = f"is not a Weir node ({error}): check which server listens there."
                return Failure("bad_answer", f"{pool.url} {detail}", True)
            except OSError as error:
                detail, shortage = f"{pool.url}: {error}", shortage_of(error)
            may_repeat = self._request.is_repeatable or not self.is_sent
            if shortage:
                self._shortage, self.is_waiting = shortage, True
                if not self._fits_stream:
                    pool.pause_streams()
                if not may_repeat or not self._may_wait_for_files(queued):
                    return self._own_trouble()
                yield None
                continue
            if repeats and not self._is_reused:
                repeats -= 1
                continue
            self._suspect_connection()
            is_early = not self._request.hold or monotonic() < self.started_at + self.share
            if not (self._is_reused and may_repeat and is_early):
                return Failure("unreachable", detail, self.is_sent)

    def _may_wait_for_files(self, queued: float) -> bool:
        """It waits longer while other calls pass a connection on. A held call would keep it."""
        if self._request.hold or self.waited >= _QUEUE_DEADLINES_MAX * self._request.deadline:
            return False
        is_shared = monotonic() < self.node.pool.kept_at + self._request.deadline
        return is_shared or self.waited - queued < self.share

    def _connect(self) -> Steps[Connection | Failure]:
        pool = self.node.pool
        if pool.handshakes is None:
            return (yield from pool.connect())
        with closing(self._join(pool.handshakes)) as ticket:
            failure = yield from self._wait_for(ticket)
            return failure or self._take() or (yield from pool.connect())

    def _take(self) -> Connection | None:
        connection = self.node.pool.take(self._fits_stream)
        self.is_waiting = False
        self._is_reused = connection is not None
        self._generation = self.node.pool.generation
        return connection

    def _exchange(self, connection: Connection) -> Steps[Reply]:
        pool = self.node.pool
        try:
            if self._fits_stream and not connection.is_stream:
                yield from pool.upgrade_if_due(connection)
            yield from connection.send(self._message(connection.is_stream))
            self.is_sent = True
            if connection.is_stream:
                response = yield from read_result(connection)
            else:
                response = yield from Response().read(connection)
                response.keeps_connection &= response.status != 101
                connection.offers += response.headers.get("weir-stream") == STREAM_PROTOCOL
                if response.status == 200 and self._request.path == "/v1/check":
                    pool.uses_ids = "weir-use-ids" in response.headers
        except BaseException:
            connection.close()
            raise
        if response.keeps_connection:
            pool.keep(connection)
        else:
            connection.close()
        return response

    def _message(self, is_line: bool) -> bytes:
        timeout_ms = math.ceil(self.share * 1000)
        if is_line:
            return f"[[1,{timeout_ms},{self._body}]]\n".encode()
        headers = f"Weir-Timeout-Ms: {timeout_ms}\r\n"
        if self._request.hold:
            headers += "Weir-Wait: true\r\n"
        elif self._check_id:
            headers += f"Weir-Check-Id: {self._check_id}\r\n"
        elif self._fits_stream:
            headers += f"Weir-Stream: {STREAM_PROTOCOL}\r\n"
        return self.node.pool.request(self._request.path, headers, self._body)

    def _judge(self, response: Reply) -> T | Failure:
        if self._asked_at is not None and not self._request.hold:
            self.node.pool.check_places.record_answer(monotonic() - self._asked_at)
        outcome = read_outcome(response, self.node.pool.url, self._request.path, self._request.read)
        # A node that lacks one rule still answers other checks.
        if isinstance(outcome, Failure) and outcome.code not in RULE_CODES:
            if response.status == 503:
                self.node.pause(response.headers.get("retry-after", ""))
            self._blame_node()
            return outcome
        self.node.record_answer()
        if isinstance(outcome, RequestError):
            raise outcome
        return outcome

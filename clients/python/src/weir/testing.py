"""A fake node for the tests of an application. It is no limiter: tokens never come back by time."""

import json
import re
import socket
import threading
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from http.client import parse_headers
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Any
from uuid import uuid4

from ._answer import RequestError
from ._calls import COST_MAX

__all__ = ["FakeNode", "RecordedCheck"]

_DAY_SECONDS = 86_400
type _Body = dict[str, Any]


@dataclass(frozen=True, slots=True)
class RecordedCheck:
    """A check or a reservation. One with several rules is recorded once for each."""

    rule: str
    key: str
    cost: int
    descriptors: dict[str, str]
    allowed: bool


@dataclass(frozen=True, slots=True)
class _Step:
    rule: str
    key: str
    cost: int
    descriptors: dict[str, str]
    limit: int


class FakeNode:
    """An HTTP server on loopback, so that clients, middleware and the storage run unchanged."""

    url: str
    checks: list[RecordedCheck]
    is_failing: bool
    """While it is true, each call fails, and `on_failure` answers."""

    def __init__(self, tokens: Mapping[str, int]) -> None:
        """Each key of a rule has so many `tokens`, unless its checks bring their own `limits`."""
        self._tokens = dict(tokens)
        self._lock = threading.Lock()
        self.reset()
        self._server = _Server(self)
        self.url = f"http://127.0.0.1:{self._server.server_address[1]}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def reset(self) -> None:
        """Returns all tokens, forgets the checks, and ends a failure."""
        with self._lock:
            self.checks = []
            self.is_failing = False
            self._used: Counter[tuple[str, str]] = Counter()
            self._reserved: dict[str, list[_Step]] = {}
            self._settled: set[str] = set()

    def close(self) -> None:
        self._server.shutdown()
        self._server.server_close()
        for connection in self._server.connections.copy():
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def __enter__(self) -> FakeNode:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _respond(self, path: str, body: _Body) -> tuple[int, dict[str, str], _Body]:
        try:
            with self._lock:
                answer = self._answer(path.removeprefix("/v1/"), body)
        except RequestError as error:
            return error.status, {}, {"code": error.code, "detail": error.detail}
        return 200, _headers_of(answer) if path in ("/v1/check", "/v1/reserve") else {}, answer

    def _answer(self, call: str, body: _Body) -> _Body:
        if self.is_failing:
            # This failure opens no breaker, which would last into the next test.
            raise RequestError("rule_not_loaded", "FakeNode.is_failing is true.", 503)
        if call in ("check", "reserve"):
            return self._check(body, reserves=call == "reserve")
        if call == "settle":
            return self._settle(body)
        if call in ("refund", "penalty"):
            step = self._step_of(body)
            self._add(step, step.cost if call == "penalty" else -step.cost)
            return self._state_of(step)
        if call == "usage":
            steps = [self._step_of(body | key) for key in body["keys"]]
            exact = {"consistency": "exact"}
            return {
                "keys": [{"key": one.key, "usage": self._usage([one])} | exact for one in steps]
            }
        raise RequestError("not_found", f'FakeNode does not know "{call}": use a real node.', 404)

    def _step_of(self, body: _Body) -> _Step:
        rule, cost, descriptors = body["rule"], body.get("cost", 1), body.get("descriptors", {})
        if rule not in self._tokens:
            detail = f'There is no rule "{rule}": add it to the tokens of FakeNode.'
            raise RequestError("unknown_rule", detail, 400)
        if type(cost) is not int or cost < 0:
            raise RequestError("invalid_cost", "The cost must be a whole number from 0.", 400)
        if not all(isinstance(text, str) for text in descriptors.values()):
            raise RequestError("invalid_request", "Each descriptor must be text.", 400)
        limit = _tokens_of(body["limits"]) if "limits" in body else self._tokens[rule]
        return _Step(rule, body["key"], cost, descriptors, limit)

    def _check(self, body: _Body, *, reserves: bool) -> _Body:
        steps = [self._step_of(one) for one in body.get("all", [body])]
        if len({(step.rule, step.key) for step in steps}) < len(steps):
            raise RequestError("invalid_steps", "Two steps have the same rule and key.", 400)
        if any(0 < step.limit < step.cost for step in steps):
            raise RequestError("invalid_cost", "The cost is above the limit: lower it.", 400)
        has_room = [self._state_of(step, step.cost)["allowed"] for step in steps]
        allowed = all(has_room)
        for step in steps:
            self._add(step, step.cost if allowed else 0)
            record = RecordedCheck(step.rule, step.key, step.cost, step.descriptors, allowed)
            self.checks.append(record)
        answer = _verdict([self._state_of(step, 0 if allowed else step.cost) for step in steps])
        if "all" not in body:
            del answer["steps"]
        if body.get("usage"):
            answer["usage"] = self._usage(steps)
            for one in answer["usage"]:
                if one["rule"] == answer["rule"]:
                    answer["used"] = one["used"]
        if reserves and allowed and any(step.limit != COST_MAX for step in steps):
            answer["reservation"] = str(uuid4())
            self._reserved[answer["reservation"]] = steps
        return answer

    def _settle(self, body: _Body) -> _Body:
        reservation = body["reservation"]
        if (steps := self._reserved.get(reservation)) is None:
            raise RequestError("invalid_reservation", "FakeNode has no such reservation.", 400)
        if body.get("cost") and len({step.cost for step in steps}) > 1:
            raise RequestError("invalid_cost", "The steps have different costs: name each.", 400)
        again = reservation in self._settled
        self._settled.add(reservation)
        for step in () if again else steps:
            cost = body["costs"].get(step.rule, step.cost) if "costs" in body else body["cost"]
            self._add(step, cost - step.cost)
        answer = _verdict([self._state_of(step) for step in steps])
        if len(steps) == 1:
            del answer["steps"]
        return answer | {"again": again}

    def _add(self, step: _Step, tokens: int) -> None:
        if step.limit != COST_MAX:
            self._used[step.rule, step.key] = max(0, self._used[step.rule, step.key] + tokens)

    def _state_of(self, step: _Step, cost: int = 0) -> _Body:
        """The answer to a check with this cost, before it takes tokens."""
        used = self._used[step.rule, step.key]
        allowed = step.limit > 0 and used + cost <= step.limit
        refusal = "over_limit" if step.limit else "blocked"
        return {
            "allowed": allowed,
            "rule": step.rule,
            "limit": step.limit,
            "remaining": max(0, step.limit - used),
            "retryAfterMs": 0 if allowed else _DAY_SECONDS * 1000,
            "resetMs": _DAY_SECONDS * 1000 if used else 0,
            "reason": "under_limit" if allowed else refusal,
        }

    def _usage(self, steps: list[_Step]) -> list[_Body]:
        renews = datetime.now(UTC) + timedelta(seconds=_DAY_SECONDS)
        return [
            {
                "rule": step.rule,
                "rate": f"{step.limit}/d",
                "limit": step.limit,
                "used": self._used[step.rule, step.key],
                "remaining": self._state_of(step)["remaining"],
                "renews": renews.isoformat(),
            }
            for step in steps
            if 0 < step.limit < COST_MAX
        ]


def _tokens_of(limits: Any) -> int:
    """The smallest burst or count."""
    if limits == "unlimited":
        return COST_MAX
    try:
        texts = [str(one.get("burst", one.get("count", one.get("rate")))) for one in limits]
        return min(int(re.sub("/.*", "", text)) for text in texts)
    except AttributeError, TypeError, ValueError:
        detail = 'FakeNode cannot read these limits: write them like [{"rate": "100/m"}].'
        raise RequestError("invalid_limits", detail, 400) from None


def _verdict(steps: list[_Body]) -> _Body:
    return min(steps, key=lambda step: (step["allowed"], step["remaining"])) | {"steps": steps}


def _headers_of(answer: _Body) -> dict[str, str]:
    if answer["limit"] == COST_MAX:
        return {}
    steps = answer.get("steps", [answer])
    policies = (
        f'"{step["rule"]}";q={step["limit"]}' + (f";w={_DAY_SECONDS}" if step["limit"] else "")
        for step in steps
    )
    headers = {
        "RateLimit-Policy": ", ".join(policies),
        "RateLimit": f'"{answer["rule"]}";r={answer["remaining"]};t={answer["resetMs"] // 1000}',
    }
    return headers if answer["allowed"] else headers | {"Retry-After": str(_DAY_SECONDS)}


class _Server(ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 1024

    def __init__(self, node: FakeNode) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.node = node
        self.connections: set[socket.socket] = set()


class _Handler(StreamRequestHandler):
    server: _Server

    def handle(self) -> None:
        self.server.connections.add(self.connection)
        with suppress(ConnectionError):
            while line := self.rfile.readline():
                length = int(parse_headers(self.rfile).get("content-length", 0))
                body = json.loads(self.rfile.read(length) or "{}")
                status, headers, answer = self.server.node._respond(line.split()[1].decode(), body)
                text = json.dumps(answer)
                headers |= {"Content-Type": "application/json", "Content-Length": str(len(text))}
                head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
                self.wfile.write(f"HTTP/1.1 {status} Fake\r\n{head}\r\n{text}".encode())
        self.server.connections.discard(self.connection)

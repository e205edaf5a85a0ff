"""The calls of both clients, as generators that `_waiting` runs."""

import itertools
import math
import os
import re
import ssl
from collections.abc import Iterable, Mapping, Sequence
from copy import copy
from dataclasses import KW_ONLY, dataclass
from datetime import date
from enum import Enum
from functools import partial
from time import monotonic
from typing import Any, Literal
from urllib.parse import urlsplit

from ._answer import Answer, Failure, UsageAnswer, read_answer
from ._attempt import Request
from ._failover import post
from ._keys import fit_key, key_text
from ._node import Node
from ._outage_log import EFFECTS, OutageLog
from ._pool import Pool
from ._process import files_max
from ._reported_count import ReportedCount
from ._turns import Turns
from ._usage import Descriptors, Limits, UsageKey, read_keys
from ._waiting import Call

COST_MAX = 2**32 - 1
_DEADLINE_MS_MAX = 60_000
_CONNECTIONS_MIN = 4
_CONNECTIONS_MAX = 128


@dataclass(frozen=True, slots=True)
class Step:
    """One of several rules with one verdict. It has its own key and cost."""

    rule: str
    key: object
    _: KW_ONLY
    cost: int | None = None
    descriptors: Descriptors | None = None
    limits: Limits | None = None


class Calls:
    def __init__(
        self,
        url: str | Sequence[str] | None = None,
        *,
        on_failure: Literal["open", "closed"],
        deadline_ms: float = 500,
        token: str | None = None,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """`url` is `http://host:port`, `https://host:port` or `unix:/path`. Several nodes of one
        cluster are a list, or separated by commas. Default: the variable `WEIR_URL`. If no node
        answers within `deadline_ms`, `on_failure` decides: `open` allows the check, and `closed`
        refuses it. `token` is the access token. Default: the variable `WEIR_TOKEN`.
        """
        given = os.environ.get("WEIR_URL", "").strip() if url is None else url
        if url is None and not given:
            raise ValueError("url is empty: name at least one node, or set the variable WEIR_URL.")
        urls = given.split(",") if isinstance(given, str) else given
        if not urls:
            raise ValueError("url is empty: name at least one node.")
        if on_failure not in ("open", "closed"):
            raise ValueError(f"on_failure must be 'open' or 'closed', not {on_failure!r}.")
        if not 1 <= deadline_ms <= _DEADLINE_MS_MAX:
            raise ValueError(f"deadline_ms must be 1 to {_DEADLINE_MS_MAX}, not {deadline_ms}.")
        source = "WEIR_TOKEN" if token is None else "token"
        # The text of a token file ends with a line break.
        token = (os.environ.get(source, "").strip() or None) if token is None else token.strip()
        if token is not None and not re.fullmatch(r"[!-~]+", token):
            raise ValueError(f"{source} must be visible ASCII: remove spaces and line breaks.")
        size = max(_CONNECTIONS_MIN, min(_CONNECTIONS_MAX, files_max() // 8 // len(urls)))
        try:
            pools = [Pool(one.strip(), token, tls, size) for one in urls]
        except ValueError:
            if url is not None:
                raise
            advice = "write http://host:port, https://host:port or unix:/path"
            raise ValueError(f"WEIR_URL is not valid: {advice}.") from None
        counts = ReportedCount("count"), ReportedCount("untrustedProxy")
        self._failures, self._untrusted_requests = counts
        self._nodes = [Node(pool, [one.report_to for one in counts]) for pool in pools]
        self._is_open = on_failure == "open"
        self._deadline = deadline_ms / 1000
        self._calls = itertools.count()
        self._turns = Turns(self._nodes)
        self._log, self._effect = OutageLog(), EFFECTS[on_failure]

    @property
    def failure_count(self) -> int:
        """How many checks `on_failure` has decided since the client was created.

        When a node answers again, they are added to its `rate_limiter_client_failures_total`.
        """
        return self._failures.total

    def close(self) -> None:
        """Closes the kept connections, without blocking. A later call opens a new one."""
        for node in self._nodes:
            node.pool.drop_connections()

    def _check(
        self,
        rule: str,
        key: object,
        *,
        cost: int | None = None,
        descriptors: Descriptors | None = None,
        limits: Limits | None = None,
        max_wait_ms: int | None = None,
        usage: bool = False,
    ) -> Call[Answer]:
        """Takes tokens if there is room. With `max_wait_ms`, the caller has to wait `delay_ms`.

        With `usage`, the answer says what the key has used of each limit.
        """
        body = _body(rule, key, cost, descriptors, limits, usage, maxWaitMs=max_wait_ms)
        return self._decide("/v1/check", body)

    def _wait(
        self,
        rule: str,
        key: object,
        *,
        max_wait_ms: int,
        cost: int | None = None,
        descriptors: Descriptors | None = None,
        limits: Limits | None = None,
        usage: bool = False,
    ) -> Call[Answer]:
        """Returns when the work may start, or with a refusal as soon as that is too late."""
        body = _body(rule, key, cost, descriptors, limits, usage)
        return self._decide("/v1/check", body, max_wait_ms)

    def _reserve(
        self,
        rule: str,
        key: object,
        *,
        cost: int | None = None,
        descriptors: Descriptors | None = None,
        limits: Limits | None = None,
        for_ms: int | None = None,
        max_wait_ms: int | None = None,
        usage: bool = False,
    ) -> Call[Answer]:
        """Takes an estimate, which `settle` corrects. With `max_wait_ms`, it waits like `wait`."""
        body = _body(rule, key, cost, descriptors, limits, usage, forMs=for_ms)
        return self._decide("/v1/reserve", body, max_wait_ms)

    def _settle(self, reservation: str | None, cost: int) -> Call[Answer | None]:
        """Corrects a reservation to the actual cost. Without a reservation it does nothing."""
        if reservation is None:
            return None
        body = {"reservation": reservation, "cost": cost}
        return (yield from self._adjust("/v1/settle", body, is_repeatable=True))

    def _refund(
        self,
        rule: str,
        key: object,
        *,
        cost: int | None = None,
        descriptors: Descriptors | None = None,
        limits: Limits | None = None,
        age_ms: int | None = None,
    ) -> Call[Answer]:
        """Returns tokens, or the permits of a `concurrency` limit.

        `age_ms` names the permit: it is the time since the answer of its check.
        """
        body = _body(rule, key, cost, descriptors, limits, ageMs=age_ms)
        return self._adjust("/v1/refund", body, is_repeatable=False)

    def _penalty(
        self,
        rule: str,
        key: object,
        *,
        cost: int | None = None,
        descriptors: Descriptors | None = None,
        limits: Limits | None = None,
    ) -> Call[Answer]:
        """Takes tokens even if there is no room."""
        body = _body(rule, key, cost, descriptors, limits)
        return self._adjust("/v1/penalty", body, is_repeatable=False)

    def _usage(
        self,
        rule: str,
        keys: Iterable[object],
        *,
        descriptors: Descriptors | None = None,
        limits: Limits | None = None,
        include_blocked: bool = False,
    ) -> Call[UsageAnswer]:
        """Reads what up to 1,000 keys have used. It changes nothing, and ignores `on_failure`.

        The usage of a blocked key is empty, unless you set `include_blocked`.
        """
        if isinstance(keys, str | bytes):
            raise TypeError("keys must be a list of keys, not one key: write [key].")
        asked = [one if isinstance(one, UsageKey) else UsageKey(one) for one in keys]
        own = [{"key": fit_key(one.key), **_subject(one.descriptors, one.limits)} for one in asked]
        blocked = {"includeBlocked": True} if include_blocked else {}
        request = Request(
            "/v1/usage",
            {"rule": rule, "keys": own, **_subject(descriptors, limits), **blocked},
            lambda body, _: read_keys(body["keys"], [key_text(one.key) for one in asked]),
            self._deadline,
            is_repeatable=True,
        )
        outcome = yield from post(self._next_nodes(), request)
        if isinstance(outcome, Failure):
            return UsageAnswer(failure=outcome)
        return UsageAnswer(keys=outcome)

    def _check_steps(
        self, steps: Iterable[Step], *, max_wait_ms: int | None = None, usage: bool = False
    ) -> Call[Answer]:
        """`check` for 1 to 8 rules with one verdict: all take their tokens, or none does."""
        return self._decide("/v1/check", _steps_body(steps, usage, maxWaitMs=max_wait_ms))

    def _wait_steps(
        self, steps: Iterable[Step], *, max_wait_ms: int, usage: bool = False
    ) -> Call[Answer]:
        """`wait` for several rules with one verdict."""
        return self._decide("/v1/check", _steps_body(steps, usage), max_wait_ms)

    def _reserve_steps(
        self,
        steps: Iterable[Step],
        *,
        for_ms: int | None = None,
        max_wait_ms: int | None = None,
        usage: bool = False,
    ) -> Call[Answer]:
        """`reserve` for several rules with one verdict. One reservation settles all of them."""
        return self._decide("/v1/reserve", _steps_body(steps, usage, forMs=for_ms), max_wait_ms)

    def _settle_steps(
        self, reservation: str | None, costs: Mapping[str, int]
    ) -> Call[Answer | None]:
        """`settle` with the cost for each rule. A rule that is not named keeps its estimate."""
        if reservation is None:
            return None
        body = {"reservation": reservation, "costs": dict(costs)}
        return (yield from self._adjust("/v1/settle", body, is_repeatable=True))

    def _failing(self, on_failure: Literal["open", "closed"] | None) -> Calls:
        """The same connections and counts, for a limit with an `on_failure` of its own."""
        if on_failure is None or (on_failure == "open") == self._is_open:
            return self
        twin = copy(self)
        twin._is_open, twin._effect = on_failure == "open", EFFECTS[on_failure]
        return twin

    def _has_host(self, host: str | None) -> bool:
        """Whether its requests have this value of `Host`."""
        return any(host == (urlsplit(node.pool.url).netloc or "localhost") for node in self._nodes)

    def _next_nodes(self) -> list[Node]:
        """Each call begins with another node."""
        first = next(self._calls) % len(self._nodes)
        return self._nodes[first:] + self._nodes[:first] if first else self._nodes

    def _decide(self, path: str, body: dict[str, Any], wait_ms: int | None = None) -> Call[Answer]:
        """A check or a reservation. With `wait_ms`, it waits for its turn."""
        if wait_ms is None:
            outcome = yield from self._ask(path, body, None)
        else:
            keys = tuple((str(step["rule"]), step["key"]) for step in body.get("all", [body]))
            outcome = yield from self._turns.wait(partial(self._ask, path, body), keys, wait_ms)
        if isinstance(outcome, Failure):
            self._failures.add()
            self._log.note_failure(
                outcome, self._effect, str((body.get("all") or [body])[0]["rule"])
            )
            return self._fallback(outcome)
        self._log.note_decision()
        return outcome

    def _ask(self, path: str, body: dict[str, Any], hold_ms: int | None) -> Call[Answer | Failure]:
        hold = 0.0
        if hold_ms is not None:
            hold, body = max(0, hold_ms / 1000), body | {"maxWaitMs": hold_ms}
        is_repeatable = hold > 0 or path == "/v1/check"
        request = Request(path, body, read_answer, self._deadline, is_repeatable, hold)
        return post(self._next_nodes(), request)

    def _adjust(self, path: str, body: dict[str, Any], *, is_repeatable: bool) -> Call[Answer]:
        request = Request(path, body, read_answer, self._deadline, is_repeatable)
        outcome = yield from post(self._next_nodes(), request)
        return self._fallback(outcome) if isinstance(outcome, Failure) else outcome

    def _fallback(self, failure: Failure) -> Answer:
        if self._is_open:
            return Answer(True, "fallback_open", failure=failure)
        seconds = min(node.available_at for node in self._nodes) - monotonic()
        retry_after_ms = math.ceil(seconds * 1000) if seconds > 0 else 1000
        return Answer(False, "overloaded", retry_after_ms, failure=failure)


def _body(
    rule: str,
    key: object,
    cost: int | None,
    descriptors: Descriptors | None,
    limits: Limits | None,
    usage: bool = False,
    **more: int | None,
) -> dict[str, Any]:
    body: dict[str, Any] = {"rule": rule, "key": fit_key(key)}
    if cost is not None:
        body["cost"] = cost
    if descriptors is not None or limits is not None:
        body |= _subject(descriptors, limits)
    for name, value in more.items():
        if value is not None:
            body[name] = value
    if usage:
        body["usage"] = True
    return body


def _steps_body(steps: Iterable[Step], usage: bool, **more: int | None) -> dict[str, Any]:
    bodies = [_body(one.rule, one.key, one.cost, one.descriptors, one.limits) for one in steps]
    return _fields(usage, all=bodies, **more)


def _subject(descriptors: Descriptors | None, limits: Limits | None) -> dict[str, Any]:
    """What selects the limits of a key. A descriptor without a value is left out."""
    if descriptors is not None:
        given = dict(descriptors).items()
        descriptors = {name: _text(name, value) for name, value in given if value is not None}
    return _fields(descriptors=descriptors, limits=limits)


def _text(name: str, value: object) -> str:
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, str):
        return value
    if isinstance(value, Enum) and not isinstance(value, int):
        return value.value if isinstance(value.value, str) else value.name
    subject = f"The descriptor {name!r}"
    text = key_text(value, subject)
    # Whole records describe themselves with spaces, and would select the default tier.
    if " " in text and not isinstance(value, bytes):
        raise TypeError(f"{subject} is a {type(value).__name__}: pass its name or its id.")
    return text


def _fields(usage: bool = False, **fields: object) -> dict[str, Any]:
    fields["usage"] = True if usage else None
    return {name: value for name, value in fields.items() if value is not None}

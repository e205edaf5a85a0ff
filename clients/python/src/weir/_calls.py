"""The calls of both clients, as generators that `_client` runs."""

import itertools
import math
import re
import ssl
from collections.abc import Iterable, Mapping, Sequence
from time import monotonic
from typing import Any, Literal

from ._answer import USAGE_PATH, Answer, Failure, UsageAnswer, read_answer
from ._failover import Call, Node, post
from ._http import Pool
from ._keys import fit_key
from ._usage import Limits, UsageKey, read_keys

COST_MAX = 2**32 - 1
_DEADLINE_MS_MAX = 60_000


class Calls:
    def __init__(
        self,
        url: str | Sequence[str],
        *,
        on_failure: Literal["open", "closed"],
        deadline_ms: float = 500,
        token: str | None = None,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """`url` is `http://host:port`, `https://host:port` or `unix:/path`. Several nodes of one
        cluster are a list, or separated by commas. If none answers within `deadline_ms`,
        `on_failure` decides: `open` allows the check, and `closed` refuses it.
        """
        urls = url.split(",") if isinstance(url, str) else url
        if not urls:
            raise ValueError("url is empty: name at least one node.")
        if on_failure not in ("open", "closed"):
            raise ValueError(f"on_failure must be 'open' or 'closed', not {on_failure!r}.")
        if not 1 <= deadline_ms <= _DEADLINE_MS_MAX:
            raise ValueError(f"deadline_ms must be 1 to {_DEADLINE_MS_MAX}, not {deadline_ms}.")
        token = token and token.strip()  # The text of a token file ends with a line break.
        if token is not None and not re.fullmatch(r"[!-~]+", token):
            raise ValueError("token must be visible ASCII: remove spaces and line breaks.")
        self._nodes = [Node(Pool(one.strip(), token, tls)) for one in urls]
        self._is_open = on_failure == "open"
        self._deadline = deadline_ms / 1000
        self._turns = itertools.count()

    def close(self) -> None:
        """Closes the kept connections, without blocking. A later call opens a new one."""
        for node in self._nodes:
            node.pool.close()

    def _check(
        self,
        rule: str,
        key: str,
        *,
        cost: int | None = None,
        descriptors: Mapping[str, str] | None = None,
        limits: Limits | None = None,
        max_wait_ms: int | None = None,
        usage: bool = False,
    ) -> Call[Answer]:
        """Takes tokens if there is room. With `max_wait_ms`, the caller has to wait `delay_ms`.

        With `usage`, the answer says what the key has used of each limit.
        """
        body = _body(rule, key, cost, descriptors, limits, usage, maxWaitMs=max_wait_ms)
        return self._post("/v1/check", body, is_repeatable=True)

    def _wait(
        self,
        rule: str,
        key: str,
        *,
        max_wait_ms: int,
        cost: int | None = None,
        descriptors: Mapping[str, str] | None = None,
        limits: Limits | None = None,
        usage: bool = False,
    ) -> Call[Answer]:
        """Returns when the work may start, or with a refusal as soon as that is too late."""
        body = _body(rule, key, cost, descriptors, limits, usage)
        return self._queue("/v1/check", body, max_wait_ms)

    def _reserve(
        self,
        rule: str,
        key: str,
        *,
        cost: int | None = None,
        descriptors: Mapping[str, str] | None = None,
        limits: Limits | None = None,
        for_ms: int | None = None,
        max_wait_ms: int | None = None,
        usage: bool = False,
    ) -> Call[Answer]:
        """Takes an estimate, which `settle` corrects. With `max_wait_ms`, it waits like `wait`."""
        body = _body(rule, key, cost, descriptors, limits, usage, forMs=for_ms)
        if max_wait_ms is None:
            return self._post("/v1/reserve", body, is_repeatable=False)
        return self._queue("/v1/reserve", body, max_wait_ms)

    def _settle(self, reservation: str | None, cost: int) -> Call[Answer | None]:
        """Corrects a reservation to the actual cost. Without a reservation it does nothing."""
        if reservation is None:
            return None
        body = {"reservation": reservation, "cost": cost}
        return (yield from self._post("/v1/settle", body, is_repeatable=True))

    def _refund(
        self,
        rule: str,
        key: str,
        *,
        cost: int | None = None,
        descriptors: Mapping[str, str] | None = None,
        limits: Limits | None = None,
    ) -> Call[Answer]:
        """Returns tokens, or the permits of a `concurrency` limit."""
        body = _body(rule, key, cost, descriptors, limits)
        return self._post("/v1/refund", body, is_repeatable=False)

    def _penalty(
        self,
        rule: str,
        key: str,
        *,
        cost: int | None = None,
        descriptors: Mapping[str, str] | None = None,
        limits: Limits | None = None,
    ) -> Call[Answer]:
        """Takes tokens even if there is no room."""
        body = _body(rule, key, cost, descriptors, limits)
        return self._post("/v1/penalty", body, is_repeatable=False)

    def _usage(
        self,
        rule: str,
        keys: Iterable[str | UsageKey],
        *,
        descriptors: Mapping[str, str] | None = None,
        limits: Limits | None = None,
    ) -> Call[UsageAnswer]:
        """Reads what up to 1,000 keys have used. It changes nothing, and ignores `on_failure`."""
        if isinstance(keys, str):
            raise TypeError("keys must be a list of keys, not a str: write [key].")
        asked = [one if isinstance(one, UsageKey) else UsageKey(one) for one in keys]
        own = [{"key": fit_key(one.key), **_subject(one.descriptors, one.limits)} for one in asked]
        outcome = yield from post(
            self._next_nodes(),
            USAGE_PATH,
            {"rule": rule, "keys": own, **_subject(descriptors, limits)},
            lambda body, _: read_keys(body["keys"], [one.key for one in asked]),
            self._deadline,
            is_repeatable=True,
        )
        if isinstance(outcome, Failure):
            return UsageAnswer(failure=outcome)
        return UsageAnswer(keys=outcome)

    def _next_nodes(self) -> list[Node]:
        """Each call begins with another node."""
        first = next(self._turns) % len(self._nodes)
        return self._nodes[first:] + self._nodes[:first]

    def _queue(self, path: str, body: dict[str, Any], left_ms: int) -> Call[Answer]:
        end = monotonic() + left_ms / 1000
        while True:
            answer = yield from self._post(
                path,
                {**body, "maxWaitMs": left_ms},
                is_repeatable=left_ms > 0 or path == "/v1/check",
                hold=max(0, left_ms / 1000),
            )
            # A node with too many waiters answers at once. It is asked again when there is room.
            pause_ms = answer.delay_ms if answer.allowed else answer.retry_after_ms
            until = monotonic() + pause_ms / 1000
            if answer.failure or pause_ms == 0 or (not answer.allowed and until > end):
                return answer
            while (seconds := until - monotonic()) > 0:
                yield [], seconds
            if answer.allowed:
                answer.delay_ms = 0
                return answer
            left_ms = max(0, int((end - monotonic()) * 1000))

    def _post(
        self, path: str, body: dict[str, Any], *, is_repeatable: bool, hold: float = 0
    ) -> Call[Answer]:
        nodes = self._next_nodes()
        outcome = yield from post(
            nodes, path, body, read_answer, self._deadline, is_repeatable=is_repeatable, hold=hold
        )
        if isinstance(outcome, Answer):
            return outcome
        if self._is_open:
            return Answer(True, "fallback_open", failure=outcome)
        seconds = min(node.available_at for node in nodes) - monotonic()
        retry_after_ms = math.ceil(seconds * 1000) if seconds > 0 else 1000
        return Answer(False, "overloaded", retry_after_ms, failure=outcome)


def _body(
    rule: str,
    key: str,
    cost: int | None,
    descriptors: Mapping[str, str] | None,
    limits: Limits | None,
    usage: bool = False,
    **more: int | None,
) -> dict[str, Any]:
    body: dict[str, Any] = {"rule": rule, "key": fit_key(key)}
    if descriptors is not None:
        body["descriptors"] = dict(descriptors)
    for name, value in (("cost", cost), ("limits", limits), *more.items()):
        if value is not None:
            body[name] = value
    if usage:  # Release 0.4.0 would reject `false`, too.
        body["usage"] = True
    return body


def _subject(descriptors: Mapping[str, str] | None, limits: Limits | None) -> dict[str, Any]:
    """What selects the limits of a key."""
    fields = {"descriptors": None if descriptors is None else dict(descriptors), "limits": limits}
    return {name: value for name, value in fields.items() if value is not None}

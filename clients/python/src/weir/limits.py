"""The storage `weir://` for the library `limits`, and so for slowapi and Flask-Limiter.

Importing this module registers it. `limits` has no entry points that could do that.
"""

import math
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property, partial
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote

from limits.errors import ConfigurationError
from limits.limits import GRANULARITIES
from limits.storage import MemoryStorage, MovingWindowSupport, Storage

from ._answer import Answer, RequestError
from ._calls import COST_MAX
from ._client import Client
from ._guard import check_rule_name
from ._keys import address_key
from ._outage_log import Effect
from ._warnings import Warnings

__all__ = ["UnavailableError", "WeirStorage"]

_OPTIONS = ("rule", "token", "deadline_ms", "ca_file", "on_failure")
_PERIOD_SECONDS_MAX = 10 * 366 * 86_400  # The longest window of a node.


class UnavailableError(ConnectionError):
    """No node has answered, and `on_failure` is `closed`. The options of the limiter decide."""


class _Window(NamedTuple):
    """A node counts to `COST_MAX`. Above it, each token stands for a larger part of the amount."""

    key: str
    amount: int
    seconds: int
    algorithm: dict[str, str]

    @property
    def tokens(self) -> int:
        return min(self.amount, COST_MAX)

    @property
    def limit(self) -> dict[str, str]:
        # In seconds, because `100/minute` is a minute of the calendar for Weir.
        return {
            "rate": f"{self.tokens}/{min(self.seconds, _PERIOD_SECONDS_MAX)}s",
            **self.algorithm,
        }

    def tokens_of(self, cost: int) -> int:
        if self.amount <= COST_MAX:
            return min(math.ceil(cost), COST_MAX)
        return min(int(-(-cost * COST_MAX // self.amount)), COST_MAX)

    def used(self, answer: Answer) -> int:
        """What the whole key has used. 0 if the answer describes only a share."""
        if answer.used is not None:
            left = max(0, (answer.limit or 0) - answer.used)
        elif _is_share(answer):
            return 0
        else:
            left = answer.remaining or 0
        # An operator can give a key more than its amount.
        tokens = max(0, self.tokens - left)
        return tokens and tokens * self.amount // self.tokens

    def occupied(self, answer: Answer) -> int:
        """Like `used`, but all of the amount if the node would refuse a hit.

        Otherwise `test()` would pass forever on a side of a split that counts no further hits.
        A key without hits has no reset time, and its first hit fits into any share.
        """
        is_full = not answer.allowed or (answer.remaining == 0 and answer.reset_ms)
        return self.amount if is_full else self.used(answer)


class WeirStorage(Storage, MovingWindowSupport):
    """`weir://host:port,host:port`, `weir+https://host:port` or `weir+unix:///path`.

    `weir://` alone takes the address from the variable `WEIR_URL`.

    The query or the keywords may have `rule`, `token`, `deadline_ms`, `ca_file` and `on_failure`.

    While no node counts a limit, each process counts it in memory, and the log says why. With
    `on_failure=closed`, a failure raises `UnavailableError` instead. The limiter may then count all
    routes in memory, so a limit that the nodes reject as invalid never raises an error.
    """

    STORAGE_SCHEME = ["weir", "weir+https", "weir+unix"]  # noqa: RUF012

    def __init__(self, uri: str, wrap_exceptions: bool = False, **options: Any) -> None:
        super().__init__(uri, wrap_exceptions=wrap_exceptions)
        address, _, query = uri.partition("?")
        # A plus is a character of tokens, and no space.
        options = dict(parse_qsl(query.replace("+", "%2B"), keep_blank_values=True)) | options
        if unknown := sorted(options.keys() - _OPTIONS):
            raise ConfigurationError(f"Weir has no option {unknown[0]}: use {', '.join(_OPTIONS)}.")
        scheme, _, places = address.partition("://")
        prefix = {"weir+unix": "unix:", "weir+https": "https://"}.get(scheme, "http://")
        urls = [prefix + unquote(place) for place in places.split(",")]
        ca_file, on_failure = options.get("ca_file"), options.get("on_failure", "open")
        self._rule: str = options.get("rule", "limits")
        self._warn = Warnings().every_minute
        self._last_refusal: tuple[str, float] | None = None
        """The key of a moving window that has just refused one hit, and when that hit fits."""
        try:
            check_rule_name(self._rule)
            # The command line of Flask-Limiter reads an attribute of this name.
            self.storage = Client(
                None if address == "weir://" else urls,
                on_failure=on_failure,
                deadline_ms=float(options.get("deadline_ms", 500)),
                token=options.get("token") or None,
                tls=ssl.create_default_context(cafile=ca_file) if ca_file else None,
            )
        except (TypeError, ValueError) as error:
            raise ConfigurationError(f"The storage for Weir is invalid: {error}") from error
        effect = "the limiter's options decide"
        self._counted_alone: tuple[type[Exception], ...] = (RequestError,)
        if on_failure == "open":
            effect, self._counted_alone = "each process counts alone", self.base_exceptions
        rule = f"{{ name: {self._rule}, limits: unlimited, limits_from_request: true }}"
        self.storage._effect = Effect("as a storage", effect, effect, f". The nodes need {rule}.")

    @property
    def base_exceptions(self) -> tuple[type[Exception], ...]:
        return UnavailableError, RequestError

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        window = _fixed_window(key)
        try:
            answer = self._take(window, amount)
            if answer is not None and answer.allowed:
                if not _is_share(answer):
                    return window.used(answer)
                # Asking for the usage with each hit would slow down a healthy cluster.
                with suppress(RequestError, UnavailableError):
                    answer = self._read(window)
                return max(min(amount, window.amount), window.used(answer))
            # In `limits`, a refused hit counts, too. So it uses up what is left of the window.
            left = window.tokens if answer is None else answer.remaining
            if left and (answer is None or answer.reason in ("over_limit", "partition_share")):
                self._call(self.storage.penalty, window, left)
        except self._counted_alone:
            return self._memory.incr(window.key, expiry, amount=amount)
        return window.amount + 1

    def get(self, key: str) -> int:
        window = _fixed_window(key)
        try:
            return window.occupied(self._read(window))
        except self._counted_alone:
            return self._memory.get(window.key)

    def get_expiry(self, key: str) -> float:
        window = _fixed_window(key)
        try:
            return _time_in(self._call(self.storage.check, window, 0).reset_ms)
        except self._counted_alone:
            return self._memory.get_expiry(window.key)

    def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        window = _moving_window(key, limit, expiry)
        try:
            answer = self._take(window, amount)
        except self._counted_alone:
            return self._memory.acquire_entry(window.key, limit, expiry, amount=amount)
        self._last_refusal = None
        if answer is not None and not answer.allowed and amount == 1:
            self._last_refusal = window.key, _time_in(answer.retry_after_ms)
        return answer is not None and answer.allowed

    def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        window = _moving_window(key, limit, expiry)
        try:
            answer = self._read(window)
            used = window.occupied(answer)
            if used == 0:
                return time.time(), 0
            is_full = used > 1 and answer.remaining == 0
            free_at = self._first_free_time(window) if is_full else _time_in(answer.reset_ms)
        except self._counted_alone:
            return self._memory.get_moving_window(window.key, limit, expiry)
        return free_at - expiry, used

    def acquire_sliding_window_entry(
        self, key: str, limit: int, expiry: int, amount: int = 1
    ) -> bool:
        previous, current, left = _counters(key, expiry)
        room = limit - math.floor(self.get(previous) * left / expiry)
        if self.get(current) + amount > room:
            return False
        used = self.incr(current, 2 * expiry, amount)
        if room < used <= limit:  # Another process was faster.
            window = _fixed_window(current)
            with suppress(RequestError, UnavailableError):
                self._call(self.storage.refund, window, window.tokens_of(amount))
        return used <= room

    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        previous, current, left = _counters(key, expiry)
        before = self.get(previous)
        return before, left if before else 0, self.get(current), left + expiry

    def clear_sliding_window(self, key: str, expiry: int) -> None:
        for counter in _counters(key, expiry)[:2]:
            self._clear(_fixed_window(counter))

    def clear(self, key: str) -> None:
        # The caller does not say which strategy it has.
        self._clear(_fixed_window(key))
        self._clear(_moving_window(key, *_limit_of(key)))

    def check(self) -> bool:
        try:
            return self.storage.check(self._rule, "health", cost=0).failure is None
        except RequestError as error:
            self._report(error, "the health check")
            return False

    def reset(self) -> int | None:
        raise NotImplementedError("Weir does not reset all keys: use clear() for each one.")

    @cached_property
    def _memory(self) -> MemoryStorage:
        return MemoryStorage()

    def _clear(self, window: _Window) -> None:
        try:
            self._call(self.storage.refund, window, COST_MAX)
        except self._counted_alone:
            self._memory.clear(window.key)

    def _first_free_time(self, window: _Window) -> float:
        """When the oldest hit leaves a full window. A node says that only in a refusal."""
        refusal, self._last_refusal = self._last_refusal, None
        if refusal is not None and refusal[0] == window.key and refusal[1] > time.time():
            return refusal[1]
        answer = self._call(self.storage.check, window, 1)
        if answer.allowed:  # It has left in this moment.
            self._call(self.storage.refund, window, 1)
        return _time_in(answer.retry_after_ms)

    def _read(self, window: _Window) -> Answer:
        return self._call(partial(self.storage.check, usage=True), window, 0)

    def _take(self, window: _Window, cost: int) -> Answer | None:
        """None if the cost is above the limit."""
        if cost > window.amount >= COST_MAX:
            return None
        try:
            return self._call(self.storage.check, window, window.tokens_of(cost))
        except RequestError as error:
            if _is_above_limit(error, cost):
                return None
            raise

    def _call(self, method: Callable[..., Answer], window: _Window, cost: int) -> Answer:
        try:
            answer = method(self._rule, window.key, cost=cost, limits=[window.limit])
        except RequestError as error:
            if not _is_above_limit(error, cost):
                self._report(error, f"the limit of {window.amount} in {window.seconds} s")
            raise
        if answer.failure is not None:
            raise UnavailableError(f"{answer.failure.code}: {answer.failure.detail}")
        if answer.reason == "overloaded":
            # The limiters do not log the errors after which they count in memory.
            detail = "The node has no room for more keys: raise keysMax."
            self._warn("overloaded", f"Weir cannot count a limit (overloaded): {detail}")
            raise UnavailableError(f"overloaded: {detail}")
        return answer

    def _report(self, error: RequestError, subject: str) -> None:
        effect = f"Weir rejects {subject}, so each process counts it alone"
        self._warn(error.code, f"{effect} ({error.code}): {error.detail}")


def _is_share(answer: Answer) -> bool:
    return answer.body.get("consistency") in ("degraded", "partitioned")


def _is_above_limit(error: RequestError, cost: int) -> bool:
    return error.code == "invalid_cost" and cost > 0


def _limit_of(key: str) -> tuple[int, int]:
    """The amount and its seconds. The fixed window passes them only as the end of its keys."""
    try:
        _, amount, multiples, unit = key.rsplit("/", 3)
        return int(amount), GRANULARITIES[unit](int(amount), int(multiples)).get_expiry()
    except ValueError, KeyError:
        raise ValueError(f"The key {key!r} names no limit: use RateLimitItem.key_for().") from None


def _by_visitor(key: str) -> str:
    """An IPv6 address among the parts of a key counts as its network, as in the middleware."""
    if key.count(":") < 2:
        return key
    parts = key.split("/")
    for at, part in enumerate(parts):
        # The last three parts are the limit.
        is_network = part.endswith("::") and at < len(parts) - 4 and parts[at + 1].isdecimal()
        if ":" in part and not is_network and (network := address_key(part) or "").endswith("/64"):
            parts[at] = network
    return "/".join(parts)


def _fixed_window(key: str) -> _Window:
    return _Window(
        _by_visitor(key), *_limit_of(key), {"algorithm": "fixed-window", "opens": "first-hit"}
    )


def _moving_window(key: str, amount: int, seconds: int) -> _Window:
    return _Window(f"{_by_visitor(key)}/moving", amount, seconds, {"algorithm": "sliding-window"})


def _counters(key: str, seconds: int) -> tuple[str, str, float]:
    """The previous and the current counter of a sliding window, and the seconds until the next.

    They are keys of fixed windows that last for two periods.
    """
    number, passed = divmod(time.time(), seconds)
    limit = f"{_limit_of(key)[0]}/{2 * seconds}/second"
    return f"{key}/{number - 1:.0f}/{limit}", f"{key}/{number:.0f}/{limit}", seconds - passed


def _time_in(milliseconds: int | None) -> float:
    return time.time() + (milliseconds or 0) / 1000

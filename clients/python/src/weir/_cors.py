"""Lets scripts of other origins call a limited application, and read its denials.

Only the application knows which origins it allows, and its CORS layer may be behind the middleware.
So the middleware shows it preflights without counting them, and asks it with a preflight for the
fields of a denial. A handler that serves every method answers these, too. Such a response is
dropped, and the requests of that key count for a while.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import lru_cache
from time import monotonic
from typing import NamedTuple

from ._keys import fit_key

Headers = list[tuple[str, str]]

PRIVATE_HEADERS = ("authorization", "cookie", "content-length", "content-type", "transfer-encoding")
"""What the preflight for a denial leaves out of the request, beside its query and body."""

_VISITORS_MAX = 4096
_PREFLIGHTS_AT_ONCE_MAX = 16
_MEMORY_SECONDS = 60
_EXPOSE = "access-control-expose-headers"
_ALLOW_ORIGIN = "access-control-allow-origin"
_DENIAL_FIELDS = (_ALLOW_ORIGIN, "access-control-allow-credentials", "vary")
_LIMIT_FIELDS = (
    "RateLimit",
    "RateLimit-Policy",
    "Retry-After",
    "X-RateLimit-Limit",
    "X-RateLimit-Remaining",
    "X-RateLimit-Reset",
)


class CorsRequest(NamedTuple):
    path: str
    origin: str | None
    """None unless the request comes from another origin."""
    is_preflight: bool

    @classmethod
    def of(cls, method: str, path: str, header: Callable[[str], str | None]) -> "CorsRequest":
        origin = header("origin")
        if origin is not None and origin.partition("://")[2] == header("host"):
            origin = None
        is_preflight = (
            method == "OPTIONS"
            and header("access-control-request-method") is not None
            and header("content-length") in (None, "", "0")
            and header("transfer-encoding") is None
        )
        return cls(path, origin, is_preflight)


class Head(NamedTuple):
    """The response of the application to a preflight, without its body."""

    status: int
    headers: Headers

    def is_only_cors(self) -> bool:
        """False if a handler may have done its work."""
        fields = _by_name(self.headers)
        if not 200 <= self.status < 300 or not (_ALLOW_ORIGIN in fields or "allow" in fields):
            return False
        length = "0" if self.status == 204 else fields.get("content-length")
        # Starlette answers "OK".
        is_text = fields.get("content-type", "").startswith("text/plain")
        return length == "0" or (length == "2" and is_text)

    def headers_without_body(self) -> Headers:
        return [
            (name, "0" if name.lower() == "content-length" else text) for name, text in self.headers
        ]


NO_RESPONSE = Head(500, [])


class Visitor:
    """What the application has answered to the preflights of one key."""

    def __init__(self) -> None:
        self._running: list[None] = []  # Unlike a number, a list is safe between threads.
        self._counts_until = 0.0
        self._last: tuple[CorsRequest | None, Head, float] = None, NO_RESPONSE, 0

    def may_ask(self) -> bool:
        return len(self._running) < _PREFLIGHTS_AT_ONCE_MAX and monotonic() >= self._counts_until

    @contextmanager
    def asking(self) -> Iterator[None]:
        self._running.append(None)
        try:
            yield
        finally:
            self._running.pop()

    def note(self, request: CorsRequest, head: Head) -> None:
        until = monotonic() + _MEMORY_SECONDS
        self._last = request, head, until
        if not head.is_only_cors():
            self._counts_until = until

    def should_ask_for_denial(self, request: CorsRequest) -> bool:
        last, _, until = self._last
        is_known = last is not None and (last.origin, last.path) == (request.origin, request.path)
        return (
            request.origin is not None and self.may_ask() and not (is_known and monotonic() < until)
        )

    def denial_headers(self, request: CorsRequest, own: Mapping[str, str]) -> Headers:
        last, head, _ = self._last
        is_known = request.origin is not None and last is not None and last.origin == request.origin
        fields = [one for one in head.headers if is_known and one[0].lower() in _DENIAL_FIELDS]
        return exposed(request, [*own.items(), *fields])


def visitors() -> Callable[[str | None], Visitor]:
    """Returns a table of the most recent keys. Requests without a key share an entry."""
    table = lru_cache(_VISITORS_MAX)(lambda _: Visitor())
    return lambda key: table(key and fit_key(key))


def exposed(request: CorsRequest, headers: Headers) -> Headers:
    """Lists the fields of the limit as readable. That has an effect only for allowed origins."""
    if request.origin is None:
        return headers
    own = [text for name, text in headers if name.lower() == _EXPOSE]
    unlisted = _by_name(headers).keys() - {one.strip() for one in ",".join(own).lower().split(",")}
    added = [name for name in _LIMIT_FIELDS if name.lower() in unlisted]
    if not added:
        return headers
    others = [one for one in headers if one[0].lower() != _EXPOSE]
    return [*others, (_EXPOSE, ", ".join(own + added))]


def _by_name(headers: Headers) -> dict[str, str]:
    return {name.lower(): text for name, text in headers}

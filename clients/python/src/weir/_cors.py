"""Lets scripts of other origins call a limited application, and read its denials."""

import math
import re
from collections.abc import Callable, Iterable
from time import monotonic
from typing import NamedTuple

from ._headers import Headers, by_name
from ._keys import address_key

_ALLOWANCE = 1000
"""A page can send all its preflights before its first request."""
_SHARES = 5
"""Each request address has the preflights of this many clients, whatever its keys are."""
_ADDRESSES_MAX = 10_000
"""With more, the next minute begins early. A shared count would let a flood refuse them all."""
_MINUTE_SECONDS = 60
_ORIGINS_MAX = 1000
_ORIGIN_LENGTH_MAX = 300
_ALLOW_ORIGIN = "access-control-allow-origin"
_ALLOW_CREDENTIALS = "access-control-allow-credentials"


class CorsRequest(NamedTuple):
    origin: str | None
    """None unless the request comes from another origin."""
    is_preflight: bool

    @classmethod
    def of(cls, method: str, header: Callable[[str], str | None]) -> "CorsRequest":
        if not (origin := header("origin")):
            return cls(None, False)
        is_preflight = (
            method == "OPTIONS"
            and header("access-control-request-method") is not None
            and header("content-length") in (None, "", "0")
            and header("transfer-encoding") is None
        )
        is_same = (
            origin.partition("://")[2] == header("host")
            or header("sec-fetch-site") == "same-origin"
        )
        return cls(None if is_same else origin, is_preflight)


class Preflights:
    """Each address has 1,000 preflights a minute, and one more for each request that passes.

    It has no lock, which a fork could copy. A race between threads costs a count.
    """

    def __init__(self) -> None:
        self._used: dict[tuple[str | None, str | None], int] = {}
        self._totals: dict[str | None, int] = {}
        self._earned: dict[str | None, int] = {}
        self._ends_at = -math.inf

    def earn(self, address: str | None) -> None:
        self._renew()
        network = address_key(address or "")
        self._earned[network] = self._earned.get(network, 0) + 1

    def count(self, key: str, address: str | None) -> int:
        """Returns 0 within the allowance, and else the seconds until the next minute."""
        seconds, network = self._renew(), address_key(address or "")
        # Behind a proxy, only the key may have the address of the client.
        client = (network, address_key(key.partition("/")[0]) or network)
        share = _ALLOWANCE + self._earned.get(network, 0)
        used, total = self._used.get(client, 0), self._totals.get(network, 0)
        if used >= share or total >= _SHARES * share:
            return seconds
        self._used[client], self._totals[network] = used + 1, total + 1
        return 0

    def _renew(self) -> int:
        """Begins the next minute if it is due. Returns the seconds until the minute ends."""
        now = monotonic()
        if now >= self._ends_at or max(len(self._totals), len(self._earned)) > _ADDRESSES_MAX:
            self._used, self._totals, self._earned = {}, {}, {}
            self._ends_at = now + _MINUTE_SECONDS
        # Clients can choose their keys, so many keys must not renew the totals.
        if len(self._used) > _ADDRESSES_MAX:
            self._used = {}
        return math.ceil(self._ends_at - now)


class Origins:
    """The CORS fields of denials, which a CORS handler behind the limit never sees."""

    def __init__(self, listed: Iterable[str]) -> None:
        self._listed = set(map(_read_origin, [listed] if isinstance(listed, str) else listed))
        self._sent: dict[str, Headers] = {}

    def note(self, origin: str, response: Headers) -> None:
        fields = by_name(response)
        if _ALLOW_ORIGIN in fields and len(origin) <= _ORIGIN_LENGTH_MAX:
            if origin not in self._sent and len(self._sent) >= _ORIGINS_MAX:
                self._sent = {}
            sent = [one for one in fields.items() if one[0] in (_ALLOW_ORIGIN, _ALLOW_CREDENTIALS)]
            self._sent[origin] = [*sent, ("vary", "Origin")]

    def missing_fields(self, origin: str, denial: Headers) -> Headers | None:
        """None if no fields are known for this origin."""
        if _ALLOW_ORIGIN in by_name(denial):
            return []
        if origin != "*" and origin.lower() in self._listed:
            return [(_ALLOW_ORIGIN, origin), (_ALLOW_CREDENTIALS, "true"), ("vary", "Origin")]
        if "*" in self._listed:
            return [(_ALLOW_ORIGIN, "*"), ("vary", "Origin")]
        return self._sent.get(origin)


def _read_origin(text: object) -> str:
    origin = str(text).lower().removesuffix("/")
    if not re.fullmatch(r"\*|[a-z][a-z\d+.-]*://([\w.-]+|\[[\da-f:]+])(:\d+)?", origin, re.ASCII):
        advice = 'write a scheme and a host, such as "https://app.example", or only "*"'
        raise ValueError(f"origins has {text!r}, which is no origin: {advice}.")
    # Browsers leave out the default port.
    return re.sub(r"^(http:.*):80$|^(https:.*):443$", r"\1\2", origin)

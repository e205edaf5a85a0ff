"""Lets scripts of other origins call a limited application, and read its denials."""

import re
from collections.abc import Callable, Iterable
from typing import NamedTuple

from ._headers import Headers, by_name

_ORIGINS_MAX = 1000
_ORIGIN_LENGTH_MAX = 300
_ALLOW_ORIGIN = "access-control-allow-origin"
_ALLOW_CREDENTIALS = "access-control-allow-credentials"


class CorsRequest(NamedTuple):
    origin: str | None
    """None unless the request comes from another origin."""
    is_preflight: bool

    @classmethod
    def of(cls, method: str, header: Callable[[str], str | None]) -> CorsRequest:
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

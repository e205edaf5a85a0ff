"""Adds the fields of a limit to a response, which may have those of inner limits."""

from collections.abc import Mapping

type Headers = list[tuple[str, str]]

_EXPOSE = "access-control-expose-headers"
_LEGACY = "x-ratelimit-"
_LISTS = ("ratelimit", "ratelimit-policy")
_LIMIT_FIELDS = (
    "RateLimit",
    "RateLimit-Policy",
    "Retry-After",
    "X-RateLimit-Limit",
    "X-RateLimit-Remaining",
    "X-RateLimit-Reset",
)


def with_limit_headers(own: Headers, added: Mapping[str, str]) -> Headers:
    """Lists name all limits. The X-RateLimit fields are those of the tightest one."""
    present = by_name(own)
    if present.keys().isdisjoint(added):
        return [*own, *added.items()]
    if _is_tighter(added, present):
        own = [one for one in own if not one[0].lower().startswith(_LEGACY)]
        present = by_name(own)
    for name, text in added.items():
        if name in _LISTS or name not in present:
            own = _joined(own, name, text)
    return own


def exposed(headers: Headers) -> Headers:
    """Lists the fields of the limit as readable. That has an effect only for allowed origins."""
    listed = ",".join(text for name, text in headers if name.lower() == _EXPOSE)
    unlisted = by_name(headers).keys() - {one.strip() for one in listed.lower().split(",")}
    added = [name for name in _LIMIT_FIELDS if name.lower() in unlisted]
    return _joined(headers, _EXPOSE, ", ".join(added)) if added else headers


def by_name(headers: Headers) -> dict[str, str]:
    return {name.lower(): text for name, text in headers}


def _is_tighter(outer: Mapping[str, str], inner: Mapping[str, str]) -> bool:
    """An inner limit with Retry-After has refused, so it wins whatever remains of it."""
    ours, theirs = (one.get(f"{_LEGACY}remaining", "") for one in (outer, inner))
    is_lower = ours.isdecimal() and theirs.isdecimal() and int(ours) < int(theirs)
    return is_lower and "retry-after" not in inner


def _joined(headers: Headers, name: str, text: str) -> Headers:
    earlier = [one[1] for one in headers if one[0].lower() == name]
    others = [one for one in headers if one[0].lower() != name]
    return [*others, (name, ", ".join([*earlier, text]))]

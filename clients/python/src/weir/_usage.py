"""What keys have used of their limits."""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from typing import Any, Literal

type Descriptors = Mapping[str, object]
"""Ids, dates and members of enums are sent as text. `None` is left out."""

type Limits = Sequence[Mapping[str, object]] | Literal["unlimited"]
"""In the syntax of the rules file, such as `[{"rate": "100/m"}]`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EndedPeriod:
    """The period before the running one. It includes its start, but not its end. In UTC."""

    used: int
    # The fields are text, because programs pass `asdict` of a `LimitUsage` to `json.dumps`.
    start_iso: str
    end_iso: str

    @property
    def start(self) -> datetime:
        return _read_time(self.start_iso)

    @property
    def end(self) -> datetime:
        return _read_time(self.end_iso)


@dataclass(frozen=True, slots=True, kw_only=True)
class LimitUsage:
    """What a key has used of one limit. It describes the whole key, also in a split."""

    rule: str
    rate: str
    """As in the rules file, such as `5/s` or `1000/month`. For `concurrency`: `10 at once`."""
    limit: int
    """The burst of a bucket, or the count of another limit."""
    used: int
    """Includes an admitted check. It exceeds `limit` after a penalty or a downgrade."""
    remaining: int
    renews: datetime
    """When the period ends, or else when all used tokens are back. In UTC."""
    assumed: bool = False
    """The limit follows a billing day, and the request had none. `renews` may then be wrong."""
    granted: int = 0
    """The extra tokens of grants for the running period. `limit` includes them."""
    previous: EndedPeriod | None = None
    """Only for a limit of a calendar, such as `1000/month`. None if it is not known."""


@dataclass(frozen=True, slots=True)
class UsageKey:
    """A key for `usage`. Its own values have precedence over those for all keys."""

    key: object
    _: KW_ONLY
    descriptors: Descriptors | None = None
    limits: Limits | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyUsage:
    """What one key has used of each limit."""

    key: str
    tier: str | None
    """The tier whose limits are shown, if the key has one."""
    usage: list[LimitUsage] | None
    """Empty if the key is unlimited or blocked. None if no node with its counts has answered."""
    consistency: str
    """`exact`, `bounded`, `degraded` or `partitioned`."""


def read_keys(found: Any, keys: Sequence[str]) -> list[KeyUsage]:
    """`keys` are those of the caller: the node knows only the hash of a long key."""
    return [
        KeyUsage(
            key=key,
            consistency=one["consistency"],
            tier=one.get("tier"),
            usage=read_usage(one.get("usage")),
        )
        for key, one in zip(keys, found, strict=True)
    ]


def read_usage(found: Any) -> list[LimitUsage] | None:
    if found is None:
        return None
    return [
        LimitUsage(
            rule=one["rule"],
            rate=one["rate"],
            limit=one["limit"],
            used=one["used"],
            remaining=one["remaining"],
            renews=_read_time(one["renews"]),
            assumed=one.get("assumed", False),
            granted=one.get("granted", 0),
            previous=_read_period(one.get("previous")),
        )
        for one in found
    ]


def _read_period(found: Any) -> EndedPeriod | None:
    if found is None:
        return None
    start, end = _read_time(found["start"]), _read_time(found["end"])
    return EndedPeriod(used=found["used"], start_iso=start.isoformat(), end_iso=end.isoformat())


def _read_time(text: object) -> datetime:
    return datetime.fromisoformat(str(text))

"""Says to a limited client why its request is denied, in the words of a node."""

import math
import re
import time

_MINUTE_S = 60
_HOUR_S = 3_600
_DAY_S = 86_400
_DATED_S_MAX = 100 * 366 * _DAY_S
"""A debt can end later than any date."""
_LATE_S_MAX = 2
"""An answer that arrives this late still names midnight, and not 00:01."""
_UNITS = {"day": _DAY_S, "hour": _HOUR_S, "minute": _MINUTE_S}


def denial_text(reason: str, policy: str, policies: str, wait_ms: float, now_s: float) -> str:
    """`policies` is the field RateLimit-Policy."""
    seconds = max(1, math.ceil(wait_ms / 1000))
    # The client may have tokens left. The service cannot hand them out while its nodes are split.
    if reason in ("partition_share", "partition_closed"):
        return (
            f'The service cannot admit more requests under the limit "{policy}" at the moment: '
            f"retry in {seconds} s."
        )
    is_blocked = reason == "blocked"
    cause = "allows no request" if is_blocked else "is used up"
    # A block without an end asks for a retry in an hour.
    if seconds <= (_HOUR_S if is_blocked else _MINUTE_S) or seconds > _DATED_S_MAX:
        return f'The limit "{policy}" {cause}: retry in {seconds} s.'
    end_s = math.ceil((now_s + wait_ms / 1000 - _LATE_S_MAX) / _MINUTE_S) * _MINUTE_S
    end = time.strftime("%Y-%m-%d %H:%M", time.gmtime(end_s))
    return f"The limit {_limit_words(policy, policies)} {cause} until {end} UTC."


def _limit_words(policy: str, policies: str) -> str:
    name = f'"{policy}"'
    quota = re.match(r";q=([1-9]\d{0,14});w=([1-9]\d{0,14})", policies.partition(name)[2])
    if quota is None or policies.count(name) > 1:
        return name
    words, seconds = f"of {int(quota[1]):,}", int(quota[2])
    # A longer window may be a calendar's: a month has that of 31 days, and a day can have 25 hours.
    return words if seconds > _DAY_S else f"{words} per {_period_words(seconds)}"


def _period_words(seconds: int) -> str:
    for unit, length in _UNITS.items():
        if seconds == length:
            return unit
        if seconds % length == 0:
            return f"{seconds // length} {unit}s"
    return "second" if seconds == 1 else f"{seconds} seconds"

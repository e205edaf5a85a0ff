"""A connection that carries checks as lines, one at a time.

A line costs both sides much less than a request. See docs/internals/check-streams.md.
"""

from typing import Any

from ._connection import Connection
from ._http import RESPONSE_BYTES_MAX, NotHttpError, Reply, parse_json
from ._waiting import Steps

STREAM_PROTOCOL = "weir-checks/1"
STREAMED_BYTES_MAX = 16 << 10
_CLOSING = b'"closing"\n'
_TEMPLATE_NUMBERS = range(32)


def read_result(connection: Connection) -> Steps[Reply]:
    """Returns what a request would have got."""
    line, is_kept = b"", True
    while not line.endswith(b"\n"):
        data = yield from connection.receive()
        if not data:
            raise ConnectionError("closed before the end of the response")
        line += data
        if len(line) > RESPONSE_BYTES_MAX:
            raise NotHttpError(f"more than {RESPONSE_BYTES_MAX} bytes")
        if _CLOSING in line:
            line, is_kept = line.replace(_CLOSING, b""), False
    try:
        [result] = parse_json(line)
        return _reply_of(result, connection.templates, is_kept)
    except (LookupError, TypeError, ValueError, AttributeError) as error:
        raise NotHttpError("a line that is no result of a check") from error


def _reply_of(result: list[Any], templates: dict[int, Any], is_kept: bool) -> Reply:
    if type(result[1]) is int:
        _, number, remaining, retry_ms, reset_ms, headers = result
        first, policy = templates[number]
        body = first.copy()
        body["remaining"], body["retryAfterMs"], body["resetMs"] = remaining, retry_ms, reset_ms
        if type(headers) is str:
            headers = {"ratelimit-policy": policy, "ratelimit": headers}
        return Reply(200, body, dict(headers), is_kept)
    _, body, *rest = result
    if "headers" not in body:
        return Reply(int(body["status"]), body, dict(rest[0]), is_kept)
    headers = body.pop("headers")
    if rest and rest[0] in _TEMPLATE_NUMBERS:
        templates[rest[0]] = body.copy(), headers.get("ratelimit-policy")
    return Reply(200, body, dict(headers), is_kept)

"""What a call returns or raises, and how a response becomes that."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from ._http import Reply
from ._usage import KeyUsage, LimitUsage, read_usage

type Reader[T] = Callable[[dict[str, Any], dict[str, str]], T]
"""Reads the body and headers of a response with status 200. It raises if no node has sent it."""

_LIMIT_HEADERS = ("ratelimit", "x-ratelimit-", "retry-after")
NOT_FROM_NODE = "is not from a Weir node"
FINAL_CODES = ("unknown_rule", "limits_not_accepted")  # Every node would say the same.
RULE_CODES = ("rule_not_loaded", *FINAL_CODES)
"""The rules of the node do not fit the check. That is a failure, but the node answers others."""
_TOKEN_DETAIL = (
    "The node refuses the access token of this client, or it has none: "
    'set the variable WEIR_TOKEN, or the option "token".'
)
_MIDDLEWARE_CODES = ("key_missing", "quota_exceeded")  # A node never sends them to a client.
_ACCESS_STATUSES = range(401, 406)
_ACCESS_CODES = ("unauthorized", "read_only_token", "not_found")  # All that a node has for them.
_CHECK_PATHS = ("/v1/check", "/v1/reserve")  # Every node has them.


@dataclass(frozen=True, slots=True)
class Failure:
    """Why no node has answered."""

    code: str
    detail: str
    may_be_counted: bool = False
    """If false, the call can be repeated without counting twice."""


@dataclass(frozen=True, slots=True)
class OwnTrouble(Failure):
    """This process had no connection for the call."""


@dataclass(slots=True)
class Answer:
    """The decision of a node, or with `failure` that of `on_failure`, which has no counts."""

    allowed: bool
    reason: str
    retry_after_ms: int = 0
    limit: int | None = None
    remaining: int | None = None
    reset_ms: int | None = None
    delay_ms: int = 0
    """How long to wait before the work. It is 0 after `wait`."""
    permit: bool = False
    """Whether a permit of a `concurrency` limit was taken, which `refund` returns."""
    reservation: str | None = None
    headers: dict[str, str] = field(default_factory=dict)
    """The fields for the response to the limited client, in lower case."""
    failure: Failure | None = None
    body: dict[str, Any] = field(default_factory=dict, repr=False)
    """All that the node has sent."""
    used: int | None = field(default=None, kw_only=True)
    """With `usage=True`: what the key has used of the tightest limit."""
    usage: list[LimitUsage] | None = field(default=None, kw_only=True)
    """With `usage=True`: each limit of the key. Empty if the key is unlimited or blocked. None if
    the limiter fails, or if no node with the counts of the key has answered."""
    steps: list[Answer] | None = field(default=None, kw_only=True)
    """For several rules: the answer of each step, in their order. None if the limiter fails."""

    def __bool__(self) -> bool:
        # Otherwise `if client.check(...)` would allow everything.
        return self.allowed


@dataclass(frozen=True, slots=True, kw_only=True)
class UsageAnswer:
    """One element of `keys` for each key in their order, or else the `failure`."""

    keys: list[KeyUsage] | None = None
    failure: Failure | None = None


class RequestError(Exception):
    """An error of the caller, such as a wrong token. It is raised whatever `on_failure` says."""

    def __init__(self, code: str, detail: str, status: int) -> None:
        super().__init__(code, detail, status)
        self.code = code
        self.detail = detail
        self.status = status

    def __str__(self) -> str:
        return f"{self.code}: {self.detail}"


def read_outcome[T](
    response: Reply, url: str, path: str, read: Reader[T]
) -> T | Failure | RequestError:
    body = response.body if isinstance(response.body, dict) else {}
    status = response.status
    if status == 200:
        try:
            return read(body, response.headers)
        except LookupError, TypeError, ValueError:
            pass
    code, detail = body.get("code"), body.get("detail")
    has_detail = isinstance(code, str) and isinstance(detail, str)
    is_problem = has_detail and status >= 400 and _is_code_of_node(code, status, path)
    text = f"{url} answers with status {status}." + (f" {detail}" if has_detail else "")
    if not is_problem:
        text += f" The response {NOT_FROM_NODE}: check which server uses this address."
    if is_problem and code in RULE_CODES:
        return Failure(body["code"], body["detail"])
    if status == 503:
        # A node has counted nothing. A proxy may have lost the response of a node.
        return Failure("unavailable", text, not is_problem)
    if is_transient(status):
        return Failure("server_error", text, status >= 500)
    if is_problem:
        return RequestError(
            body["code"], _TOKEN_DETAIL if status == 401 else body["detail"], status
        )
    return Failure("bad_answer", text, status < 400)


def is_transient(status: int) -> bool:
    """Whether the request was too slow, a proxy is busy, or a server fails."""
    return status >= 500 or status in (408, 429)


def _is_code_of_node(code: object, status: int, path: str) -> bool:
    """An application that gets the request must not look like an error of the caller."""
    if code in _MIDDLEWARE_CODES or (code == "not_found" and path in _CHECK_PATHS):
        return False
    return status not in _ACCESS_STATUSES or code in _ACCESS_CODES


def read_answer(body: dict[str, Any], headers: dict[str, str]) -> Answer:
    if type(body["allowed"]) is not bool or type(body["reason"]) is not str:
        raise TypeError("The body is not a decision.")
    # In the order of the fields, because keywords take twice as long.
    answer = Answer(
        body["allowed"],
        body["reason"],
        body.get("retryAfterMs", 0),
        body.get("limit"),
        body.get("remaining"),
        body.get("resetMs"),
        body.get("delayMs", 0),
        body.get("permit", False),
        body.get("reservation"),
        {name: text for name, text in headers.items() if name.startswith(_LIMIT_HEADERS)},
        None,
        body,
    )
    answer.used = body.get("used")
    if "usage" in body:
        answer.usage = read_usage(body["usage"])
    if "steps" in body:
        answer.steps = [read_answer(step, {}) for step in body["steps"]]
    return answer

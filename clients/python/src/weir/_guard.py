"""What all middlewares share: the check of a request, and the response."""

import json
import math
import re
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import KW_ONLY, dataclass, replace
from http import HTTPStatus
from inspect import isawaitable
from typing import Any, Literal, NamedTuple

from ._answer import Answer, Failure, RequestError
from ._calls import COST_MAX, Calls
from ._cors import Origins, Preflights
from ._denial_text import denial_text
from ._given_limits import note_limits
from ._headers import Headers, exposed, with_limit_headers
from ._keys import address_key
from ._warnings import Warnings

OnFailure = Literal["open", "closed"]
HeaderOf = Callable[[str], str | None]

_FAILURE_RETRY_MS = 1000
_PROBLEM_TYPES = {
    "quota_exceeded": ("quota-exceeded", "Quota Exceeded"),
    "overloaded": ("temporary-reduced-capacity", "Temporary Reduced Capacity"),
}


@dataclass
class Denial:
    status: HTTPStatus
    headers: dict[str, str]
    code: str
    detail: str
    body: bytes


class Check(NamedTuple):
    arguments: dict[str, Any]
    """Those of `check`, and of the `refund` that returns its permit."""
    address: str | None
    is_preflight: bool
    is_anonymous: bool = False
    """Whether a preflight lacks its key, or what selects the limits of its key."""

    def after_rejection(self) -> "Check | None":
        """A preflight may lack what valid limits and descriptors need, but blocks still apply."""
        plain = {name: self.arguments[name] for name in ("rule", "key", "cost")} | {"limits": None}
        return (
            self._replace(arguments=plain)
            if self.is_preflight and plain != self.arguments
            else None
        )


@dataclass(eq=False)
class Guard:
    """One limit. Its options are values, or functions of the request of the framework."""

    rule: str
    client: Callable[[], object]
    address_of: Callable[[Any], str | None]
    address_remedy: str
    _: KW_ONLY
    key: object
    cost: object
    limits: object
    descriptors: object
    skip: object
    usage: bool
    origins: Iterable[str]
    on_failure: OnFailure | None

    def __post_init__(self) -> None:
        if self.on_failure not in (None, "open", "closed"):
            raise ValueError(f"on_failure must be 'open' or 'closed', not {self.on_failure!r}.")
        self.has_permits = False
        """Whether a request has taken a permit."""
        self._origins, self._preflights = Origins(self.origins), Preflights()
        self._warnings = Warnings()
        self._warn = self._warnings.every_minute

    async def check_of(
        self, request: Any, header: HeaderOf, is_preflight: bool
    ) -> Check | Denial | None:
        """None if the request is not limited. It waits only for options that are `async`."""
        if header("weir-timeout-ms") is not None and (own := self._own_request(header("host"))):
            return own
        address, key = self.address_of(request), None
        try:
            if self.skip and await _value(self.skip, request):
                if not is_preflight:
                    self._preflights.earn(address)
                return None
            key = (
                (address or "") if self.key is self.address_of else await _value(self.key, request)
            )
            if key is not None and not (is_preflight and key == ""):
                cost = 0 if is_preflight else self.cost and await _value(self.cost, request)
                limits = self.limits and await _value(self.limits, request)
                descriptors = self.descriptors and await _value(self.descriptors, request)
                arguments = self._arguments(key, address, cost, limits, descriptors)
                return Check(arguments, address, is_preflight)
        except Exception:
            # Functions may rely on credentials or a body, which no preflight has.
            if not is_preflight:
                raise
        if not is_preflight:
            return self._missing_key()
        plain = (None if callable(one) else one for one in (self.limits, self.descriptors))
        arguments = self._arguments(key or address or "", address or "", 0, *plain)
        return Check(arguments, address, is_preflight=True, is_anonymous=True)

    def check_now(
        self, request: Any, header: HeaderOf, is_preflight: bool
    ) -> Check | Denial | None:
        """`check_of` without an event loop."""
        try:
            self.check_of(request, header, is_preflight).send(None)
        except StopIteration as stop:
            check: Check | Denial | None = stop.value
            return check
        raise TypeError(f'An option of the limit "{self.rule}" is async: pass a plain function.')

    def answer_of(self, check: Check, outcome: Answer | RequestError) -> Answer | Denial:
        """The answer for handlers. It follows `on_failure` of this limit."""
        if isinstance(outcome, RequestError):
            if not check.is_preflight:
                return self._rejected(outcome, check.arguments["cost"])
            if not check.is_anonymous:
                self._report(outcome)
            return Answer(True, "fallback_open", failure=Failure(outcome.code, outcome.detail))
        self.has_permits = self.has_permits or outcome.permit
        failure, is_open = outcome.failure, self.on_failure == "open"
        if check.is_preflight and failure is None and not _is_block(outcome):
            # Nothing else refuses a preflight. It has no credentials, so its plan says nothing.
            headers = dict(outcome.headers)
            headers.pop("retry-after", None)
            return replace(outcome, allowed=True, retry_after_ms=0, headers=headers)
        if failure is None or self.on_failure is None or outcome.allowed == is_open:
            return outcome
        text = f'Unlike its client, the limit "{self.rule}" fails {self.on_failure}'
        self._warn("failure", f"{text}: {failure.detail}")
        if is_open:
            return Answer(True, "fallback_open", failure=failure)
        return Answer(False, "overloaded", _FAILURE_RETRY_MS, failure=failure)

    def response_headers(
        self, origin: str | None, own: Headers, added: Mapping[str, str]
    ) -> Headers:
        headers = with_limit_headers(own, added)
        if origin is None:
            return headers
        self._origins.note(origin, own)
        return exposed(headers)

    def denial_headers(
        self, origin: str | None, headers: Headers, has_cors: bool = False
    ) -> Headers:
        """With `has_cors`, a CORS handler before the limit is known to add its fields."""
        if origin is None:
            return headers
        fields = self._origins.missing_fields(origin, headers)
        if fields is None and not has_cors:
            self._warnings.once(
                "origins",
                f'Unless a CORS handler runs before the limit "{self.rule}", scripts of other '
                "origins cannot read its refusals: put the CORS handler first, or list the "
                'origins in the option "origins".',
            )
        return exposed(headers + (fields or []))

    def _arguments(
        self, key: str, address: str | None, cost: object, limits: object, descriptors: object
    ) -> dict[str, Any]:
        if not key and address is None:
            self._warn(
                "address",
                "The server reports no client address, as on a Unix socket, so all clients share "
                f'one limit of the rule "{self.rule}". Let your proxy send X-Forwarded-For, and '
                f"{self.address_remedy}.",
            )
        if key == address:
            key = address_key(key) or key
        if type(cost) is int:
            cost = min(cost, COST_MAX)  # A larger one is also above the limit, and not malformed.
        if limits is not None and cost != 0:
            note_limits(self.client(), id(self), self.rule, key, limits)
        check = {"rule": self.rule, "key": key, "cost": cost, "limits": limits}
        if descriptors is not None:
            check["descriptors"] = descriptors
        return check

    def _own_request(self, host: str | None) -> Denial | None:
        """Refuses what a client has sent to the address of this client: a check would come back."""
        client = self.client()
        if isinstance(client, Calls) and not client._has_host(host):
            return None
        # With one worker, the client only sees that its deadline has passed.
        advice = "give its client the address of a node"
        self._warn("own address", f"{host} is not a Weir node, but this application: {advice}.")
        return _denial(
            HTTPStatus.NOT_FOUND, "not_a_node", f"This is an application: {advice}.", {}, {}
        )

    def _missing_key(self) -> Denial:
        detail = (
            f'The request has no key for the limit "{self.rule}": '
            "send what identifies you, such as your API key."
        )
        return _denial(HTTPStatus.BAD_REQUEST, "key_missing", detail, {}, {})

    def _report(self, error: RequestError) -> None:
        # Django prints an exception only if it is set up to do so.
        self._warn(f"error {error.code}", f'The rule "{self.rule}" cannot be checked: {error}')

    def _rejected(self, error: RequestError, cost: object) -> Denial:
        """A cost above the limit of the key is a refusal. Other errors are logged and raised."""
        is_valid = cost is None or (type(cost) is int and cost >= 0)
        if error.code != "invalid_cost" or not is_valid:
            self._report(error)
            raise error
        detail = (
            f'The request costs more than the limit "{self.rule}" allows at once: '
            "send a smaller request, or ask for a higher limit."
        )
        more = {"violated-policies": [self.rule]}
        return _denial(HTTPStatus.TOO_MANY_REQUESTS, "quota_exceeded", detail, {}, more)

    def judge(self, check: Check, answer: Answer) -> Denial | None:
        if answer.delay_ms:
            advice = "wait for delay_ms of the answer in the handler"
            self._warn("delay", f'The rule "{self.rule}" delays requests: {advice}.')
        if check.is_preflight and answer.allowed:
            return self._count_preflight(check)
        if answer.allowed:
            self._preflights.earn(check.address)
            return None
        seconds = max(1, math.ceil(answer.retry_after_ms / 1000))
        headers = {**answer.headers, "retry-after": str(seconds)}
        more: dict[str, object] = {"retryAfterMs": answer.retry_after_ms}
        if answer.reason == "overloaded":
            detail = "Requests cannot be counted at the moment: retry later."
            return _denial(HTTPStatus.SERVICE_UNAVAILABLE, "overloaded", detail, headers, more)
        name = re.match(r'"([^"]*)"', answer.headers.get("ratelimit", ""))
        policy = name[1] if name else self.rule
        policies = answer.headers.get("ratelimit-policy", "")
        detail = denial_text(answer.reason, policy, policies, answer.retry_after_ms, time.time())
        more["violated-policies"] = [policy]
        return _denial(HTTPStatus.TOO_MANY_REQUESTS, "quota_exceeded", detail, headers, more)

    def _count_preflight(self, check: Check) -> Denial | None:
        if not (seconds := self._preflights.count(check.arguments["key"], check.address)):
            return None
        cause = f'The limit "{self.rule}" gets too many preflights'
        remedy = "put the CORS handler first, so that it answers them"
        self._warnings.once("preflights", f"{cause} from a client, and refuses some: {remedy}.")
        detail, headers = f"{cause}: retry in {seconds} s.", {"retry-after": str(seconds)}
        more = {"retryAfterMs": seconds * 1000, "violated-policies": [self.rule]}
        return _denial(HTTPStatus.TOO_MANY_REQUESTS, "quota_exceeded", detail, headers, more)

    def note_release(self, outcome: Answer | RequestError | None) -> None:
        cause = outcome.failure if isinstance(outcome, Answer) else outcome
        if cause is not None:
            self._warn("release", f"A request keeps its permit or its tokens: {cause.detail}")


def _is_block(answer: Answer) -> bool:
    return answer.reason == "blocked" and not answer.body.get("blockedByPlan")


async def _value(option: object, request: object) -> Any:
    value = option(request) if callable(option) else option
    return await value if isawaitable(value) else value


def _denial(
    status: HTTPStatus, code: str, detail: str, headers: dict[str, str], more: dict[str, Any]
) -> Denial:
    name, title = _PROBLEM_TYPES.get(code, (None, status.phrase))
    kind = f"https://iana.org/assignments/http-problem-types#{name}" if name else "about:blank"
    problem = {"type": kind, "title": title, "status": status, "code": code, "detail": detail}
    body = json.dumps(problem | more).encode()
    media_type = "application/problem+json; charset=utf-8"
    headers = {**headers, "content-type": media_type, "content-length": str(len(body))}
    return Denial(status, headers, code, detail, body)

"""What all middlewares share: the check of a request, and the response."""

import json
import math
import re
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import KW_ONLY, dataclass
from http import HTTPStatus
from inspect import isawaitable
from typing import Any, Literal, NamedTuple

from ._answer import Answer, RequestError
from ._calls import COST_MAX, Calls
from ._cors import Origins
from ._denial_text import denial_text
from ._given_limits import note_limits
from ._headers import Headers, exposed, with_limit_headers
from ._keys import address_key, key_text
from ._proxies import is_private, is_proxy
from ._warnings import Warnings

type OnFailure = Literal["open", "closed"]
type HeaderOf = Callable[[str], str | None]

_PROBLEM_TYPES = {
    "quota_exceeded": ("quota-exceeded", "Quota Exceeded"),
    "overloaded": ("temporary-reduced-capacity", "Temporary Reduced Capacity"),
}
_OPTIONS: Mapping[str, tuple[str, Callable[[Any], object]]] = {
    "key": ("a function of the request", lambda one: callable(one)),
    "skip": ("a function of the request", lambda one: one is None or callable(one)),
    "cost": (
        "a whole number from 0, or a function",
        lambda one: one is None or callable(one) or (type(one) is int and one >= 0),
    ),
    "limits": (
        'a list such as [{"rate": "100/m"}], "unlimited" or a function',
        lambda one: one in (None, "unlimited") or callable(one) or _is_list_of_mappings(one),
    ),
    "descriptors": (
        "a dict or a function",
        lambda one: one is None or callable(one) or isinstance(one, Mapping),
    ),
    "usage": ("True or False", lambda one: isinstance(one, bool)),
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
    """Those of `check`, and of the `refund` that returns its permit. Empty if it is skipped."""
    network: str | None
    """The key of the client's address."""
    has_origin: bool
    is_preflight: bool = False
    has_key: bool = True
    has_known_limit: bool = True
    """False for a preflight that lacks what selects the limits of its request."""


@dataclass(eq=False)
class Guard:
    """One limit. Its options are values, or functions of the request of the framework."""

    rule: str
    client: Callable[[], Calls]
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
        check_rule_name(self.rule)
        if self.on_failure not in (None, "open", "closed"):
            raise ValueError(f"on_failure must be 'open' or 'closed', not {self.on_failure!r}.")
        for name, (expected, accepts) in _OPTIONS.items():
            if not accepts(value := getattr(self, name)):
                raise TypeError(
                    f'{name} of the limit "{self.rule}" must be {expected}, not {value!r}.'
                )
        self.has_permits = False
        """Whether a request has taken a permit."""
        # If the key needs credentials, so does the plan, and a preflight has none.
        has_plans = self.descriptors is not None or callable(self.limits)
        self._knows_limit = self.key is self.address_of or not has_plans
        self._origins = Origins(self.origins)
        self._warnings = Warnings()
        self._warn = self._warnings.every_minute

    async def check_of(
        self, request: Any, header: HeaderOf, is_preflight: bool
    ) -> Check | Denial | None:
        """None if the request is not limited. It waits only for options that are `async`."""
        if header("weir-timeout-ms") is not None and (own := self._own_request(header("host"))):
            return own
        address, key = self.address_of(request), None
        network, has_origin = address and (address_key(address) or address), bool(header("origin"))
        is_by_address = self.key is self.address_of
        try:
            if self.skip and await _value(self.skip, request):
                return Check({}, network, True) if has_origin and not is_preflight else None
            if is_by_address:
                key = address or ""
            elif (value := await _value(self.key, request)) is not None:
                key = key_text(value)
            if key is not None and not (is_preflight and key == ""):
                cost = 0 if is_preflight else self.cost and await _value(self.cost, request)
                limits = self.limits and await _value(self.limits, request)
                descriptors = self.descriptors and await _value(self.descriptors, request)
                if key == (address or "") or (is_preflight and address):
                    self._report_proxy(address, header)
                key = network if network and key == address else key
                arguments = self._arguments(key, cost, limits, descriptors)
                is_known = self._knows_limit or key != network
                return Check(arguments, network, has_origin, is_preflight, True, is_known)
        except Exception:
            # Functions may rely on credentials or a body, which no preflight has.
            if not is_preflight:
                raise
        if not is_preflight:
            return self._missing_key()
        if address:
            self._report_proxy(address, header)
        has_key, options = is_by_address or bool(key), (self.limits, self.descriptors)
        key = key if key and key != address else network or ""
        arguments = self._arguments(key, 0, *(None if callable(one) else one for one in options))
        is_known = self._knows_limit and bool(key) and not any(map(callable, options))
        return Check(arguments, network, True, True, has_key, is_known)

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

    def _report_proxy(self, address: str | None, header: HeaderOf) -> None:
        """For a request that counts under its address: all clients of a proxy may have it."""
        remedy = self.address_remedy
        if address is None:
            self.client()._untrusted_requests.add()
            self._warn(
                "address",
                "The server reports no client address, as on a Unix socket, so all clients share "
                f'one limit of the rule "{self.rule}". Let your proxy send X-Forwarded-For, and '
                f"{remedy}.",
            )
        elif (network := address_key(address)) and is_proxy(network, header):
            # Anybody can send such a header, so a public address must not raise an alert.
            if is_near := is_private(network):
                self.client()._untrusted_requests.add()
            self._warnings.once(
                f"proxy {is_near}",
                f"A request from {address} has the header of a proxy, but the app gets no other "
                "address from it. If it is your proxy, all its clients share one limit: let it "
                f"send X-Forwarded-For, and {remedy}.",
            )

    def _arguments(
        self, key: str, cost: object, limits: object, descriptors: object
    ) -> dict[str, Any]:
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
        if not self.client()._has_host(host):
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

    def rejected(self, error: RequestError, cost: object) -> Denial:
        """A cost above the limit of the key is a refusal. Other errors are logged and raised."""
        is_valid = cost is None or (type(cost) is int and cost >= 0)
        if error.code != "invalid_cost" or not is_valid:
            # Django prints an exception only if it is set up to do so.
            self._warn(f"error {error.code}", f'The rule "{self.rule}" cannot be checked: {error}')
            raise error
        detail = (
            f'The request costs more than the limit "{self.rule}" allows at once: '
            "send a smaller request, or ask for a higher limit."
        )
        more = {"violated-policies": [self.rule]}
        return _denial(HTTPStatus.TOO_MANY_REQUESTS, "quota_exceeded", detail, {}, more)

    def judge(self, answer: Answer) -> Denial | None:
        if answer.delay_ms:
            advice = "wait for delay_ms of the answer in the handler"
            self._warn("delay", f'The rule "{self.rule}" delays requests: {advice}.')
        if answer.allowed:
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

    def note_release(self, outcome: Answer | RequestError | None) -> None:
        cause = outcome.failure if isinstance(outcome, Answer) else outcome
        if cause is not None:
            self._warn("release", f"A request keeps its permit or its tokens: {cause.detail}")


def check_rule_name(rule: object) -> None:
    if not isinstance(rule, str) or not rule.strip():
        raise TypeError(f'rule must be the name of a rule, such as "api", not {rule!r}.')


def _is_list_of_mappings(value: object) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(one, Mapping) for one in value)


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

"""What `weir.django` and `weir.rest_framework` share: the clients, and the options of a limit."""

import math
import os
from collections.abc import Awaitable, Callable, Iterable
from functools import cache, partial
from inspect import isawaitable
from typing import Any, Literal, NamedTuple

from asgiref.sync import async_to_sync, sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.http import HttpRequest
from django.http.response import HttpResponseBase

from ._answer import Answer
from ._client import AsyncClient, Client
from ._cors import CorsRequest
from ._django_end import Ending
from ._guard import Check, Denial, Guard, OnFailure
from ._headers import with_limit_headers
from ._tokens import Outcome, Taken, Tokens

type OfRequest[T] = Callable[[Any], T | Awaitable[T]]
type Count = Literal["all", "failed"] | Callable[[Any, Any], int | Awaitable[int]]

_ANSWER = "weir.answer"
_FAILED_STATUS_MIN = 400
_EXAMPLE = 'WEIR = {"on_failure": "open"}'


class _Clients(NamedTuple):
    blocking: Client
    awaiting: AsyncClient


@cache
def clients() -> _Clients:
    return _clients_with({})


def _clients_with(defaults: dict[str, Any]) -> _Clients:
    try:
        options = {**defaults, **getattr(settings, "WEIR", {})}
        return _Clients(Client(**options), AsyncClient(**options))
    except (TypeError, ValueError) as error:
        text = f"The setting WEIR needs the arguments of weir.Client, as in {_EXAMPLE}: {error}"
        raise ImproperlyConfigured(text) from error


def _check_setting() -> None:
    """Commands such as `migrate` import the views, too. They need no address of a node."""
    if settings.configured:
        _clients_with({} if os.environ.get("WEIR_URL") else {"url": "unix:/unused"})


def _forget_clients(setting: str, **_: object) -> None:
    if setting == "WEIR" and clients.cache_info().currsize:
        for client in clients():
            client.close()
        clients.cache_clear()


setting_changed.connect(_forget_clients)


def client_address(request: HttpRequest) -> str | None:
    """The address of the client, as the server reports it."""
    address: str | None = request.META.get("REMOTE_ADDR")
    return address or None


def answer_of(request: HttpRequest) -> Answer | None:
    """The answer of the last limit that has checked this request."""
    answer: Answer | None = request.META.get(_ANSWER)
    return answer


class Limit:
    """One rule with its options. `address_of` gives the address that becomes a network key."""

    def __init__(
        self,
        rule: str,
        address_of: Callable[[Any], str | None],
        address_remedy: str,
        *,
        key: OfRequest[object] | None,
        cost: object,
        limits: object,
        descriptors: object,
        skip: OfRequest[bool] | None,
        count: Count,
        usage: bool,
        origins: Iterable[str],
        on_failure: OnFailure | None,
    ) -> None:
        if not callable(count) and count not in ("all", "failed"):
            raise ValueError(f"count must be 'all', 'failed' or a function, not {count!r}.")
        self._guard = Guard(
            rule,
            lambda: clients().blocking,
            address_of,
            address_remedy,
            key=address_of if key is None else _blocking(key),
            cost=_blocking(cost),
            limits=_blocking(limits),
            descriptors=_blocking(descriptors),
            skip=_blocking(skip),
            usage=usage,
            origins=origins,
            on_failure=on_failure,
        )
        _check_setting()
        self._count = count
        self._calls_app = any(map(callable, (key, cost, limits, descriptors, skip)))
        self._tokens = Tokens(self._guard)

    def decide(self, request: Any, may_be_undone: bool = False) -> Outcome:
        # A refund undoes a check, but beside a permit it returns no tokens.
        reserves = self._count != "all" or (may_be_undone and self._guard.has_permits)
        return self._judge(request, self._tokens.take(self._check_of(request), reserves))

    async def decide_async(self, request: Any) -> Outcome:
        # Functions of the application may use the database, for example through `request.user`.
        if self._calls_app:
            check = await sync_to_async(self._check_of)(request)
        else:
            check = self._check_of(request)
        return self._judge(request, await self._tokens.take_async(check, self._count != "all"))

    def ending_of(self, request: Any, taken: Taken) -> Ending | None:
        """None if the request holds nothing that can return."""
        answer = taken.answer
        if not (answer.permit or answer.reservation or taken.is_undone):
            return None
        end = partial(self._end, request, taken)
        return Ending(request, end, has_permit=answer.permit, calls_app=callable(self._count))

    def add_headers(
        self, request: Any, response: HttpResponseBase, verdict: Taken | Denial
    ) -> None:
        origin, own = _cors_of(request).origin, list(response.items())
        if isinstance(verdict, Denial):
            # With a throttle, the renderer of the view writes the body.
            added = {name: text for name, text in verdict.headers.items() if "content-" not in name}
            has_cors = hasattr(request, "_cors_enabled")  # django-cors-headers has seen it.
            headers = self._guard.denial_headers(origin, with_limit_headers(own, added), has_cors)
        else:
            added = verdict.answer.headers
            if verdict.is_undone:  # Its numbers include the tokens that return.
                added = {name: text for name, text in added.items() if name == "ratelimit-policy"}
            headers = self._guard.response_headers(origin, own, added)
        joined: dict[str, list[str]] = {}
        for name, text in headers:
            joined.setdefault(name.lower(), []).append(text)
        for name, texts in joined.items():
            if response.get(name) != (text := ", ".join(texts)):
                response[name] = text

    def _check_of(self, request: Any) -> Check | Denial | None:
        return self._guard.check_now(request, request.headers.get, _cors_of(request).is_preflight)

    def _judge(self, request: Any, outcome: Outcome) -> Outcome:
        if not isinstance(outcome, Taken):
            return outcome
        request.META[_ANSWER] = outcome.answer
        return self._guard.judge(outcome.answer) or outcome

    def _end(
        self, request: Any, taken: Taken, response: HttpResponseBase | None, is_stopped: bool
    ) -> None:
        used = 0 if taken.is_undone else None
        try:
            if used is None and response is not None and taken.answer.reservation is not None:
                used = self._used(request, response)
            if is_stopped and used is not None and used <= (taken.arguments["cost"] or math.inf):
                used = None  # Otherwise a client could stop each answer, and pay for none.
        finally:
            self._tokens.release(taken, used)

    def _used(self, request: Any, response: HttpResponseBase) -> int | None:
        """None if the request keeps its cost."""
        if callable(self._count):
            counted = _value(self._count, request, response)
        else:
            counted = self._count == "all" or response.status_code >= _FAILED_STATUS_MIN
        if type(counted) is int:
            return counted
        return None if counted else 0


def _cors_of(request: Any) -> CorsRequest:
    return CorsRequest.of(request.method, request.headers.get)


def _blocking(option: object) -> object:
    return partial(_value, option) if callable(option) else option


def _value(option: object, *arguments: object) -> Any:
    value = option(*arguments) if callable(option) else option
    return async_to_sync(_result_of)(value) if isawaitable(value) else value


async def _result_of[T](value: Awaitable[T]) -> T:
    return await value

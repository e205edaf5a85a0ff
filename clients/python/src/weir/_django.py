"""What `weir.django` and `weir.rest_framework` share: the clients, and the options of a limit."""

from collections.abc import Awaitable, Callable, Mapping
from functools import cache, partial
from inspect import isawaitable
from typing import Any, Literal, NamedTuple, TypeVar

from asgiref.sync import async_to_sync, sync_to_async
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.signals import setting_changed
from django.http import HttpRequest
from django.http.response import HttpResponseBase

from ._answer import Answer, RequestError
from ._client import AsyncClient, Client
from ._cors import CorsRequest
from ._guard import Check, Denial, Guard, with_limit_headers
from ._tokens import AsyncTokens, Tokens

T = TypeVar("T")
OfRequest = Callable[[Any], T | Awaitable[T]]
Count = Literal["all", "failed"] | Callable[[Any, Any], bool | Awaitable[bool]]

_ANSWER = "weir.answer"
_FAILED_STATUS_MIN = 400
_EXAMPLE = 'WEIR = {"url": "http://127.0.0.1:8080", "on_failure": "open"}'


class _Clients(NamedTuple):
    blocking: Client
    awaiting: AsyncClient


@cache
def clients() -> _Clients:
    options = getattr(settings, "WEIR", {})
    try:
        return _Clients(Client(**options), AsyncClient(**options))
    except (TypeError, ValueError) as error:
        text = f"The setting WEIR needs the arguments of weir.Client, as in {_EXAMPLE}: {error}"
        raise ImproperlyConfigured(text) from error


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


class Admission(NamedTuple):
    check: Check
    answer: Answer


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
    ) -> None:
        if not isinstance(rule, str):
            raise TypeError(
                f'The first argument is the name of a rule, such as "api", not {rule!r}.'
            )
        if not callable(count) and count not in ("all", "failed"):
            raise ValueError(f"count must be 'all', 'failed' or a function, not {count!r}.")
        self._guard = Guard(rule, usage, address_remedy)
        self._address_of = address_of
        self._key, self._cost, self._limits, self._skip = key, cost, limits, skip
        self._descriptors, self._count = descriptors, count
        self._calls_app = any(map(callable, (key, cost, limits, descriptors, skip)))
        self._tokens = Tokens(lambda: clients().blocking, self._guard, count != "all")
        self._async_tokens = AsyncTokens(lambda: clients().awaiting, self._guard, count != "all")

    def decide(self, request: Any) -> Admission | Denial | None:
        """None if the request is not limited."""
        check = self._check_of(request)
        if not isinstance(check, dict):
            return check
        try:
            return self._judge(request, check, self._tokens.take(check))
        except RequestError as error:
            return self._guard.rejected(error, check["cost"])

    async def decide_async(self, request: Any) -> Admission | Denial | None:
        # Functions of the application may use the database, for example through `request.user`.
        if self._calls_app:
            check = await sync_to_async(self._check_of)(request)
        else:
            check = self._check_of(request)
        if not isinstance(check, dict):
            return check
        try:
            return self._judge(request, check, await self._async_tokens.take(check))
        except RequestError as error:
            return self._guard.rejected(error, check["cost"])

    def finish(self, admission: Admission, request: Any, response: HttpResponseBase | None) -> None:
        """Without a response, the view has raised an error."""
        counts = True
        try:
            counts = self._counts(admission, request, response)
        finally:
            if not self._defers(admission, response, counts):
                self._tokens.release(*admission, counts)

    async def finish_async(
        self, admission: Admission, request: Any, response: HttpResponseBase | None
    ) -> None:
        counts = True
        try:
            if callable(self._count) and response is not None:
                counts = await sync_to_async(self._counts)(admission, request, response)
            else:
                counts = self._counts(admission, request, response)
        finally:
            if not self._defers(admission, response, counts):
                await self._async_tokens.release(*admission, counts)

    def _check_of(self, request: Any) -> Check | Denial | None:
        if _value(self._skip, request):
            return None
        address = self._address_of(request)
        key = (address or "") if self._key is None else _value(self._key, request)
        if key is None:
            return self._guard.missing_key()
        values = (_value(one, request) for one in (self._cost, self._limits, self._descriptors))
        return self._guard.check_of(str(key), address, *values)

    def _judge(self, request: Any, check: Check, answer: Answer) -> Admission | Denial:
        request.META[_ANSWER] = answer
        return self._guard.judge(answer) or Admission(check, answer)

    def _counts(
        self, admission: Admission, request: Any, response: HttpResponseBase | None
    ) -> bool:
        if response is None or admission.answer.reservation is None:
            return True
        if callable(self._count):
            return bool(_value(self._count, request, response))
        return bool(response.status_code >= _FAILED_STATUS_MIN)

    def _defers(
        self, admission: Admission, response: HttpResponseBase | None, counts: bool
    ) -> bool:
        """A stream keeps its permit until it is closed. Django closes it outside the event loop."""
        if response is None or not (response.streaming and admission.answer.permit):
            return False
        response._resource_closers.append(partial(self._tokens.release, *admission, counts))
        return True


def add_headers(request: HttpRequest, response: HttpResponseBase, added: Mapping[str, str]) -> None:
    cors = CorsRequest.of(request.method, request.path, request.headers.get)
    joined: dict[str, list[str]] = {}
    for name, text in with_limit_headers(list(response.items()), added, cors):
        joined.setdefault(name.lower(), []).append(text)
    for name, texts in joined.items():
        if response.get(name) != (text := ", ".join(texts)):
            response[name] = text


def _value(option: object, *arguments: object) -> Any:
    value = option(*arguments) if callable(option) else option
    return async_to_sync(_result_of)(value) if isawaitable(value) else value


async def _result_of(value: Awaitable[T]) -> T:
    return await value

"""Middleware for FastAPI, Starlette, Django and other ASGI applications."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping, MutableMapping
from contextlib import suppress
from inspect import isawaitable
from typing import Any, TypeVar

from ._answer import Answer, RequestError
from ._client import AsyncClient
from ._guard import Denial, Guard, headers_to_add
from ._usage import Limits

__all__ = ["RateLimitMiddleware", "client_address"]

T = TypeVar("T")
Scope = MutableMapping[str, Any]
Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
Application = Callable[[Scope, Receive, Send], Awaitable[None]]
OfScope = Callable[[Scope], T | Awaitable[T]]


def client_address(scope: Scope) -> str | None:
    """The address of the client, as the server reports it."""
    return (scope.get("client") or [None])[0] or None


class RateLimitMiddleware:
    """Limits HTTP requests. The handler finds the answer in `scope["weir.answer"]`."""

    def __init__(
        self,
        app: Application,
        client: AsyncClient,
        rule: str,
        *,
        key: OfScope[str | None] = client_address,
        cost: int | OfScope[int | None] | None = None,
        limits: Limits | OfScope[Limits | None] | None = None,
        skip: OfScope[bool] | None = None,
        descriptors: Mapping[str, str] | OfScope[Mapping[str, str] | None] | None = None,
        usage: bool = False,
    ) -> None:
        if not isinstance(client, AsyncClient):
            raise TypeError("client must be a weir.AsyncClient, which does not block the loop.")
        self.app = app
        self._client = client
        self._guard = Guard(rule, usage)
        self._key, self._cost, self._limits, self._skip = key, cost, limits, skip
        self._descriptors = descriptors
        # The loop refers to its tasks only weakly.
        self._tasks: set[asyncio.Task[Any]] = set()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http" or await _value(self._skip, scope):
            return await self.app(scope, receive, send)
        key = await _value(self._key, scope)
        if key is None:
            names = {name for name, _ in scope["headers"]}
            if scope["method"] == "OPTIONS" and b"access-control-request-method" in names:
                return await self.app(scope, receive, send)
            return await _deny(self._guard.missing_key(), send)
        cost, limits = await _value(self._cost, scope), await _value(self._limits, scope)
        descriptors = await _value(self._descriptors, scope)
        check = self._guard.check_of(key, client_address(scope), cost, limits, descriptors)
        try:
            answer = scope["weir.answer"] = await self._check(check)
        except RequestError as error:
            return await _deny(self._guard.rejected(error, cost), send)
        if denial := self._guard.judge(answer):
            return await _deny(denial, send)

        has_permit = answer.permit

        async def release() -> None:
            nonlocal has_permit
            if has_permit:
                has_permit = False
                await asyncio.shield(self._start(self._return_permit(check)))

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                own = list(message.get("headers", ()))
                present = {name.decode("latin-1").lower() for name, _ in own}
                message = {**message, "headers": own + _encode(headers_to_add(answer, present))}
            elif message["type"] == "http.response.body" and not message.get("more_body"):
                await release()  # Otherwise the next request of the client can overtake it.
            await send(message)

        try:
            await self.app(scope, receive, send_with_headers)
        finally:
            await release()

    def _start(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """In a task of its own, the work also ends if the request is cancelled."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _check(self, check: dict[str, Any]) -> Answer:
        asked = self._start(self._client.check(**check, **self._guard.only_for_check))
        try:
            return await asyncio.shield(asked)
        except asyncio.CancelledError:
            self._start(self._abandon(asked, check))
            raise

    async def _abandon(self, asked: Awaitable[Answer], check: dict[str, Any]) -> None:
        with suppress(RequestError):
            if (await asked).permit:
                await self._return_permit(check)

    async def _return_permit(self, check: dict[str, Any]) -> None:
        try:
            self._guard.note_refund(await self._client.refund(**check))
        except RequestError as error:
            self._guard.note_refund(error)


async def _value(option: object, scope: Scope) -> Any:
    value = option(scope) if callable(option) else option
    return await value if isawaitable(value) else value


def _encode(headers: Iterable[tuple[str, str]]) -> list[tuple[bytes, bytes]]:
    return [(name.encode("latin-1"), text.encode("latin-1")) for name, text in headers]


async def _deny(denial: Denial, send: Send) -> None:
    headers = _encode(denial.headers.items())
    await send({"type": "http.response.start", "status": denial.status.value, "headers": headers})
    await send({"type": "http.response.body", "body": denial.body})

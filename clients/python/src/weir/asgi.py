"""Middleware for FastAPI, Starlette and other ASGI applications."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, MutableMapping
from functools import wraps
from typing import Any

from ._client import AsyncClient
from ._cors import CorsRequest
from ._guard import Denial, Guard, OnFailure
from ._headers import Headers
from ._tokens import Tokens
from ._usage import Descriptors, Limits

__all__ = ["RateLimitMiddleware", "client_address"]

type Scope = MutableMapping[str, Any]
type Message = MutableMapping[str, Any]
type Receive = Callable[[], Awaitable[Message]]
type Send = Callable[[Message], Awaitable[None]]
type Application = Callable[[Scope, Receive, Send], Awaitable[None]]
type OfScope[T] = Callable[[Scope], T | Awaitable[T]]

# With *, uvicorn takes the first address of the header, which the visitor writes. Without it,
# uvicorn trusts no Unix socket.
_ADDRESS_REMEDY = (
    "start uvicorn on a TCP port, with the addresses of your proxies as --forwarded-allow-ips"
)


def client_address(scope: Scope) -> str | None:
    """The address of the client, as the server reports it."""
    return (scope.get("client") or [None])[0] or None


def _failing_at_start[**P](init: Callable[P, None]) -> Callable[P, None]:
    """Starlette creates its middleware for the first event, which is the start of the server.

    To uvicorn, an error at this point means that the application has no such events, and it starts.
    So within an event loop, the middleware keeps the error, and answers that the start has failed.
    """

    @wraps(init)
    def checked(*args: P.args, **kwargs: P.kwargs) -> None:
        try:
            init(*args, **kwargs)
        except (TypeError, ValueError) as error:
            if asyncio._get_running_loop() is None:
                raise
            vars(args[0])["_mistake"] = error

    return checked


class RateLimitMiddleware:
    """Limits HTTP requests. The handler finds the answer in `scope["weir.answer"]`."""

    _mistake: Exception | None = None

    @_failing_at_start
    def __init__(
        self,
        app: Application,
        client: AsyncClient,
        rule: str,
        *,
        key: OfScope[object] = client_address,
        cost: int | OfScope[int | None] | None = None,
        limits: Limits | OfScope[Limits | None] | None = None,
        skip: OfScope[bool] | None = None,
        descriptors: Descriptors | OfScope[Descriptors | None] | None = None,
        usage: bool = False,
        origins: Iterable[str] = (),
        on_failure: OnFailure | None = None,
    ) -> None:
        if not isinstance(client, AsyncClient):
            raise TypeError("client must be a weir.AsyncClient, which does not block the loop.")
        self.app = app
        self._guard = Guard(
            rule,
            lambda: client,
            client_address,
            _ADDRESS_REMEDY,
            key=key,
            cost=cost,
            limits=limits,
            descriptors=descriptors,
            skip=skip,
            usage=usage,
            origins=origins,
            on_failure=on_failure,
        )
        self._tokens = Tokens(self._guard)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if self._mistake is not None:
            if scope["type"] == "lifespan":
                await receive()
                message = f"The middleware of Weir is invalid: {self._mistake}"
                await send({"type": "lifespan.startup.failed", "message": message})
            raise self._mistake.with_traceback(None)
        if scope["type"] != "http":
            return await self.app(scope, receive, send)
        header = _joined(_decode(scope["headers"])).get
        origin, is_preflight = CorsRequest.of(scope["method"], header)
        check = await self._guard.check_of(scope, header, is_preflight)
        taken = await self._tokens.take_async(check)
        if taken is None:
            return await self.app(scope, receive, send)
        if isinstance(taken, Denial):
            return await self._deny(send, origin, taken)
        answer = taken.answer
        scope["weir.answer"] = answer
        if denial := self._guard.judge(answer):
            return await self._deny(send, origin, denial)

        has_permit = answer.permit

        async def release() -> None:
            nonlocal has_permit
            if has_permit:
                has_permit = False
                await self._tokens.release_async(taken)

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                own = _decode(message.get("headers", ()))
                headers = _encode(self._guard.response_headers(origin, own, answer.headers))
                message = {**message, "headers": headers}
            elif message["type"] == "http.response.body" and not message.get("more_body"):
                await release()  # Otherwise the next request of the client can overtake it.
            await send(message)

        try:
            await self.app(scope, receive, send_with_headers)
        finally:
            await release()

    async def _deny(self, send: Send, origin: str | None, denial: Denial) -> None:
        status = denial.status.value
        headers = _encode(self._guard.denial_headers(origin, list(denial.headers.items())))
        await send({"type": "http.response.start", "status": status, "headers": headers})
        await send({"type": "http.response.body", "body": denial.body})


def _decode(headers: Iterable[tuple[bytes, bytes]]) -> Headers:
    return [(name.decode("latin-1"), text.decode("latin-1")) for name, text in headers]


def _joined(headers: Headers) -> dict[str, str]:
    """A proxy may add a second line for X-Forwarded-For."""
    joined: dict[str, str] = {}
    for name, text in headers:
        joined[name] = f"{joined[name]},{text}" if name in joined else text
    return joined


def _encode(headers: Headers) -> list[tuple[bytes, bytes]]:
    return [(name.encode("latin-1"), text.encode("latin-1")) for name, text in headers]

"""Middleware for Flask, Django and other WSGI applications."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from ._answer import RequestError
from ._client import Client
from ._guard import Denial, Guard, headers_to_add
from ._usage import Limits

__all__ = ["RateLimitMiddleware", "client_address"]

Environ = dict[str, Any]
StartResponse = Callable[..., Any]
Application = Callable[[Environ, StartResponse], Iterable[bytes]]


def client_address(environ: Environ) -> str | None:
    """The address of the client, as the server reports it."""
    return environ.get("REMOTE_ADDR") or None


class RateLimitMiddleware:
    """Limits requests. The handler finds the answer in `environ["weir.answer"]`."""

    def __init__(
        self,
        app: Application,
        client: Client,
        rule: str,
        *,
        key: Callable[[Environ], str | None] = client_address,
        cost: int | Callable[[Environ], int | None] | None = None,
        limits: Limits | Callable[[Environ], Limits | None] | None = None,
        skip: Callable[[Environ], bool] | None = None,
        descriptors: Mapping[str, str]
        | Callable[[Environ], Mapping[str, str] | None]
        | None = None,
        usage: bool = False,
    ) -> None:
        if not isinstance(client, Client):
            raise TypeError("client must be a weir.Client. An AsyncClient belongs to weir.asgi.")
        self.app = app
        self._client = client
        self._guard = Guard(rule, usage)
        self._key, self._cost, self._limits, self._skip = key, cost, limits, skip
        self._descriptors = descriptors

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        if self._skip is not None and self._skip(environ):
            return self.app(environ, start_response)
        key = self._key(environ)
        if key is None:
            is_options = environ["REQUEST_METHOD"] == "OPTIONS"
            if is_options and "HTTP_ACCESS_CONTROL_REQUEST_METHOD" in environ:
                return self.app(environ, start_response)
            return _deny(self._guard.missing_key(), start_response)
        cost, limits = _value(self._cost, environ), _value(self._limits, environ)
        descriptors = _value(self._descriptors, environ)
        check = self._guard.check_of(key, client_address(environ), cost, limits, descriptors)
        try:
            answer = environ["weir.answer"] = self._client.check(
                **check, **self._guard.only_for_check
            )
        except RequestError as error:
            return _deny(self._guard.rejected(error, cost), start_response)
        if denial := self._guard.judge(answer):
            return _deny(denial, start_response)

        def start(status: str, headers: list[tuple[str, str]], exc_info: object = None) -> Any:
            added = headers_to_add(answer, {name.lower() for name, _ in headers})
            return start_response(status, [*headers, *added], exc_info)

        if not answer.permit:
            return self.app(environ, start)
        try:
            return _ClosingBody(self.app(environ, start), lambda: self._return_permit(check))
        except BaseException:
            self._return_permit(check)
            raise

    def _return_permit(self, check: dict[str, Any]) -> None:
        try:
            self._guard.note_refund(self._client.refund(**check))
        except RequestError as error:
            self._guard.note_refund(error)


class _ClosingBody:
    """The server closes a body however the response ends, also one that it has never read."""

    def __init__(self, body: Iterable[bytes], on_close: Callable[[], None]) -> None:
        self._body = body
        self._on_close: Callable[[], None] | None = on_close

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._body)

    def close(self) -> None:
        on_close, self._on_close = self._on_close, None
        if on_close is None:
            return
        try:
            if hasattr(self._body, "close"):
                self._body.close()
        finally:
            on_close()


def _value(option: object, environ: Environ) -> Any:
    return option(environ) if callable(option) else option


def _deny(denial: Denial, start_response: StartResponse) -> Iterable[bytes]:
    start_response(f"{denial.status.value} {denial.status.phrase}", list(denial.headers.items()))
    return [denial.body]

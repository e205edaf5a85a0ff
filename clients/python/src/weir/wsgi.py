"""Middleware for Flask and other WSGI applications."""

from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from typing import Any

from ._client import Client
from ._cors import CorsRequest
from ._guard import Denial, Guard, OnFailure
from ._headers import Headers
from ._tokens import Tokens
from ._usage import Descriptors, Limits

__all__ = ["RateLimitMiddleware", "client_address"]

type Environ = dict[str, Any]
type StartResponse = Callable[..., Any]
type Application = Callable[[Environ, StartResponse], Iterable[bytes]]

_ADDRESS_REMEDY = (
    "wrap this middleware in Werkzeug's ProxyFix, with the number of your proxies as x_for"
)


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
        key: Callable[[Environ], object] = client_address,
        cost: int | Callable[[Environ], int | None] | None = None,
        limits: Limits | Callable[[Environ], Limits | None] | None = None,
        skip: Callable[[Environ], bool] | None = None,
        descriptors: Descriptors | Callable[[Environ], Descriptors | None] | None = None,
        usage: bool = False,
        origins: Iterable[str] = (),
        on_failure: OnFailure | None = None,
    ) -> None:
        if not isinstance(client, Client):
            raise TypeError("client must be a weir.Client. An AsyncClient belongs to weir.asgi.")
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

    def __call__(self, environ: Environ, start_response: StartResponse) -> Iterable[bytes]:
        def header(name: str) -> str | None:
            return environ.get(_variable_of(name))

        origin, is_preflight = CorsRequest.of(environ.get("REQUEST_METHOD", ""), header)
        taken = self._tokens.take(self._guard.check_now(environ, header, is_preflight))
        if taken is None:
            return self.app(environ, start_response)
        if isinstance(taken, Denial):
            return self._deny(start_response, origin, taken)
        answer = taken.answer
        environ["weir.answer"] = answer
        if denial := self._guard.judge(answer):
            return self._deny(start_response, origin, denial)

        def start(status: str, headers: Headers, exc_info: object = None) -> Any:
            headers = self._guard.response_headers(origin, list(headers), answer.headers)
            return start_response(status, headers, exc_info)

        if not answer.permit:
            return self.app(environ, start)
        release = partial(self._tokens.release, taken)
        try:
            return _ClosingBody(self.app(environ, start), release)
        except BaseException:
            release()
            raise

    def _deny(self, start: StartResponse, origin: str | None, denial: Denial) -> Iterable[bytes]:
        headers = self._guard.denial_headers(origin, list(denial.headers.items()))
        start(f"{denial.status:d} {denial.status.phrase}", headers)
        return [denial.body]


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


@cache
def _variable_of(header: str) -> str:
    name = header.upper().replace("-", "_")
    return name if name in ("CONTENT_LENGTH", "CONTENT_TYPE") else f"HTTP_{name}"

"""Limits for a Django project or for single views. The setting `WEIR` names the nodes."""

from collections.abc import Callable, Iterable
from functools import wraps
from inspect import iscoroutinefunction
from typing import Any, cast

from django.http import HttpRequest, HttpResponse

from ._client import AsyncClient, Client
from ._django import Count, Limit, OfRequest, answer_of, client_address, clients
from ._guard import Denial, OnFailure
from ._usage import Descriptors, Limits

__all__ = ["answer_of", "async_client", "client", "rate_limit"]

_ADDRESS_REMEDY = (
    "let REMOTE_ADDR come from it: wrap the WSGI application in Werkzeug's ProxyFix, "
    "or give uvicorn the addresses of your proxies as --forwarded-allow-ips"
)


def client() -> Client:
    """The client of the setting `WEIR`."""
    return clients().blocking


def async_client() -> AsyncClient:
    """The client of the setting `WEIR`, for asynchronous views."""
    return clients().awaiting


def rate_limit[View: Callable[..., Any]](
    rule: str,
    *,
    key: OfRequest[object] | None = None,
    cost: int | OfRequest[int | None] | None = None,
    limits: Limits | OfRequest[Limits | None] | None = None,
    descriptors: Descriptors | OfRequest[Descriptors | None] | None = None,
    skip: OfRequest[bool] | None = None,
    count: Count = "all",
    usage: bool = False,
    origins: Iterable[str] = (),
    on_failure: OnFailure | None = None,
) -> Callable[[View], View]:
    """Returns a middleware, which also decorates views. The default key is the client's address."""
    limit = Limit(
        rule,
        client_address,
        _ADDRESS_REMEDY,
        key=key,
        cost=cost,
        limits=limits,
        descriptors=descriptors,
        skip=skip,
        count=count,
        usage=usage,
        origins=origins,
        on_failure=on_failure,
    )

    def middleware(view: View) -> View:
        limited = _awaiting(limit, view) if iscoroutinefunction(view) else _blocking(limit, view)
        return cast(View, wraps(view)(limited))

    vars(middleware).update(sync_capable=True, async_capable=True)
    return middleware


def _blocking(limit: Limit, view: Callable[..., Any]) -> Callable[..., Any]:
    def limited(request: HttpRequest, /, *args: object, **kwargs: object) -> Any:
        verdict = limit.decide(request)
        if verdict is None:
            return view(request, *args, **kwargs)
        if isinstance(verdict, Denial):
            return _response_of(limit, request, verdict)
        response = None
        try:
            response = view(request, *args, **kwargs)
        finally:
            if ending := limit.ending_of(request, verdict):
                ending.after_view(response)
        limit.add_headers(request, response, verdict)
        return response

    return limited


def _awaiting(limit: Limit, view: Callable[..., Any]) -> Callable[..., Any]:
    async def limited(request: HttpRequest, /, *args: object, **kwargs: object) -> Any:
        verdict = await limit.decide_async(request)
        if verdict is None:
            return await view(request, *args, **kwargs)
        if isinstance(verdict, Denial):
            return _response_of(limit, request, verdict)
        response = None
        try:
            response = await view(request, *args, **kwargs)
        finally:
            if ending := limit.ending_of(request, verdict):
                await ending.after_async_view(response)
        limit.add_headers(request, response, verdict)
        return response

    return limited


def _response_of(limit: Limit, request: HttpRequest, denial: Denial) -> HttpResponse:
    content = {name: text for name, text in denial.headers.items() if "content-" in name}
    response = HttpResponse(denial.body, status=denial.status.value, headers=content)
    limit.add_headers(request, response, denial)
    return response

"""One application in each framework, and callers that act like a server."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from inspect import iscoroutinefunction
from typing import Any, NamedTuple

import django
import flask
from django.conf import settings
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.http import HttpResponse, StreamingHttpResponse
from django.test import override_settings
from django.urls import path
from django.utils.module_loading import import_string
from fastapi import FastAPI, Request
from scripted_node import PATIENCE_MS
from starlette.applications import Starlette
from starlette.responses import Response, StreamingResponse
from starlette.routing import Route
from werkzeug.test import Client

from weir import asgi, wsgi
from weir.django import answer_of, async_client, client, rate_limit

settings.configure(
    ALLOWED_HOSTS=["*"],
    SECRET_KEY="test",
    WEIR={"on_failure": "closed"},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ""}},
    REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
)
django.setup()
# These read the settings.
throttle = import_string("weir.rest_framework.throttle")
APIView = import_string("rest_framework.views.APIView")
AsyncAPIView = import_string("adrf.views.APIView")

KINDS = [
    *("wsgi flask", "asgi starlette", "asgi fastapi"),
    *(
        f"{server} django {one}"
        for server in ("wsgi", "asgi")
        for one in ("middleware", "decorator", "throttle")
    ),
]
PATHS = ("/", "/list", "/mail")
METHODS = ["POST", "OPTIONS"]
Fields = dict[str, str]
Options = dict[str, Any]


class Reply(NamedTuple):
    status: int
    headers: Fields


def setting(url: str, on_failure: str = "closed") -> Any:
    return override_settings(
        WEIR={"url": url, "on_failure": on_failure, "deadline_ms": PATIENCE_MS}
    )


def key_of(request: Any) -> Any:
    if isinstance(request, dict) and "headers" in request:
        return {name: text.decode() for name, text in request["headers"]}.get(b"x-key")
    return getattr(request, "META", request).get("HTTP_X_KEY")


@contextmanager
def application(kind: str, limits: list[Options], handler: Any) -> Iterator[Any]:
    """`handler` gets the answer, and returns a body and fields. The first limit is outermost."""
    app: Any
    limits = [_for_path(**one) for one in limits]
    if "django" in kind:
        view, layers = _view(handler, answer_of, HttpResponse, StreamingHttpResponse), []
        if "throttle" in kind:
            view = api_view(view, *(throttle(**one) for one in limits))
        elif "decorator" in kind:
            for one in reversed(limits):
                view = rate_limit(**one)(view)
        else:
            layers = [rate_limit(**one) for one in limits]
        with project(kind, view, *layers) as app:
            yield app
        return
    if "flask" in kind:
        app = flask.Flask(__name__)
        view = _view(handler, lambda one: one.environ.get("weir.answer"), *[flask.Response] * 2)
        for route in PATHS:
            app.add_url_rule(
                route, route, view, methods=METHODS, defaults={"request": flask.request}
            )
        for one in reversed(limits):
            app.wsgi_app = wsgi.RateLimitMiddleware(app.wsgi_app, client(), **one)
    else:
        view = _view(handler, lambda one: one.scope.get("weir.answer"), Response, StreamingResponse)
        app = Starlette(routes=[Route(route, view, methods=METHODS) for route in PATHS])
        if "fastapi" in kind:
            app = FastAPI()
            for route in PATHS:
                app.add_api_route(route, view, methods=METHODS)
        for one in reversed(limits):
            app.add_middleware(asgi.RateLimitMiddleware, client=async_client(), **one)
    yield app


@contextmanager
def project(kind: str, view: Any, *layers: Any) -> Iterator[Any]:
    named = {f"layer{at}": layer for at, layer in enumerate(layers)}
    globals().update(named)
    urls = type("Urls", (), {"urlpatterns": [path(route[1:], view) for route in PATHS]})
    with override_settings(ROOT_URLCONF=urls, MIDDLEWARE=[f"{__name__}.{one}" for one in named]):
        yield ASGIHandler() if "asgi" in kind else WSGIHandler()


def api_view(handler: Any, *throttles: Any, **more: Any) -> Any:
    members = dict.fromkeys(("get", "post", "options"), staticmethod(handler))
    base = AsyncAPIView if iscoroutinefunction(handler) else APIView
    kind: Any = type("View", (base,), {**members, "throttle_classes": throttles, **more})
    return kind.as_view()


def call(kind: str, app: Any, method: str = "POST", route: str = "/", **fields: str) -> Reply:
    """The field `peer` is the address from which the request comes."""
    peer = fields.pop("peer", "192.0.2.1")
    if "wsgi" in kind:
        address = {"REMOTE_ADDR": peer}
        body = bytes(int(fields.get("content-length", 0)))
        got = Client(app).open(
            route, method=method, headers=fields, data=body, environ_base=address, buffered=True
        )
        return Reply(got.status_code, {name.lower(): text for name, text in got.headers})
    connection = Connection(method, route, **fields)
    connection.scope["client"] = peer, 1
    asyncio.run(connection.serve(app))
    start = connection.sent[0]
    return Reply(
        start["status"], {n.decode().lower(): text.decode() for n, text in start["headers"]}
    )


class Connection:
    def __init__(self, method: str = "POST", route: str = "/", **fields: str) -> None:
        headers = [
            (n.encode(), text.encode()) for n, text in {"host": "localhost", **fields}.items()
        ]
        self.scope: Options = {"type": "http", "method": method, "path": route, "headers": headers}
        self.scope.update(query_string=b"", client=("192.0.2.1", 1))
        self.sent: list[Any] = []
        self.is_broken = False
        self.received: asyncio.Queue[Any] = asyncio.Queue()
        self.received.put_nowait({"type": "http.request"})

    async def serve(self, app: Any) -> None:
        await app(self.scope, self.received.get, self._send)

    async def _send(self, message: Any) -> None:
        if self.is_broken:
            raise ConnectionResetError
        self.sent.append(message)


def _for_path(path: str | None = None, **options: Any) -> Options:
    def skip(one: Any) -> bool:
        return path != (
            one.get("path", one.get("PATH_INFO")) if isinstance(one, dict) else one.path
        )

    return options | {"skip": skip} if path else options


def _view(handler: Any, answer: Callable[[Any], object], whole: Any, stream: Any) -> Any:
    def respond(body: object, fields: Fields) -> Any:
        return (whole if isinstance(body, bytes) else stream)(body, headers=fields)

    def view(request: Request) -> Any:
        return respond(*handler(answer(request)))

    async def async_view(request: Request) -> Any:
        return respond(*await handler(answer(request)))

    return async_view if iscoroutinefunction(handler) else view

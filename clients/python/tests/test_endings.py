"""However a request ends, its permit returns once, and only after its work."""

import asyncio
import gc
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress
from importlib.metadata import version
from itertools import islice, product
from pathlib import Path
from typing import Any

import pytest
from applications import KINDS, Connection, api_view, application, call, project, setting, throttle
from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import connection
from django.http import HttpResponse, StreamingHttpResponse
from django.template.response import SimpleTemplateResponse
from rest_framework.exceptions import NotFound, Throttled
from scripted_node import PATIENCE_MS, ScriptedNode, decision
from werkzeug.test import create_environ

from weir.django import rate_limit

pytestmark = pytest.mark.filterwarnings("ignore:StreamingHttpResponse must consume")
PATIENCE_SECONDS = PATIENCE_MS / 1000
EARLY_REFUND_SECONDS = 0.03
"""The time that a wrong refund gets to arrive."""
ADDRESS = {"REMOTE_ADDR": "192.0.2.1"}
HELD, RETURNED = ["/v1/check"], ["/v1/check", "/v1/refund"]


@pytest.fixture(autouse=True)
def _permits(node: ScriptedNode) -> Iterator[None]:
    node.always(decision(permit=True))
    gc.disable()  # No permit may depend on the collector.
    with setting(node.url):
        yield
    gc.enable()


def paths_of(node: ScriptedNode) -> list[str]:
    return [path for path, _ in node.requests]


async def until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline
        await asyncio.sleep(0.001)


class Work:
    """It runs in the handler or in its stream, until `may_end`."""

    def __init__(self, node: ScriptedNode, shape: str, streams_async: bool) -> None:
        self._node, self._shape, self._streams_async = node, shape, streams_async
        self.has_begun, self.may_end = threading.Event(), threading.Event()
        self.calls_at_end: list[str] | None = None

    def handler(self, _: object) -> Any:
        if not self._shape.startswith("stream"):
            self._run()
        return self._response()

    async def async_handler(self, _: object) -> Any:
        if not self._shape.startswith("stream"):
            await self._run_async()
        return self._response()

    def _response(self) -> Any:
        if "stream" not in self._shape:
            return b"hello", {}
        return self._async_stream() if self._streams_async else self._stream(), {}

    def _stream(self) -> Iterator[bytes]:
        yield b"first"
        if self._shape.startswith("stream"):
            self._run()
        yield b"last"

    async def _async_stream(self) -> AsyncIterator[bytes]:
        yield b"first"
        if self._shape.startswith("stream"):
            await self._run_async()
        yield b"last"

    def _run(self) -> None:
        self.has_begun.set()
        self.may_end.wait(PATIENCE_SECONDS)
        self.calls_at_end = paths_of(self._node)
        if "error" in self._shape:
            raise ZeroDivisionError

    async def _run_async(self) -> None:
        self.has_begun.set()
        try:
            await until(self.may_end.is_set)
        finally:
            self.calls_at_end = paths_of(self._node)
        self._run()


SHAPES = ("response", "error", "stream", "stream error", "late stream")


@pytest.mark.parametrize(("mode", "shape"), list(product(("sync", "async"), SHAPES)))
@pytest.mark.parametrize("event", ["end", "disconnect"])
@pytest.mark.parametrize("kind", [one for one in KINDS if "wsgi" in one])
def test_wsgi(node: ScriptedNode, kind: str, mode: str, shape: str, event: str) -> None:
    work = Work(node, shape, streams_async=False)
    work.may_end.set()
    handler = work.handler if mode == "sync" else work.async_handler
    with application(kind, [{"rule": "api"}], handler) as app:
        body = app(create_environ(method="POST", environ_base=ADDRESS), lambda *_: None)
        with suppress(ZeroDivisionError):
            for _ in body:
                if event == "disconnect":
                    break
        body.close()
    is_unread = event == "disconnect" and shape.startswith("stream")
    assert (work.calls_at_end, paths_of(node)) == (None if is_unread else HELD, RETURNED)


@pytest.mark.parametrize(("mode", "shape"), list(product(("sync", "async"), SHAPES)))
@pytest.mark.parametrize("event", ["end", "disconnect", "failed send", "cancel"])
@pytest.mark.parametrize("kind", [one for one in KINDS if "asgi" in one])
def test_asgi(node: ScriptedNode, kind: str, mode: str, shape: str, event: str) -> None:
    is_anyio_thread = kind in ("asgi starlette", "asgi fastapi") and mode == "sync"
    is_anyio_old = [int(part) for part in version("anyio").split(".")[:2]] < [4, 17]
    if is_anyio_thread and is_anyio_old and event == "cancel" and not shape.startswith("stream"):
        pytest.skip("Before 4.17, anyio does not wait for the thread of a cancelled task.")
    work = Work(node, shape, streams_async=mode == "async")

    async def serve(app: Any) -> None:
        browser = Connection()
        request = asyncio.create_task(browser.serve(app))
        await until(work.has_begun.is_set)
        browser.is_broken = event == "failed send"
        if event == "disconnect":
            browser.received.put_nowait({"type": "http.disconnect"})
        if event == "cancel":
            request.cancel()
        if event in ("disconnect", "cancel"):
            await asyncio.sleep(EARLY_REFUND_SECONDS)
        work.may_end.set()
        await asyncio.gather(request, return_exceptions=True)
        if event != "end":
            await until(lambda: len(node.requests) > 1 and work.calls_at_end is not None)
        assert paths_of(node) == RETURNED

    handler = work.handler if mode == "sync" else work.async_handler
    with application(kind, [{"rule": "api"}], handler) as app:
        asyncio.run(serve(app))
    assert (work.calls_at_end, paths_of(node)) == (HELD, RETURNED)


@pytest.mark.parametrize("kind", ["wsgi", "asgi"])
def test_a_stream_that_a_middleware_replaces(node: ScriptedNode, kind: str) -> None:
    view = rate_limit("api")(lambda _: StreamingHttpResponse([b""]))
    with project(kind, view, lambda inner: lambda one: inner(one) and HttpResponse()) as app:
        call(kind, app)
    assert paths_of(node) == RETURNED


@pytest.mark.parametrize("kind", ["wsgi", "asgi"])
@pytest.mark.parametrize(("divisor", "status"), [(1, 200), (0, 500)])
def test_rendering_is_work(node: ScriptedNode, kind: str, divisor: int, status: int) -> None:
    during: list[str] = []

    class Template:
        def render(self, *_: object) -> str:
            during.extend(paths_of(node))
            return str(1 / divisor)

    with project(kind, rate_limit("api")(lambda _: SimpleTemplateResponse(Template()))) as app:
        assert (call(kind, app).status, during, paths_of(node)) == (status, HELD, RETURNED)


def test_an_api_view_that_returns_no_response(node: ScriptedNode) -> None:
    with project("wsgi", api_view(lambda _: None, throttle("api"))) as app:
        assert (call("wsgi", app).status, paths_of(node)) == (500, RETURNED)


def test_a_handler_that_raises_throttled_counts(node: ScriptedNode) -> None:
    def handler(_: object) -> None:
        raise Throttled

    node.always(decision())
    with project("wsgi", api_view(handler, throttle("api"), throttle("other"))) as app:
        assert (call("wsgi", app).status, paths_of(node)) == (429, HELD * 2)


@pytest.mark.parametrize("kind", ["wsgi", "asgi"])
@pytest.mark.parametrize("view", ["atomic", "async"])
@pytest.mark.parametrize("is_count_async", [False, True])
@pytest.mark.parametrize("is_plain", [False, True])
def test_count_can_be_async_and_query(
    node: ScriptedNode,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
    kind: str,
    view: str,
    is_count_async: bool,
    is_plain: bool,
) -> None:
    monkeypatch.setitem(settings.DATABASES["default"], "NAME", tmp_path / "db")
    monkeypatch.setitem(settings.DATABASES["default"], "ATOMIC_REQUESTS", view == "atomic")
    node.always(decision(reservation="r"))

    def count(_: object, response: Any) -> bool:
        with connection.cursor() as cursor:
            return bool(cursor.execute("SELECT 404").fetchone()[0] != response.status_code)

    def handler(_: object) -> Any:
        if not is_plain:
            raise NotFound
        connection.needs_rollback = view == "atomic"
        return HttpResponse(status=404)

    async def async_handler(request: object) -> Any:
        return handler(request)

    limit = throttle("api", count=sync_to_async(count) if is_count_async else count)
    with project(kind, api_view(async_handler if view == "async" else handler, limit)) as app:
        assert (call(kind, app).status, paths_of(node)) == (404, ["/v1/reserve", "/v1/settle"])


@pytest.mark.parametrize("kind", [one for one in KINDS if "django" in one])
@pytest.mark.parametrize(
    ("is_stopped", "used", "settled"),
    [(False, 200, [200]), (True, 200, []), (True, False, [])],
)
def test_a_stopped_stream_keeps_its_estimate(
    node: ScriptedNode, kind: str, is_stopped: bool, used: int, settled: list[int]
) -> None:
    node.always(decision(reservation="r"))
    has_ended = threading.Event()
    usage = [0]

    def parts() -> Iterator[bytes]:
        usage[0] = used
        yield from (b"first", b"last")

    async def async_parts() -> AsyncIterator[bytes]:
        usage[0] = used
        yield b"first"
        try:
            await until(lambda: not is_stopped)
        finally:
            has_ended.set()

    async def serve(app: Any) -> None:
        browser = Connection()
        request = asyncio.create_task(browser.serve(app))
        await until(lambda: len(browser.sent) > 1)
        if is_stopped:
            browser.received.put_nowait({"type": "http.disconnect"})
        await request
        await until(has_ended.is_set)

    stream = parts if "wsgi" in kind else async_parts
    limit = {"rule": "api", "cost": 4000, "count": lambda *_: usage[0]}
    with application(kind, [limit], lambda _: (stream(), {})) as app:
        if "asgi" in kind:
            asyncio.run(serve(app))
        else:
            body = app(create_environ(method="POST", environ_base=ADDRESS), lambda *_: None)
            list(islice(body, 1 if is_stopped else None))
            body.close()
    assert [body["cost"] for _, body in node.requests] == [4000, *settled]

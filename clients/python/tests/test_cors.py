"""Flask-CORS and Starlette's CORSMiddleware, before and behind the middleware."""

import asyncio
import itertools
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any, NamedTuple

import pytest
from applications import KINDS, application, call, key_of, setting
from flask import Flask
from flask_cors import CORS
from scripted_node import PATIENCE_MS, ScriptedNode, decision, is_of_preflight, response
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.cors import CORSMiddleware
from starlette.responses import HTMLResponse
from starlette.routing import Route

from weir import AsyncClient, Client, asgi, wsgi
from weir.django import rate_limit
from weir.testing import FakeNode

ORIGIN = "https://app.example"
CALL = {"origin": ORIGIN}
PREFLIGHT = CALL | {"access-control-request-method": "POST"}
LIMIT = 6


class Reply(NamedTuple):
    status: int
    headers: dict[str, str]
    body: bytes


Send = Callable[[str, str, dict[str, str]], Reply]
handled: list[str] = []


def handle() -> str:
    handled.append("")
    return "ok"


def flask_app(client: Client, is_cors_first: bool) -> Send:
    app: Any = Flask(__name__)
    app.add_url_rule("/api", "api", handle, methods=["POST"])
    app.add_url_rule("/any", "any", handle, methods=["POST", "OPTIONS"])
    if is_cors_first:
        CORS(app, origins=[ORIGIN], supports_credentials=True)
    app.wsgi_app = wsgi.RateLimitMiddleware(app.wsgi_app, client, "api")
    if not is_cors_first:
        CORS(app, origins=[ORIGIN], supports_credentials=True, expose_headers=["X-Own"])

    def send(method: str, path: str, headers: dict[str, str]) -> Reply:
        got = app.test_client().open(path, method=method, headers=headers)
        return Reply(got.status_code, {n.lower(): text for n, text in got.headers}, got.data)

    return send


def sender_of(app: asgi.Application) -> Send:
    def send(method: str, path: str, headers: dict[str, str]) -> Reply:
        sent: list[asgi.Message] = []

        async def receive() -> asgi.Message:
            return {"type": "http.request"}

        async def record(message: asgi.Message) -> None:
            sent.append(message)

        scope = {"type": "http", "method": method, "path": path, "client": ("192.0.2.1", 1)}
        fields = [(name.encode(), text.encode()) for name, text in headers.items()]
        work: Any = app(
            scope | {"headers": fields, "asgi": {"spec_version": "2.4"}}, receive, record
        )
        asyncio.run(work)
        received = {name.decode(): text.decode() for name, text in sent[0]["headers"]}
        return Reply(sent[0]["status"], received, sent[1]["body"])

    return send


def starlette_app(client: AsyncClient, is_cors_first: bool) -> Send:
    cors = Middleware(CORSMiddleware, [ORIGIN], ["POST"], allow_credentials=True)
    limit = Middleware(asgi.RateLimitMiddleware, client, "api")
    routes = [
        Route(path, lambda _: HTMLResponse(handle()), methods=methods)
        for path, methods in (("/api", ["POST"]), ("/any", ["POST", "OPTIONS"]))
    ]
    layers = [cors, limit] if is_cors_first else [limit, cors]
    return sender_of(Starlette(routes=routes, middleware=layers))


@pytest.fixture(params=["flask, cors", "cors, flask", "starlette, cors", "cors, starlette"])
def send(request: pytest.FixtureRequest, node: ScriptedNode) -> Iterator[Send]:
    handled.clear()
    calls = itertools.count()
    node.respond = lambda check: [decision(is_of_preflight(check) or next(calls) < LIMIT)]
    is_flask = "flask" in request.param
    kind, build = (Client, flask_app) if is_flask else (AsyncClient, starlette_app)
    client: Any = kind(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)
    with closing(client):
        yield build(client, request.param.startswith("cors"))


def readable(reply: Reply) -> set[str]:
    assert reply.headers["access-control-allow-origin"] == ORIGIN
    assert reply.headers["access-control-allow-credentials"] == "true"
    return set(reply.headers["access-control-expose-headers"].split(", "))


def test_a_browser_gets_its_whole_limit_and_reads_the_denial(send: Send) -> None:
    replies = []
    for _ in range(LIMIT + 2):
        preflight = send("OPTIONS", "/api", PREFLIGHT)
        assert (preflight.status, preflight.headers["access-control-allow-origin"]) == (200, ORIGIN)
        replies.append(send("POST", "/api", CALL))
    assert [reply.status for reply in replies] == [200] * LIMIT + [429] * 2
    assert readable(replies[0]) >= {"RateLimit", "X-RateLimit-Limit"}
    assert readable(replies[-1]) >= {"RateLimit", "Retry-After"}


def test_only_an_allowed_origin_reads_a_denial_without_a_preflight(
    send: Send, node: ScriptedNode
) -> None:
    send("POST", "/api", CALL)
    node.always(decision(False))
    assert "Retry-After" in readable(send("POST", "/api", CALL))
    for headers in ({"origin": "https://other.example"}, {}):
        assert "access-control-allow-origin" not in send("POST", "/api", headers).headers
    assert len(handled) == 1


@pytest.mark.parametrize(
    "headers",
    [{}, CALL, {"access-control-request-method": "POST"}],
    ids=["plain", "origin", "no origin"],
)
def test_a_handler_for_options_stays_limited(send: Send, headers: dict[str, str]) -> None:
    bodies = [send("OPTIONS", "/any", headers).body for _ in range(3 * LIMIT)]
    assert bodies.count(b"ok") <= LIMIT
    assert len(handled) <= LIMIT


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("option", ["skip", "key", "cost", "limits", "descriptors"])
def test_a_preflight_passes_functions_that_need_credentials(
    node: ScriptedNode, kind: str, option: str
) -> None:
    limit = {"rule": "api", option: lambda _: 1 / 0}
    with setting(node.url), application(kind, [limit], lambda _: (b"", {})) as app:
        assert call(kind, app, "OPTIONS", "/", **PREFLIGHT).status == 200
        assert node.requests[0] == ("/v1/check", {"rule": "api", "key": "192.0.2.1/32", "cost": 0})
        node.always(response({"code": "invalid_request", "detail": "No plan."}, 400))
        assert call(kind, app, "OPTIONS", "/", **PREFLIGHT).status == 200


@pytest.mark.parametrize("kind", KINDS)
def test_a_block_applies_to_a_preflight_with_invalid_limits(node: ScriptedNode, kind: str) -> None:
    rejection = response({"code": "invalid_limits", "detail": "No rate."}, 400)
    block = decision(False, reason="blocked")
    node.respond = lambda check: [rejection if "limits" in check else block]
    limit = {"rule": "api", "limits": lambda _: [{"rate": "None/h"}]}
    with setting(node.url), application(kind, [limit], lambda _: (b"", {})) as app:
        assert call(kind, app, "OPTIONS", "/", **PREFLIGHT).status == 429


def guess(kind: str, app: Any, **fields: str) -> int:
    return call(kind, app, "OPTIONS", "/", **PREFLIGHT, **fields).status


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("options", "fields"),
    [
        ({}, {}),
        ({"key": key_of}, {}),
        ({"key": key_of}, {"x-key": "ada"}),
        ({"cost": lambda _: 0}, {}),
    ],
    ids=["address", "no key", "key", "cost of the body"],
)
def test_a_handler_for_all_methods_gets_five_guesses(
    kind: str, options: dict[str, Any], fields: dict[str, str]
) -> None:
    limit = {"rule": "api", **options}
    with (
        FakeNode({"api": 5}) as node,
        setting(node.url),
        application(kind, [limit], lambda _: (b"", {})) as app,
    ):
        assert [guess(kind, app, **fields) for _ in range(8)] == [200] * 5 + [429] * 3


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    "options",
    [
        {"key": key_of},
        {"key": lambda request: key_of(request) or "192.0.2.1"},
        {"key": key_of, "limits": lambda request: [{"rate": "9/d" if key_of(request) else "1/d"}]},
        {"skip": key_of},
    ],
    ids=["key", "key or address", "plan", "skip"],
)
def test_browsers_whose_requests_pass_are_never_refused(kind: str, options: dict[str, Any]) -> None:
    limit = {"rule": "api", **options}
    with (
        FakeNode({"api": 2}) as node,
        setting(node.url),
        application(kind, [limit], lambda _: (b"", {})) as app,
    ):
        for user in "aabbccdd":
            assert guess(kind, app) == 200
            assert call(kind, app, "POST", "/", **CALL, **{"x-key": user}).status == 200


def test_flask_cors_serves_a_customer_if_the_plan_of_visitors_is_0(node: ScriptedNode) -> None:
    visitor = decision(False, reason="blocked", blockedByPlan=True)
    node.respond = lambda check: [visitor if is_of_preflight(check) else decision(True)]
    with closing(Client(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        send = flask_app(client, is_cors_first=False)
        assert {send("OPTIONS", "/api", PREFLIGHT).status for _ in range(100)} == {200}
        assert send("POST", "/api", CALL).status == 200


@pytest.mark.parametrize("wrong", ["app.example", "https://*.example", f"{ORIGIN}/api", "null", 1])
def test_names_a_wrong_option(wrong: Any) -> None:
    with pytest.raises(ValueError, match="is no origin"):
        rate_limit("api", origins=[wrong])
    with pytest.raises(ValueError, match="on_failure must be"):
        rate_limit("api", on_failure=wrong)

"""Each test sets `urlpatterns` or `site_limit` of this module, which is the whole project."""

import asyncio
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from applications import api_view, throttle
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpResponse, StreamingHttpResponse
from django.test import AsyncClient, Client, override_settings
from django.urls import clear_url_caches, path
from django.utils.asyncio import async_unsafe
from scripted_node import MONTH, PATIENCE_MS, ScriptedNode, decision, is_of_preflight, response

from weir import RequestError
from weir.django import answer_of, client, rate_limit

LIMIT, CORS = f"{__name__}.site_limit", "corsheaders.middleware.CorsMiddleware"
ORIGIN = "https://app.example"
Get = Callable[..., Any]
urlpatterns: list[Any] = []
site_limit: Any = None


def hello(_: object) -> Any:
    return HttpResponse("hello")


def serve(view: Any, is_async: bool, layers: list[str], method: str = "get", **headers: str) -> Any:
    urlpatterns[:] = [path("", view)]
    clear_url_caches()
    with override_settings(ROOT_URLCONF=__name__, MIDDLEWARE=layers, CORS_ALLOWED_ORIGINS=[ORIGIN]):
        browser = AsyncClient() if is_async else Client()
        reply = getattr(browser, method)("/", headers=headers)
        return asyncio.run(reply) if is_async else reply


@pytest.fixture(autouse=True)
def _setting(node: ScriptedNode) -> Iterator[None]:
    with override_settings(
        WEIR={"url": node.url, "on_failure": "closed", "deadline_ms": PATIENCE_MS}
    ):
        yield


@pytest.fixture(params=["middleware", "async middleware", "view", "async view", "throttle"])
def get(request: pytest.FixtureRequest) -> Get:
    def get(handler: Any = hello, **options: Any) -> Any:
        global site_limit
        site_limit = rate_limit("api", **options)

        async def async_handler(request: object) -> Any:
            return handler(request)

        view = {
            "view": site_limit(handler),
            "async view": site_limit(async_handler),
            "throttle": api_view(handler, throttle("api", **options)),
        }.get(request.param, handler)
        return serve(view, "async" in request.param, [LIMIT] if view is handler else [])

    return get


def paths_of(node: ScriptedNode) -> list[str]:
    return [path for path, _ in node.requests]


def test_limits_an_address_and_adds_headers(get: Get, node: ScriptedNode) -> None:
    reply = get()
    assert (reply.status_code, reply["RateLimit"]) == (200, '"api/2";r=1')
    assert node.requests == [("/v1/check", {"rule": "api", "key": "127.0.0.1/32"})]


def test_denies(get: Get, node: ScriptedNode) -> None:
    node.always(decision(False, retryAfterMs=1200))
    reply = get(pytest.fail)
    assert (reply.status_code, reply["Retry-After"], reply["RateLimit"]) == (
        429,
        "2",
        '"api/2";r=1',
    )
    assert reply.json()["detail"]
    assert get(pytest.fail, key=lambda _: None).status_code == 400
    assert get(skip=lambda _: True).status_code == 200
    node.always(response({"code": "invalid_cost", "detail": "Too much."}, 400))
    assert get(pytest.fail, cost=4000).status_code == 429
    node.always(response("no route", 404))
    assert get(pytest.fail).status_code == 503


def test_sends_the_plan_and_shows_the_usage(get: Get, node: ScriptedNode) -> None:
    node.always(decision(used=800, usage=[MONTH]))

    def show(request: Any) -> Any:
        return HttpResponse(str(getattr(answer_of(request), "used", None)))

    # The first function is like a query of the database.
    key, plan = async_unsafe(lambda _: 7), lambda _: asyncio.sleep(0, {"plan": "pro"})
    assert get(show, key=key, descriptors=plan, usage=True).content == b"800"
    check = {"rule": "api", "key": "7", "descriptors": {"plan": "pro"}, "usage": True}
    assert node.requests == [("/v1/check", check)]


@pytest.mark.parametrize("count", ["failed", lambda _, response: response.status_code == 401])
def test_counts_only_failed_logins(get: Get, node: ScriptedNode, count: object) -> None:
    node.always(decision(reservation="r"))
    get(lambda _: HttpResponse(status=401), count=count)
    assert paths_of(node) == ["/v1/reserve"]
    get(count=count)
    assert node.requests[2:] == [("/v1/settle", {"reservation": "r", "cost": 0})]


def test_a_number_from_count_replaces_the_cost(get: Get, node: ScriptedNode) -> None:
    node.always(decision(reservation="r"))
    get(cost=4000, count=lambda *_: 30_000)
    assert node.requests[1:] == [("/v1/settle", {"reservation": "r", "cost": 30_000})]


def test_returns_the_permit_once_however_the_view_ends(get: Get, node: ScriptedNode) -> None:
    node.always(decision(permit=True))
    assert get(lambda _: HttpResponse(" ".join(paths_of(node)))).content == b"/v1/check"
    with pytest.raises(ZeroDivisionError):
        get(lambda _: 1 / 0)
    assert paths_of(node) == ["/v1/check", "/v1/refund"] * 2


def test_a_stream_keeps_its_permit_until_it_is_closed(get: Get, node: ScriptedNode) -> None:
    node.always(decision(permit=True))
    reply = get(lambda _: StreamingHttpResponse([b"first", b"second"]))
    assert paths_of(node) == ["/v1/check"]
    assert b"".join(reply.streaming_content) == b"firstsecond"
    assert paths_of(node) == ["/v1/check", "/v1/refund"]


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("layers", [[CORS, LIMIT], [LIMIT, CORS]])
def test_works_with_cors_in_either_order(
    node: ScriptedNode, is_async: bool, layers: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    global site_limit
    site_limit = rate_limit("api")
    node.respond = lambda check: [decision(is_of_preflight(check))]
    preflight = {"origin": ORIGIN, "access-control-request-method": "GET"}
    assert serve(pytest.fail, is_async, layers, "options", **preflight).status_code == 200
    reply = serve(pytest.fail, is_async, layers, origin=ORIGIN)
    assert (reply.status_code, reply["Access-Control-Allow-Origin"]) == (429, ORIGIN)
    assert "Retry-After" in reply["Access-Control-Expose-Headers"]
    assert "cannot read" not in caplog.text


def test_a_throttle_limits_the_user(node: ScriptedNode) -> None:
    user = SimpleNamespace(pk=7, is_authenticated=True)
    login = [lambda: SimpleNamespace(authenticate=lambda _: (user, None))]
    view = api_view(hello, throttle("api"), throttle("other"), authentication_classes=login)
    assert serve(view, False, [])["RateLimit"] == '"api/2";r=1, "api/2";r=1'
    assert [body["key"] for _, body in node.requests] == ["7", "7"]


def test_a_throttle_believes_only_the_declared_proxies(node: ScriptedNode) -> None:
    view, headers = api_view(hello, throttle("api")), {"x-forwarded-for": "192.0.2.1, 2001:db8::1"}
    serve(view, False, [], "get", **headers)
    with override_settings(REST_FRAMEWORK=settings.REST_FRAMEWORK | {"NUM_PROXIES": 1}):
        serve(view, False, [], "get", **headers)
    keys = [body["key"] for _, body in node.requests if "key" in body]
    assert keys == ["127.0.0.1/32", "2001:db8::/64"]


def test_names_mistakes_in_the_setup() -> None:
    with override_settings(WEIR={}), pytest.raises(ImproperlyConfigured, match="setting WEIR"):
        client()
    wrong: Any = hello
    with pytest.raises(TypeError, match="name of a rule"):
        rate_limit(wrong)
    wrong = "failures"
    with pytest.raises(ValueError, match="'failed'"):
        throttle("api", count=wrong)


def test_logs_a_mistake_in_the_setup(node: ScriptedNode, caplog: pytest.LogCaptureFixture) -> None:
    problem = {"status": 400, "code": "invalid_limits", "detail": "No rate."}
    node.always(response(problem, 400, "Content-Type: application/problem+json\r\n"))
    with pytest.raises(RequestError):
        serve(rate_limit("api")(hello), False, [])
    logged = [one.message for one in caplog.records if one.name == "weir"]
    assert logged == ['The rule "api" cannot be checked: invalid_limits: No rate.']

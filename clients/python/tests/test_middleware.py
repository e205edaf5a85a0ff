import asyncio
import json
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from time import monotonic
from typing import Any, NamedTuple
from unittest.mock import ANY

import pytest
from scripted_node import MONTH, PATIENCE_MS, ScriptedNode, decision, response

from weir import AsyncClient, Client, RequestError, asgi, wsgi

AGE = {"ageMs": ANY}
ADDRESS = "::ffff:192.0.2.1"
SCOPE = {"type": "http", "method": "GET", "headers": [], "client": (ADDRESS, 1)}
ENVIRON = {"REQUEST_METHOD": "GET", "REMOTE_ADDR": ADDRESS}


class Reply(NamedTuple):
    status: int
    headers: list[tuple[str, str]]
    body: bytes


Get = Callable[..., Reply]
answers: list[Any] = []
"""What the handlers have found."""


def get_asgi(url: str, handler: Callable[[], object] = str, **options: Any) -> Reply:
    sent: list[asgi.Message] = []

    async def app(scope: asgi.Scope, receive: asgi.Receive, send: asgi.Send) -> None:
        handler()
        answers.append(scope.get("weir.answer"))
        headers = [(b"x-ratelimit-limit", b"9")]
        await send({"type": "http.response.start", "status": 200, "headers": headers})
        await send({"type": "http.response.body", "body": b"hello"})

    async def send(message: asgi.Message) -> None:
        sent.append(message)

    scope: asgi.Scope = dict(SCOPE)
    with closing(AsyncClient(url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        asyncio.run(asgi.RateLimitMiddleware(app, client, "api", **options)(scope, never, send))
    headers = [(name.decode(), text.decode()) for name, text in sent[0]["headers"]]
    return Reply(sent[0]["status"], headers, sent[1]["body"])


def get_wsgi(url: str, handler: Callable[[], object] = str, **options: Any) -> Reply:
    started: list[Any] = []

    def app(environ: wsgi.Environ, start_response: wsgi.StartResponse) -> list[bytes]:
        handler()
        answers.append(environ.get("weir.answer"))
        start_response("200 OK", [("x-ratelimit-limit", "9")])
        return [b"hello"]

    environ = dict(ENVIRON)
    with closing(Client(url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        middleware = wsgi.RateLimitMiddleware(app, client, "api", **options)
        parts = middleware(environ, lambda *arguments: started.extend(arguments))
        body = b"".join(parts)
        if hasattr(parts, "close"):
            parts.close()
    return Reply(int(started[0][:3]), started[1], body)


async def never(*_: object) -> Any:
    await asyncio.Event().wait()


def paths_of(node: ScriptedNode) -> list[str]:
    return [path for path, _ in node.requests]


@pytest.fixture(params=[get_asgi, get_wsgi])
def get(request: pytest.FixtureRequest) -> Any:
    answers.clear()
    return request.param


def test_adds_headers_to_an_allowed_request(get: Get, node: ScriptedNode) -> None:
    headers = [("x-ratelimit-limit", "9"), ("ratelimit", '"api/2";r=1')]
    assert get(node.url) == (200, headers, b"hello")
    assert node.requests == [("/v1/check", {"rule": "api", "key": "192.0.2.1/32"})]


@pytest.mark.parametrize(("key", "sent"), [(ADDRESS, "192.0.2.1/32"), ("192.0.2.9", "192.0.2.9")])
def test_rewrites_only_the_own_address(get: Get, node: ScriptedNode, key: str, sent: str) -> None:
    get(node.url, key=lambda _: key)
    assert node.requests[0][1]["key"] == sent


def test_denies_with_a_problem(get: Get, node: ScriptedNode) -> None:
    node.always(decision(False, retryAfterMs=1200))
    status, headers, body = get(node.url, pytest.fail)
    assert (status, dict(headers)["retry-after"]) == (429, "2")
    assert dict(headers)["content-type"].startswith("application/problem+json")
    assert json.loads(body) == {
        "type": "https://iana.org/assignments/http-problem-types#quota-exceeded",
        "title": "Quota Exceeded",
        "status": 429,
        "code": "quota_exceeded",
        "detail": 'The limit "api/2" is used up: retry in 2 s.',
        "violated-policies": ["api/2"],
        "retryAfterMs": 1200,
    }


def test_denies_in_the_words_of_a_node(
    get: Get, node: ScriptedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("time.time", lambda: 0)
    cases = Path(__file__).parents[3] / "test/clients/denial-texts.json"
    for case in json.loads(cases.read_text()):
        answer = {"allowed": False, "reason": case["reason"], "retryAfterMs": case["waitMs"]}
        fields = f'RateLimit: "api/2";r=0\r\nRateLimit-Policy: {case["policies"]}\r\n'
        node.always(response(answer, headers=fields))
        assert json.loads(get(node.url, pytest.fail).body)["detail"] == case["text"]


SPLIT = 'The service cannot admit more requests under the limit "api/2" at the moment'


@pytest.mark.parametrize(
    ("reason", "words"),
    [
        ("partition_share", SPLIT),
        ("partition_closed", SPLIT),
        ("blocked", 'The limit "api/2" allows no request'),
    ],
)
def test_says_why_it_denies(get: Get, node: ScriptedNode, reason: str, words: str) -> None:
    node.always(decision(False, reason=reason, retryAfterMs=2000))
    status, _, body = get(node.url, pytest.fail)
    assert (status, json.loads(body)["detail"]) == (429, f"{words}: retry in 2 s.")


@pytest.mark.parametrize("descriptors", [{"plan": "pro"}, lambda _: {"plan": "pro"}])
def test_sends_descriptors_and_asks_for_the_usage_only_in_the_check(
    get: Get, node: ScriptedNode, descriptors: object
) -> None:
    node.always(decision(permit=True, used=800, usage=[MONTH]))
    get(node.url, descriptors=descriptors, usage=True)
    check = {"rule": "api", "key": "192.0.2.1/32", "descriptors": {"plan": "pro"}}
    assert node.requests == [("/v1/check", check | {"usage": True}), ("/v1/refund", check | AGE)]
    assert [(one.used, one.usage[0].rate) for one in answers] == [(800, "1000/month")]


def test_answers_503_if_it_fails_closed_and_leaves_the_log_to_the_client(
    get: Get, node: ScriptedNode, caplog: pytest.LogCaptureFixture
) -> None:
    node.always(response("no route", 404))
    status, headers, _ = get(node.url, pytest.fail)
    assert (status, dict(headers)["retry-after"]) == (503, "1")
    assert caplog.text.count("bad_answer") <= 1
    assert "Requests are denied" not in caplog.text


def test_refuses_a_cost_above_the_limit(get: Get, node: ScriptedNode) -> None:
    node.always(response({"code": "invalid_cost", "detail": "Too much."}, 400))
    status, _, body = get(node.url, pytest.fail, cost=lambda _: 4000)
    assert (status, b"costs more than the limit" in body) == (429, True)
    with pytest.raises(RequestError, match="invalid_cost"):
        get(node.url, cost=lambda _: -1)


def test_raises_other_errors(get: Get, node: ScriptedNode) -> None:
    node.always(response({"code": "unauthorized", "detail": "No token."}, 401))
    with pytest.raises(RequestError, match=r"unauthorized: .* set the variable WEIR_TOKEN"):
        get(node.url)


def test_does_not_ask_without_a_key_or_if_skipped(get: Get, node: ScriptedNode) -> None:
    assert get(node.url, pytest.fail, key=lambda _: None).status == 400
    assert get(node.url, skip=lambda _: True).status == 200
    assert node.requests == []


def test_returns_the_permit_after_the_handler(get: Get, node: ScriptedNode) -> None:
    node.always(decision(permit=True))
    during: list[str] = []
    get(node.url, lambda: during.extend(paths_of(node)), cost=2, limits=lambda _: [{"count": 3}])
    check = {"rule": "api", "key": "192.0.2.1/32", "cost": 2, "limits": [{"count": 3}]}
    assert (during, node.requests) == (
        ["/v1/check"],
        [("/v1/check", check), ("/v1/refund", check | AGE)],
    )


def test_names_the_permit_by_its_age(
    get: Get, node: ScriptedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    node.always(decision(permit=True))
    get(node.url, lambda: monkeypatch.setattr("weir._tokens.monotonic", lambda: monotonic() + 3600))
    assert 3_600_000 <= node.requests[1][1]["ageMs"] < 3_600_000 + PATIENCE_MS


def test_returns_the_permit_if_the_handler_raises(get: Get, node: ScriptedNode) -> None:
    node.always(decision(permit=True))
    with pytest.raises(ZeroDivisionError):
        get(node.url, lambda: 1 / 0)
    assert paths_of(node) == ["/v1/check", "/v1/refund"]


def test_wsgi_returns_the_permit_once_when_a_stream_is_closed(node: ScriptedNode) -> None:
    node.always(decision(permit=True))

    def stream(*_: object) -> Iterator[bytes]:
        yield from (b"first", b"second")

    with closing(Client(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        body: Any = wsgi.RateLimitMiddleware(stream, client, "api")(dict(ENVIRON), print)
        assert (next(iter(body)), paths_of(node)) == (b"first", ["/v1/check"])
        body.close()
        body.close()
    assert paths_of(node) == ["/v1/check", "/v1/refund"]


def test_asgi_returns_the_permit_if_it_is_cancelled_repeatedly(node: ScriptedNode) -> None:
    node.always(decision(permit=True))

    async def cancel(client: AsyncClient) -> None:
        scope: asgi.Scope = dict(SCOPE)
        request = asyncio.create_task(
            asgi.RateLimitMiddleware(never, client, "api")(scope, never, never)
        )
        while "weir.answer" not in scope:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        client.close()  # So the refund needs several turns of the loop.
        while request.cancel():  # noqa: ASYNC110
            await asyncio.sleep(0)
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})

    with closing(AsyncClient(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        asyncio.run(cancel(client))
    assert paths_of(node) == ["/v1/check", "/v1/refund"]


def test_asgi_returns_the_permit_if_it_is_cancelled_during_the_check(node: ScriptedNode) -> None:
    async def cancel(client: AsyncClient) -> None:
        loop = asyncio.get_running_loop()
        middleware = asgi.RateLimitMiddleware(never, client, "api")
        request = asyncio.create_task(middleware(dict(SCOPE), never, never))

        def respond(_: object) -> list[bytes]:
            loop.call_soon_threadsafe(request.cancel)
            return [decision(permit=True)]

        node.respond = respond
        while others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others)

    with closing(AsyncClient(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        asyncio.run(cancel(client))
    assert paths_of(node) == ["/v1/check", "/v1/refund"]


def test_asgi_returns_the_permit_before_the_response_is_complete(node: ScriptedNode) -> None:
    node.always(decision(permit=True))
    calls: list[int] = []

    async def app(scope: asgi.Scope, receive: asgi.Receive, send: asgi.Send) -> None:
        for more in (True, False):
            await send({"type": "http.response.body", "more_body": more})

    async def send(_: asgi.Message) -> None:
        calls.append(len(node.requests))

    with closing(AsyncClient(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        asyncio.run(asgi.RateLimitMiddleware(app, client, "api")(dict(SCOPE), never, send))
    assert (calls, paths_of(node)) == ([1, 2], ["/v1/check", "/v1/refund"])


def test_asgi_awaits_functions(node: ScriptedNode) -> None:
    get_asgi(node.url, key=lambda _: asyncio.sleep(0, "alice"))
    assert node.requests[0][1]["key"] == "alice"
    get_asgi(node.url, descriptors=lambda _: asyncio.sleep(0, {"plan": "pro"}))
    assert node.requests[1][1]["descriptors"] == {"plan": "pro"}


def test_asgi_refuses_a_client_that_blocks() -> None:
    client: Any = Client("http://localhost:1", on_failure="open")
    with pytest.raises(TypeError, match="AsyncClient"):
        asgi.RateLimitMiddleware(never, client, "api")

"""Keys, the access token, and mistakes that stop the start."""

import asyncio
from contextlib import closing
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from hashlib import sha256
from typing import Any
from uuid import UUID

import pytest
from applications import KINDS, application, call, setting, throttle
from django.core.exceptions import ImproperlyConfigured
from django.test import override_settings
from fastapi import FastAPI
from scripted_node import PATIENCE_MS, ScriptedNode

from weir import AsyncClient, Client, asgi, wsgi
from weir.django import rate_limit

UNUSED = "unix:/unused"


class ObjectId:
    def __str__(self) -> str:
        return "65f1c0ffee"


@dataclass
class User:
    name: str


IDS = [
    (UUID(int=7), "00000000-0000-0000-0000-000000000007"),
    (ObjectId(), "65f1c0ffee"),
    (0, "0"),
    (2**70, "1180591620717411303424"),
    (7.0, "7"),
    (Decimal("7.5"), "7.5"),
    (b"ada", "ada"),
    (b"\xff", f"sha256:{sha256(bytes([255])).hexdigest()}"),
]
NO_IDS = [
    float("nan"),
    float("inf"),
    Decimal("NaN"),
    {"id": 7},
    [7],
    date(2027, 1, 5),
    (7,),
    True,
    object(),
    User("a"),
]


def hello(_: object) -> Any:
    return b"hello", {}


@pytest.mark.parametrize("kind", KINDS)
def test_an_id_counts_as_its_text(kind: str, node: ScriptedNode) -> None:
    keys = iter(key for key, _ in IDS)
    limit = {"rule": "api", "key": lambda _: next(keys)}
    with setting(node.url), application(kind, [limit], hello) as app:
        assert {call(kind, app).status for _ in IDS} == {200}
    assert [body["key"] for _, body in node.requests] == [text for _, text in IDS]


def test_a_client_sends_only_texts_and_ids(node: ScriptedNode) -> None:
    with closing(Client(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        for key, text in IDS:
            assert client.check("api", key).body["key"] == text
        for key in [*NO_IDS, None]:
            with pytest.raises(TypeError, match="The key is"):
                client.check("api", key)


@pytest.mark.parametrize("kind", [one for one in KINDS if "django" in one])
def test_a_value_that_is_no_id_is_an_error(kind: str, node: ScriptedNode) -> None:
    keys = iter(NO_IDS)
    limit = {"rule": "api", "key": lambda _: next(keys)}
    with setting(node.url), application(kind, [limit], hello) as app:
        assert {call(kind, app).status for _ in NO_IDS} == {500}
    assert node.requests == []


@pytest.mark.parametrize(
    ("variable", "token", "sent"),
    [("secret\n", None, "Bearer secret"), ("secret", "own", "Bearer own"), (" ", None, None)],
)
def test_the_default_token_is_in_the_variable(
    node: ScriptedNode,
    monkeypatch: pytest.MonkeyPatch,
    variable: str,
    token: str | None,
    sent: str | None,
) -> None:
    monkeypatch.setenv("WEIR_TOKEN", variable)
    with closing(Client(node.url, on_failure="open", deadline_ms=PATIENCE_MS, token=token)) as one:
        assert one.check("api", "a").failure is None
    assert node.authorization == sent


def test_names_the_variable_with_an_invalid_token(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WEIR_TOKEN", "name secret")
    with pytest.raises(ValueError, match=r"^WEIR_TOKEN must be visible ASCII"):
        Client(UNUSED, on_failure="open")


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("rule", ""),
        ("rule", None),
        ("on_failure", "close"),
        ("skip", ["/health"]),
        ("skip", True),
        ("key", "x-api-key"),
        ("cost", -1),
        ("cost", False),
        ("limits", "5/h"),
        ("limits", ["5/h"]),
        ("descriptors", "pro"),
        ("usage", "no"),
    ],
)
def test_an_invalid_option_is_an_error_at_once(name: str, value: object) -> None:
    options: Any = {"rule": "api", name: value}
    app: Any = None
    for create in (
        lambda: wsgi.RateLimitMiddleware(app, Client(UNUSED, on_failure="open"), **options),
        lambda: asgi.RateLimitMiddleware(app, AsyncClient(UNUSED, on_failure="open"), **options),
        lambda: rate_limit(**options),
        lambda: throttle(**options),
    ):
        with setting(UNUSED), pytest.raises((TypeError, ValueError), match=f"^{name} "):
            create()


@pytest.mark.parametrize("options", [{"on_failure": "close"}, {"onFailure": "closed"}])
def test_an_invalid_option_fails_the_start_of_fastapi(options: Any) -> None:
    app, sent = FastAPI(), list[Any]()
    client = AsyncClient(UNUSED, on_failure="open")
    app.add_middleware(asgi.RateLimitMiddleware, client, "api", **options)

    async def receive() -> Any:
        return {"type": "lifespan.startup"}

    async def send(message: Any) -> None:
        sent.append(message)

    with pytest.raises((TypeError, ValueError)):
        asyncio.run(app({"type": "lifespan"}, receive, send))
    assert [one["type"] for one in sent] == ["lifespan.startup.failed"]
    assert next(iter(options)) in sent[0]["message"]


@pytest.mark.parametrize("create", [rate_limit, throttle])
def test_a_limit_checks_the_setting_of_django(create: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WEIR_URL", raising=False)
    for wrong in ({"on_failure": "close"}, {"on_failure": "open", "URL": UNUSED}, {}, UNUSED):
        with override_settings(WEIR=wrong), pytest.raises(ImproperlyConfigured, match="WEIR"):
            create("api")
    # A migration runs without a sidecar.
    with override_settings(WEIR={"on_failure": "open"}):
        assert callable(create("api"))

"""The scenarios that all languages share, and others that need the counts of a real node.

`test/clients/python-middleware.nightly.test.ts` starts that node, and sets WEIR_TEST_URL.
"""

import json
import os
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from applications import KINDS, api_view, application, call, key_of, project, setting, throttle
from django.http import HttpResponse
from rest_framework.exceptions import Throttled
from rest_framework.throttling import SimpleRateThrottle
from scripted_node import ScriptedNode, response

from weir import Answer
from weir.django import client

FILE = json.loads(
    (Path(__file__).parents[3] / "test/clients/middleware-scenarios.json").read_text()
)
# Python has `skip` in place of that option.
SCENARIOS = [one for one in FILE["scenarios"] if "onMissingKey" not in str(one["limits"])]


def real_url() -> str:
    return os.environ.get("WEIR_TEST_URL") or pytest.skip("needs a real node")


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda one: one["name"])
def test_shared(
    kind: str, scenario: Any, request: pytest.FixtureRequest, caplog: pytest.LogCaptureFixture
) -> None:
    if (script := scenario.get("node")) is None:
        url = real_url()
    elif script == "down":
        url = f"unix:{request.getfixturevalue('tmp_path_factory').getbasetemp()}/none"
    else:
        node: ScriptedNode = request.getfixturevalue("node")
        head = "".join(f"{name}: {text}\r\n" for name, text in script["headers"].items())
        node.always(response(script["body"], headers=head))
        url = node.url
    runs: list[Answer] = []
    sent: dict[str, str] = {}

    def handler(answer: Answer) -> Any:
        runs.append(answer)
        fields = {"x-remaining": str(answer.remaining)}
        if sent.get("origin", "") == scenario.get("appAllows"):
            fields["access-control-allow-origin"] = sent["origin"]
            fields["access-control-allow-credentials"] = "true"
        return b"hello", fields

    limits = [
        {name.replace("onFailure", "on_failure"): value for name, value in one.items()}
        | {"key": key_of}
        for one in scenario["limits"]
    ]
    prefix = str(uuid4())
    with (
        setting(url, scenario.get("clientOnFailure", "open")),
        application(kind, limits, handler) as app,
    ):
        for step in scenario["requests"]:
            runs.clear()
            sent = fields_of(step, prefix)
            method = "OPTIONS" if step.get("preflight") else step.get("method", "POST")
            for _ in range(step.get("times", 1)):
                status, fields = call(kind, app, method, step.get("path", "/"), **sent)
                assert status == step["status"], step
                for name, expected in step.get("fields", {}).items():
                    assert matches(fields.get(name), expected), (name, fields)
            assert len(runs) == step["runs"], step
    warned = [
        name for name, text in FILE["warnings"].items() for one in caplog.messages if text in one
    ]
    assert sorted(warned) == sorted(scenario["warnings"])


def fields_of(step: Any, prefix: str) -> dict[str, str]:
    """Each scenario has its own address, because preflights count under it."""
    key, origin = step.get("key", "a"), step.get("origin")
    fields = {
        "peer": f"2001:{prefix[:4]}:{prefix[4:8]}:{prefix[9:13]}::1",
        "x-key": key and prefix + key,
        "origin": "http://localhost" if origin == "same" else origin,
        "access-control-request-method": step.get("preflight") and "POST",
        "content-length": step.get("body") and str(len(step["body"])),
        **step.get("headers", {}),
    }
    return {name: text for name, text in fields.items() if text is not None}


def matches(text: str | None, expected: object) -> bool:
    if isinstance(expected, list):
        return all(part in (text or "") for part in expected)
    return text is not None if expected is True else text == expected


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("other", ["weir", "framework", "raising"])
@pytest.mark.parametrize(
    ("rule", "count"), [("five", "all"), ("five", "failed"), ("five-and-permits", "all")]
)
def test_throttles_charge_only_requests_that_pass(
    rule: str, count: str, other: str, order: int
) -> None:
    key = str(uuid4())

    class TwoAnHour(SimpleRateThrottle):  # type: ignore[misc]
        rate = "2/h"

        def get_cache_key(self, *_: object) -> str:
            return key

        def throttle_failure(self) -> bool:
            if other == "raising":
                raise Throttled(self.wait())
            return False

    hour = throttle("given", key=lambda _: key, limits=[{"rate": "2/h"}])
    throttles = [
        throttle(rule, key=lambda _: key, count=count),
        hour if other == "weir" else TwoAnHour,
    ]
    view = api_view(lambda _: HttpResponse(status=401), *throttles[::order])
    with setting(real_url()), project("wsgi", view) as app:
        replies = [call("wsgi", app) for _ in range(7)]
        usage = client().check(rule, key, cost=0, usage=True).usage or []
    assert [one.status for one in replies] == [401] * 2 + [429] * 5
    assert int(replies[-1].headers["retry-after"]) <= 3600
    assert [one.used for one in usage] == ([2] if rule == "five" else [2, 0])

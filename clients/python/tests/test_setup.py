"""Mistakes that only requests can show: a proxy that is not trusted, and a renamed rule."""

import threading
from typing import Any

import pytest
from applications import KINDS, application, call, setting
from scripted_node import PATIENCE_MS, ScriptedNode, decision, response
from werkzeug.middleware.proxy_fix import ProxyFix

from weir.django import async_client, client

UNKNOWN = response({"code": "unknown_rule", "detail": 'rule "api" is not defined'}, 400)


def hello(_: object) -> Any:
    return b"hello", {}


def get(kind: str, app: Any, peer: str, fields: dict[str, str]) -> int:
    return call(kind, app, "POST", "/", peer=peer, **fields).status


def logged(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [one.message for one in caplog.records if one.name == "weir"]


def choice_in(kind: str) -> str:
    if "django" in kind:
        return "NUM_PROXIES" if "throttle" in kind else "REMOTE_ADDR"
    return "ProxyFix" if "flask" in kind else "--forwarded-allow-ips"


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("peer", "fields"),
    [
        ("10.0.0.1", {"x-forwarded-for": "10.0.0.12"}),
        ("::1", {"x-real-ip": "203.0.113.7"}),
        ("", {}),
    ],
    ids=["private", "loopback", "Unix socket"],
)
def test_an_untrusted_proxy_is_logged_and_reported(
    kind: str,
    peer: str,
    fields: dict[str, str],
    node: ScriptedNode,
    caplog: pytest.LogCaptureFixture,
) -> None:
    reported = threading.Event()

    def respond(body: dict[str, Any]) -> list[bytes]:
        if body == {"count": 0, "untrustedProxy": 1}:
            reported.set()
        return [b"HTTP/1.1 204 X\r\n\r\n" if "count" in body else decision()]

    node.respond = respond
    with setting(node.url), application(kind, [{"rule": "api"}], hello) as app:
        assert [get(kind, app, peer, fields) for _ in range(2)] == [200, 200]
    [line] = logged(caplog)
    assert (choice_in(kind) in line, "*" in line) == (True, False)
    assert reported.wait(PATIENCE_MS / 1000)


@pytest.mark.parametrize(
    ("peer", "fields", "options", "lines"),
    [
        ("203.0.113.7", {"x-forwarded-for": "192.0.2.9"}, {}, 1),
        ("10.0.0.9", {"x-forwarded-for": "192.0.2.9, 10.0.0.9, 10.0.0.1"}, {}, 0),
        ("fd00::9", {"forwarded": 'for="[fd00::9]:80";proto=https'}, {}, 0),
        ("10.0.0.1", {"x-forwarded-for": "192.0.2.9"}, {"key": lambda _: "ada"}, 0),
    ],
    ids=["stranger", "trusted", "Forwarded", "other key"],
)
def test_no_other_request_raises_the_alert(
    peer: str,
    fields: dict[str, str],
    options: dict[str, Any],
    lines: int,
    node: ScriptedNode,
    caplog: pytest.LogCaptureFixture,
) -> None:
    with setting(node.url), application("wsgi flask", [{"rule": "api", **options}], hello) as app:
        assert get("wsgi", app, peer, fields) == 200
        assert (len(logged(caplog)), client()._untrusted_requests.total) == (lines, 0)


def test_a_visitor_cannot_choose_its_address_behind_proxy_fix(
    node: ScriptedNode, caplog: pytest.LogCaptureFixture
) -> None:
    with setting(node.url), application("wsgi flask", [{"rule": "api"}], hello) as app:
        app.wsgi_app = ProxyFix(app.wsgi_app, x_for=1)
        get("wsgi", app, "10.0.0.1", {"x-forwarded-for": "192.0.2.9, 203.0.113.7"})
    assert ([body["key"] for _, body in node.requests], logged(caplog)) == (["203.0.113.7/32"], [])


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("own", "status", "words"),
    [
        (None, 200, 'open for the rule "api", so it limits nothing'),
        ("closed", 503, 'closed for the rule "api", so its checks are refused'),
    ],
)
def test_on_failure_decides_for_a_renamed_rule(
    kind: str,
    own: str | None,
    status: int,
    words: str,
    node: ScriptedNode,
    caplog: pytest.LogCaptureFixture,
) -> None:
    node.always(UNKNOWN)
    limit = {"rule": "api", "on_failure": own}
    with setting(node.url, "open"), application(kind, [limit], hello) as app:
        assert [call(kind, app).status for _ in range(7)] == [status] * 7
        assert client().failure_count + async_client().failure_count == 7
    assert [path for path, _ in node.requests].count("/v1/check") == 7
    assert logged(caplog) == [f'Weir fails {words} (unknown_rule): rule "api" is not defined']


@pytest.mark.parametrize("kind", KINDS)
def test_limits_that_the_rule_does_not_accept_leave_it_on(kind: str, node: ScriptedNode) -> None:
    rejection = response({"code": "limits_not_accepted", "detail": "It has its own."}, 400)
    node.respond = lambda check: [rejection if "limits" in check else decision(False)]
    limit = {"rule": "api", "limits": lambda _: "unlimited"}
    with setting(node.url, "open"), application(kind, [limit], hello) as app:
        assert call(kind, app).status == 429

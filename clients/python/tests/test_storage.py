import time
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from limits import parse
from limits.errors import ConfigurationError, StorageError
from limits.storage import storage_from_string
from limits.strategies import STRATEGIES, FixedWindowRateLimiter
from scripted_node import PATIENCE_MS, ScriptedNode, decision, response

from weir.limits import UnavailableError, WeirStorage
from weir.testing import FakeNode


def uri_of(node: ScriptedNode | FakeNode) -> str:
    return f"{node.url.replace('http', 'weir')}?deadline_ms={PATIENCE_MS}"


def test_a_minute_begins_with_the_first_hit(node: ScriptedNode) -> None:
    storage = storage_from_string(uri_of(node) + "&rule=own")
    assert isinstance(storage, WeirStorage)
    with closing(storage.storage):
        assert FixedWindowRateLimiter(storage).hit(parse("100/minute"), "a/b")
    limit = {"rate": "100/60s", "algorithm": "fixed-window", "opens": "first-hit"}
    check = {"rule": "own", "key": "LIMITER/a/b/100/1/minute", "cost": 1, "limits": [limit]}
    assert node.requests == [("/v1/check", check)]


@pytest.mark.parametrize(("wraps", "error"), [(False, UnavailableError), (True, StorageError)])
def test_raises_if_the_limiter_fails(
    node: ScriptedNode, wraps: bool, error: type[Exception]
) -> None:
    storage = WeirStorage(uri_of(node), wrap_exceptions=wraps, on_failure="closed")
    with closing(storage.storage):
        assert storage.check()
        node.always(response("bad gateway", 502))
        assert not storage.check()
        with pytest.raises(error):
            FixedWindowRateLimiter(storage).hit(parse("1/second"), "a")


def test_does_not_log_that_checks_are_refused(
    node: ScriptedNode, caplog: pytest.LogCaptureFixture
) -> None:
    node.always(response("bad gateway", 502))
    storage = WeirStorage(uri_of(node), on_failure="closed")
    with closing(storage.storage), pytest.raises(UnavailableError):
        FixedWindowRateLimiter(storage).hit(parse("1/second"), "a")
    [line] = caplog.messages
    assert line.startswith("Weir fails as a storage, so the limiter's options decide (")


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize(
    ("status", "code", "remedy"),
    [
        (400, "unknown_rule", "{ name: limits, limits: unlimited, limits_from_request: true }"),
        (400, "limits_not_accepted", "limits_from_request: true"),
        (401, "unauthorized", "set the variable WEIR_TOKEN"),
        (400, "invalid_limits", "The cause"),
        (503, "rule_not_loaded", "The cause"),
    ],
)
def test_counts_a_rejected_limit_in_memory_and_says_why(
    node: ScriptedNode,
    caplog: pytest.LogCaptureFixture,
    strategy: str,
    status: int,
    code: str,
    remedy: str,
) -> None:
    node.always(response({"code": code, "detail": "The cause"}, status))
    storage = WeirStorage(uri_of(node))
    limiter, item = STRATEGIES[strategy](storage), parse("2/year")
    with closing(storage.storage):
        assert [limiter.hit(item, "a") for _ in range(3)] == [True, True, False]
        assert limiter.get_window_stats(item, "a").remaining == 0
        node.always(decision(remaining=2))
        assert limiter.hit(item, "a")
    [line] = [line for line in caplog.messages if code in line]
    assert "so each process counts" in line
    assert remedy in line


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_counts_in_memory_while_no_node_answers(strategy: str, tmp_path: Path) -> None:
    storage = WeirStorage(f"weir+unix://{tmp_path}/none")
    limiter, item = STRATEGIES[strategy](storage), parse("2/year")
    assert [limiter.hit(item, "a") for _ in range(3)] == [True, True, False]
    assert limiter.get_window_stats(item, "a").remaining == 0
    assert storage.storage.failure_count >= 3


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_two_limits_with_one_window_count_alone(strategy: str) -> None:
    with FakeNode({"limits": 0}) as node:
        storage = WeirStorage(uri_of(node))
        limiter = STRATEGIES[strategy](storage)
        with closing(storage.storage):
            assert all(limiter.hit(parse("100/year"), "a") for _ in range(5))
            assert [limiter.hit(parse("5/year"), "a") for _ in range(5)] == [True] * 5


@pytest.mark.parametrize(
    ("key", "sent"),
    [
        ("2001:db8::8", "2001:db8::/64"),
        ("2001:db8::", "2001:db8::/64"),
        ("2001:db8::/56", "2001:db8::/56"),
        ("192.0.2.1", "192.0.2.1"),
        ("::ffff:192.0.2.1", "::ffff:192.0.2.1"),
        ("user:7:a", "user:7:a"),
    ],
)
def test_an_ipv6_address_counts_as_its_network(node: ScriptedNode, key: str, sent: str) -> None:
    storage = WeirStorage(uri_of(node))
    with closing(storage.storage):
        FixedWindowRateLimiter(storage).hit(parse("5/hour"), key)
    assert node.requests[0][1]["key"] == f"LIMITER/{sent}/5/1/hour"


def test_asks_once_for_the_time_at_which_a_refused_hit_fits(node: ScriptedNode) -> None:
    node.always(decision(False, remaining=0, retryAfterMs=100_000, resetMs=3_000_000))
    storage = WeirStorage(uri_of(node))
    limiter, item = STRATEGIES["moving-window"](storage), parse("5/hour")
    with closing(storage.storage):
        start = time.time()
        assert not limiter.hit(item, "a")
        assert start + 99 < limiter.get_window_stats(item, "a").reset_time < time.time() + 101
    assert [body["cost"] for _, body in node.requests] == [1, 0]


def test_raises_if_the_node_has_no_room(
    node: ScriptedNode, caplog: pytest.LogCaptureFixture
) -> None:
    node.always(decision(False, reason="overloaded"))
    storage = WeirStorage(uri_of(node), on_failure="closed")
    with closing(storage.storage), pytest.raises(UnavailableError, match="keysMax"):
        FixedWindowRateLimiter(storage).hit(parse("1/second"), "a")
    assert "raise keysMax" in caplog.text


@pytest.mark.parametrize(
    "uri",
    ["weir://", "weir://localhost:1?timeout=1", "weir://localhost:x", "weir://localhost:1?rule="],
)
def test_refuses_an_invalid_uri(uri: str) -> None:
    with pytest.raises(ConfigurationError):
        storage_from_string(uri)


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("consistency", ["degraded", "partitioned"])
@pytest.mark.parametrize("has_counts", [True, False])
@pytest.mark.parametrize(("limit", "share"), [(1, 1), (9, 3)])
def test_a_new_user_passes_until_a_share_is_used_up(
    node: ScriptedNode, strategy: str, consistency: str, has_counts: bool, limit: int, share: int
) -> None:
    counts: Counter[str] = Counter()

    def with_a_third(check: dict[str, Any]) -> list[bytes]:
        key, cost = check["key"], check["cost"]
        allowed = 3 * counts[key] + min(limit, 3 * cost) <= limit
        counts[key] += cost if allowed else 0
        fields = {
            "limit": limit,
            "remaining": max(0, limit // 3 - counts[key]),
            "resetMs": 60_000 if counts[key] else 0,
            "used": counts[key] if has_counts and check.get("usage") else None,
        }
        return [decision(allowed, consistency=consistency, **fields)]

    node.respond = with_a_third
    storage = WeirStorage(uri_of(node))
    limiter, item = STRATEGIES[strategy](storage), parse(f"{limit}/year")
    with closing(storage.storage):
        for hits in range(share):
            known = hits if has_counts else 0
            assert limiter.get_window_stats(item, "a").remaining == limit - known
            assert limiter.test(item, "a")
            assert limiter.hit(item, "a")
        assert not limiter.test(item, "a")
        assert not limiter.hit(item, "a")
        assert storage.incr(item.key_for("b"), item.get_expiry()) == 1

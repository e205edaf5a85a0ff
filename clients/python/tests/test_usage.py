import json
from collections.abc import Iterator
from contextlib import closing
from dataclasses import asdict
from datetime import UTC, datetime

import pytest
from scripted_node import MONTH, PATIENCE_MS, ScriptedNode, decision, response

from weir import Client, LimitUsage


@pytest.fixture
def client(node: ScriptedNode) -> Iterator[Client]:
    with closing(Client(node.url, on_failure="open", deadline_ms=PATIENCE_MS)) as client:
        yield client


def test_reads_the_renewal_as_a_time_in_utc(client: Client, node: ScriptedNode) -> None:
    node.always(decision(usage=[MONTH | {"later": "field"}]))
    renews = datetime(2027, 2, 28, 9, 30, tzinfo=UTC)
    assert client.check("api", "ada", usage=True).usage == [
        LimitUsage(
            rule="api", rate="1000/month", limit=1000, used=800, remaining=200, renews=renews
        )
    ]


def test_reads_a_grant_and_the_ended_period(client: Client, node: ScriptedNode) -> None:
    previous = {"used": 7, "start": "2026-12-01T00:00:00.000Z", "end": "2027-01-01T00:00:00.000Z"}
    node.always(decision(usage=[MONTH | {"granted": 50, "previous": previous}]))
    [usage] = client.check("api", "ada", usage=True).usage or []
    start = datetime(2026, 12, 1, tzinfo=UTC)
    end = datetime(2027, 1, 1, tzinfo=UTC)
    ended = usage.previous
    assert ended is not None
    assert (usage.granted, ended.used, ended.start, ended.end) == (50, 7, start, end)
    assert "2026-12-01T" in json.dumps(asdict(usage) | {"renews": usage.renews.isoformat()})


@pytest.mark.parametrize("usage", [7, [7], [{}], [MONTH | {"renews": 7}], [MONTH | {"renews": ""}]])
def test_a_malformed_usage_is_a_failure(client: Client, node: ScriptedNode, usage: object) -> None:
    node.always(decision(usage=usage, keys=[{"key": "ada", "consistency": "x", "usage": usage}]))
    failures = [
        client.check("api", "ada", usage=True).failure,
        client.usage("api", ["ada"]).failure,
    ]
    assert [one and one.code for one in failures] == ["bad_answer", "bad_answer"]


def test_takes_any_iterable_of_keys_but_not_one_text(client: Client, node: ScriptedNode) -> None:
    node.always(response({"keys": [{"key": "ada", "consistency": "exact"}]}))
    assert [one.key for one in client.usage("api", iter(["ada"])).keys or ()] == ["ada"]
    with pytest.raises(TypeError, match="list of keys"):
        client.usage("api", "ada")

"""`test/clients` compares the answers of the fake node with those of a real one."""

from contextlib import closing

from limits import parse
from limits.strategies import FixedWindowRateLimiter, MovingWindowRateLimiter
from scripted_node import PATIENCE_MS

from weir import Client, Step
from weir.limits import WeirStorage
from weir.testing import FakeNode, RecordedCheck


def client_of(node: FakeNode) -> closing[Client]:
    return closing(Client(node.url, on_failure="closed", deadline_ms=PATIENCE_MS))


def test_records_checks_until_a_reset() -> None:
    with FakeNode({"api": 2, "team": 9}) as node, client_of(node) as client:
        client.check("api", "ada", cost=2, descriptors={"plan": "pro"})
        client.reserve_steps([Step("api", "ada"), Step("team", "t")])
        assert node.checks == [
            RecordedCheck("api", "ada", 2, {"plan": "pro"}, True),
            RecordedCheck("api", "ada", 1, {}, False),
            RecordedCheck("team", "t", 1, {}, False),
        ]
        node.reset()
        assert (client.check("api", "ada").remaining, len(node.checks)) == (1, 1)


def test_a_failure_does_not_last_into_the_next_test() -> None:
    with FakeNode({"api": 1}) as node, client_of(node) as client:
        node.is_failing = True
        assert all(client.check("api", "ada").failure for _ in range(10))
        node.reset()
        assert client.check("api", "ada")


def test_a_closed_node_does_not_answer_on_a_kept_connection() -> None:
    node = FakeNode({"api": 5})
    with client_of(node) as client:
        with node:
            assert client.check("api", "ada")
        assert client.check("api", "ada").failure


def test_the_storage_keeps_the_limits_of_the_application() -> None:
    with FakeNode({"limits": 1}) as node:
        storage = WeirStorage(node.url.replace("http", "weir"), deadline_ms=PATIENCE_MS)
        with closing(storage.storage):
            for limiter in (FixedWindowRateLimiter(storage), MovingWindowRateLimiter(storage)):
                assert [limiter.hit(parse("2/hour"), "a") for _ in range(3)] == [True, True, False]

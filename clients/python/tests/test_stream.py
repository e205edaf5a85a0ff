from collections.abc import Iterator
from contextlib import closing

import pytest
from scripted_node import PATIENCE_MS, ScriptedNode, response

import weir

OFFER = response({"allowed": True, "reason": "request"}, headers="Weir-Stream: weir-checks/1\r\n")
SWITCH = b"HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: weir-checks/1\r\n\r\n"
LINE = b'[[1,{"allowed":true,"reason":"line","headers":{"ratelimit-policy":"p"}},0]]\n'
CLOSING = b'"closing"\n'


@pytest.fixture
def client(node: ScriptedNode) -> Iterator[weir.Client]:
    with closing(weir.Client(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        yield client


def warm_up(
    client: weir.Client, node: ScriptedNode, lines: list[bytes], upgrade: bytes = SWITCH
) -> None:
    """The next check asks for a stream."""

    def respond(_: object) -> list[bytes]:
        path = node.requests[-1][0]
        return [lines.pop(0) if path == "line" else upgrade if path == "/v1/stream" else OFFER]

    node.respond = respond
    for _ in range(32):
        assert client.check("api", "a").reason == "request"


def test_frequent_checks_use_a_stream_and_other_calls_do_not(
    client: weir.Client, node: ScriptedNode
) -> None:
    warm_up(client, node, [LINE, b'[[1,0,7,8,9,"r"]]\n'])
    client.check("api", "a").body.clear()
    assert client.reserve("api", "a").reason == "request"
    one = client.check("api", "a")
    assert (one.reason, one.remaining, one.retry_after_ms, one.reset_ms) == ("line", 7, 8, 9)
    assert one.headers == {"ratelimit-policy": "p", "ratelimit": "r"}


@pytest.mark.parametrize("line", [CLOSING + LINE, LINE + CLOSING])
def test_a_closing_stream_answers_its_check_and_gets_no_more(
    client: weir.Client, node: ScriptedNode, line: bytes
) -> None:
    warm_up(client, node, [line, LINE])
    assert [client.check("api", "a").reason for _ in range(2)] == ["line", "request"]


@pytest.mark.parametrize(
    "refusal", [response({}, 400), response({}, 400, "Connection: close\r\n"), b""]
)
def test_a_refused_stream_fails_no_check_and_is_not_asked_for_again(
    client: weir.Client, node: ScriptedNode, refusal: bytes
) -> None:
    warm_up(client, node, [], refusal)
    assert all(client.check("api", "a") for _ in range(40))
    assert node.requests.count(("/v1/stream", {})) == 1


@pytest.mark.parametrize(
    ("line", "code"),
    [
        (b'[[1,{"status":503,"code":"overloaded","detail":""},{}]]\n', "unavailable"),
        (b'[[1,5,0,0,0,"r"]]\n', "bad_answer"),
        (b"hello\n", "bad_answer"),
        (LINE + LINE, "bad_answer"),
    ],
)
def test_a_line_without_an_answer_is_a_failure(
    client: weir.Client, node: ScriptedNode, line: bytes, code: str
) -> None:
    warm_up(client, node, [line])
    failure = client.check("api", "a").failure
    assert failure is not None
    assert failure.code == code

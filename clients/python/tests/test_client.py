import asyncio
import os
import socket
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, date, datetime
from enum import Enum
from typing import Any

import pytest
from scripted_node import PATIENCE_MS, ScriptedNode, decision

from weir import Answer, AsyncClient, Client, Step

ALLOWED = b'{"allowed":true,"reason":"under_limit"}'


def client_of(url: str | list[str], deadline_ms: int = PATIENCE_MS) -> closing[Client]:
    return closing(Client(url, on_failure="closed", deadline_ms=deadline_ms))


def code_of(answer: Answer) -> str | None:
    return answer.failure.code if answer.failure else None


@pytest.mark.parametrize("is_async", [False, True])
def test_each_process_gets_its_own_answers_after_a_fork(node: ScriptedNode, is_async: bool) -> None:
    kind = AsyncClient if is_async else Client
    client = kind(node.url, on_failure="closed", deadline_ms=2000)

    def foreign_answers(name: str, count: int) -> int:
        wrong = 0
        for key in (f"{name}-{number}" for number in range(count)):
            call = client.check("api", key)
            answer = call if isinstance(call, Answer) else asyncio.run(call)
            wrong += answer.body.get("key") != key
        return wrong

    with closing(client):
        assert foreign_answers("parent", 1) == 0
        children = []
        for child in range(4):
            if (pid := os.fork()) == 0:
                wrong = 255
                try:
                    wrong = foreign_answers(str(child), 100)
                finally:
                    os._exit(wrong)
            children.append(pid)
        assert [os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) for pid in children] == [0] * 4
        assert foreign_answers("parent", 1) == 0
    assert node.connections == 5  # The parent keeps its connection.


def test_threads_share_a_client(node: ScriptedNode) -> None:
    keys = [str(number) for number in range(400)]
    with client_of(node.url) as client, ThreadPoolExecutor(8) as threads:
        assert list(threads.map(lambda key: client.check("api", key).body["key"], keys)) == keys
    assert node.connections <= 8


def test_tasks_share_a_client(node: ScriptedNode) -> None:
    keys = [str(number) for number in range(50)]

    async def check_all(client: AsyncClient) -> list[Answer]:
        return await asyncio.gather(*(client.check("api", key) for key in keys))

    with closing(AsyncClient(node.url, on_failure="closed", deadline_ms=PATIENCE_MS)) as client:
        assert [answer.body["key"] for answer in asyncio.run(check_all(client))] == keys


def test_a_cancelled_call_closes_its_connection(node: ScriptedNode) -> None:
    node.always()

    async def cancel(client: AsyncClient) -> None:
        call = asyncio.create_task(client.wait("api", "a", max_wait_ms=60_000))
        while not node.requests:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        call.cancel()
        with pytest.raises(asyncio.CancelledError):
            await call
        assert await asyncio.to_thread(node.disconnected.wait, PATIENCE_MS / 1000)

    asyncio.run(cancel(AsyncClient(node.url, on_failure="open")))


def test_a_blocked_event_loop_is_no_failure_of_the_node(node: ScriptedNode) -> None:
    async def check_and_block(client: AsyncClient) -> Answer:
        asyncio.get_running_loop().call_soon(time.sleep, 0.6)
        return await client.check("api", "a")

    # A name, so that the connection is certainly not open when the loop blocks.
    url = node.url.replace("127.0.0.1", "localhost")
    with closing(AsyncClient(url, on_failure="closed")) as client:
        assert code_of(asyncio.run(check_and_block(client))) is None


def test_accepts_the_text_of_a_token_file(node: ScriptedNode) -> None:
    with closing(Client(node.url, on_failure="closed", token="secret\n")) as client:
        assert client.check("api", "a")


def test_the_deadline_ends_a_response_that_trickles(node: ScriptedNode) -> None:
    def trickle(_: object) -> Iterator[bytes]:
        for byte in decision():
            time.sleep(0.02)
            yield bytes([byte])

    node.respond = trickle
    with client_of(node.url, 100) as client:
        assert code_of(client.check("api", "a")) == "deadline"


def test_resolves_a_name_within_the_deadline(
    node: ScriptedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    resolve, may_answer = socket.getaddrinfo, threading.Event()

    def slowly(host: str, port: int, **options: Any) -> Any:
        may_answer.wait()
        return resolve("127.0.0.1", port, **options)

    monkeypatch.setattr(socket, "getaddrinfo", slowly)
    url = node.url.replace("127.0.0.1", "localhost")
    with client_of(url, 50) as client:
        assert code_of(client.check("api", "a")) == "deadline"
    may_answer.set()
    with client_of(url) as client:
        assert client.check("api", "a")


def test_a_late_answer_counts_while_the_next_node_is_silent(
    node: ScriptedNode, other_node: ScriptedNode
) -> None:
    is_second_asked = threading.Event()

    def stay_silent(_: object) -> list[bytes]:
        is_second_asked.set()
        return []

    node.respond = lambda _: [decision()] if is_second_asked.wait(PATIENCE_MS / 1000) else []
    other_node.respond = stay_silent
    with client_of([node.url, other_node.url], 2000) as client:
        assert client.check("api", "a")


def test_a_silent_reservation_stays_at_its_node(
    node: ScriptedNode, other_node: ScriptedNode
) -> None:
    node.always()
    with client_of([node.url, other_node.url], 600) as client:
        failure = client.reserve("api", "a").failure
    assert failure is not None
    assert (failure.code, failure.may_be_counted, other_node.requests) == ("deadline", True, [])


def test_waits_by_itself_if_the_node_answers_at_once(node: ScriptedNode) -> None:
    answers = [decision(False, retryAfterMs=30), decision(delayMs=30)]
    node.respond = lambda _: [answers.pop(0)]
    start = time.monotonic()
    with client_of(node.url) as client:
        answer = client.wait("api", "a", max_wait_ms=PATIENCE_MS)
    assert (answer.allowed, answer.delay_ms) == (True, 0)
    assert time.monotonic() - start >= 0.06
    assert node.requests[1][1]["maxWaitMs"] <= PATIENCE_MS - 30


@pytest.mark.parametrize(
    ("parts", "code"),
    [
        ([b"HTTP/1.1 103 Early Hints\r\n\r\n", decision()], None),
        ([b"HTTP/1.0 200 OK\r\n\r\n", ALLOWED, b""], None),
        (
            [
                b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n",
                b"%x\r\n%s\r\n0\r\n\r\n" % (len(ALLOWED), ALLOWED),
            ],
            None,
        ),
        ([decision()[:-1], b""], "unreachable"),
        ([decision() + decision()], "bad_answer"),
        ([b"-ERR unknown command\r\n"], "bad_answer"),
        ([b"HTTP/1.0 200 OK\r\n\r\n", b" " * 2**23], "bad_answer"),
    ],
)
def test_reads_what_proxies_send(node: ScriptedNode, parts: list[bytes], code: str | None) -> None:
    node.always(*parts)
    with client_of(node.url) as client:
        answer = client.check("api", "a")
    assert (code_of(answer), bool(answer)) == (code, code is None)


def test_names_a_descriptor_that_is_no_text(node: ScriptedNode) -> None:
    descriptors: Any = {"since": {1}}
    with client_of(node.url) as client, pytest.raises(TypeError, match="'since' is a set"):
        client.check("api", "a", descriptors=descriptors)


def test_a_member_of_an_enum_selects_its_plan(node: ScriptedNode) -> None:
    plans = Enum("plans", {"PAID": "pro", "TEAM": 2})
    with client_of(node.url) as client:
        for plan in plans:
            client.check("api", "a", descriptors={"plan": plan})
    assert [body["descriptors"]["plan"] for _, body in node.requests] == ["pro", "TEAM"]


def test_a_whole_record_is_no_descriptor(node: ScriptedNode) -> None:
    class Plan:
        def __str__(self) -> str:
            return "Plan object (2)"

    with client_of(node.url) as client, pytest.raises(TypeError, match="'plan' is a Plan"):
        client.check("api", "a", descriptors={"plan": Plan()})


def test_leaves_out_a_descriptor_without_a_value(node: ScriptedNode) -> None:
    descriptors: Any = {"plan": "pro", "since": None}
    with client_of(node.url) as client:
        client.check("api", "a", descriptors=descriptors)
        client.refund("api", "a", descriptors=descriptors)
        client.usage("api", ["a"], descriptors=descriptors)
        client.check_steps([Step("api", "a", descriptors=descriptors)])
    sent = [body.get("all", [body])[0]["descriptors"] for _, body in node.requests]
    assert sent == [{"plan": "pro"}] * 4


def test_replaces_lone_surrogates_in_a_key(node: ScriptedNode) -> None:
    with client_of(node.url) as client:
        assert client.check("api", "a\ud800").body["key"] == "a\ufffd"


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"url": "http://user:secret@localhost:1"}, "^'localhost:1' is not http://"),
        ({"url": "http://localhost:1/v1"}, "is not http://"),
        ({"on_failure": "maybe"}, "on_failure must be"),
        ({"deadline_ms": 0}, "deadline_ms must be"),
        ({"token": "two words"}, "token must be"),
    ],
)
def test_refuses_invalid_options(options: dict[str, Any], message: str) -> None:
    valid: dict[str, Any] = {"url": "http://localhost:1", "on_failure": "open"}
    with pytest.raises(ValueError, match=message):
        Client(**(valid | options))


def test_sends_numbers_and_dates_as_text(node: ScriptedNode) -> None:
    with client_of(node.url) as client:
        for since in (1769851800, date(2026, 1, 31), datetime(2026, 1, 31, tzinfo=UTC)):
            client.check("api", "a", descriptors={"since": since})
    sent = [body["descriptors"]["since"] for _, body in node.requests]
    assert sent == ["1769851800", "2026-01-31", "2026-01-31T00:00:00+00:00"]

"""Trouble in the own process. The scenarios for all clients are in `test/clients`."""

import _thread
import asyncio
import errno
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

import pytest
from scripted_node import PATIENCE_MS, ScriptedNode, decision, response

from weir import Answer, AsyncClient, Client

CONNECTIONS = 4
HELD = 8


@pytest.fixture
def few_files(monkeypatch: pytest.MonkeyPatch) -> None:
    """The client then allows itself `CONNECTIONS` and `HELD`."""
    monkeypatch.setattr(os, "sysconf", lambda _: 32)


def client_of(url: str, deadline_ms: int = PATIENCE_MS) -> closing[Client]:
    return closing(Client(url, on_failure="closed", deadline_ms=deadline_ms))


def async_client_of(url: str, deadline_ms: int = PATIENCE_MS) -> closing[AsyncClient]:
    return closing(AsyncClient(url, on_failure="closed", deadline_ms=deadline_ms))


def name_of(node: ScriptedNode) -> str:
    return node.url.replace("127.0.0.1", "localhost")


async def check_many(client: AsyncClient, count: int) -> list[Answer]:
    return await asyncio.gather(*(client.check("api", str(key)) for key in range(count)))


async def until_requests(node: ScriptedNode, count: int) -> None:
    end = time.monotonic() + PATIENCE_MS / 1000
    while len(node.requests) < count:
        assert time.monotonic() < end
        await asyncio.sleep(0.001)


@pytest.mark.usefixtures("few_files")
def test_event_loops_share_a_bounded_pool(node: ScriptedNode) -> None:
    with async_client_of(node.url) as client, ThreadPoolExecutor(3) as threads:
        for answers in threads.map(lambda _: asyncio.run(check_many(client, 100)), range(3)):
            assert [answer.body["key"] for answer in answers] == [str(key) for key in range(100)]
    assert node.connections <= CONNECTIONS


@pytest.mark.usefixtures("few_files")
def test_the_wait_for_a_connection_is_not_part_of_the_deadline(node: ScriptedNode) -> None:
    def slowly(_: object) -> Iterator[bytes]:
        time.sleep(0.1)
        yield decision()

    node.respond = slowly
    with async_client_of(node.url, 1000) as client:
        assert all(asyncio.run(check_many(client, 12 * CONNECTIONS)))
    assert node.connections == CONNECTIONS


@pytest.mark.usefixtures("few_files")
def test_calls_do_not_queue_for_a_silent_node(node: ScriptedNode) -> None:
    node.always()
    with async_client_of(node.url, 100) as client:
        answers = asyncio.run(check_many(client, 100))
    codes = [answer.failure and answer.failure.code for answer in answers]
    assert codes.count("circuit_open") >= 100 - 3 * CONNECTIONS


@pytest.mark.usefixtures("few_files")
def test_a_fork_does_not_wait_for_the_calls_of_its_parent(node: ScriptedNode) -> None:
    node.respond = lambda body: [decision()] if body["key"] == "child" else []

    async def fork_while_busy(client: AsyncClient) -> int:
        calls = asyncio.create_task(check_many(client, 2 * CONNECTIONS))
        await until_requests(node, CONNECTIONS)
        if (pid := os.fork()) == 0:
            try:
                asyncio.run(asyncio.wait_for(client.check("api", "child"), 10))
                os._exit(0)
            finally:
                os._exit(1)
        _, status = await asyncio.to_thread(os.waitpid, pid, 0)
        calls.cancel()
        return status

    with async_client_of(node.url) as client:
        assert asyncio.run(fork_while_busy(client)) == 0


@pytest.mark.usefixtures("few_files")
def test_a_key_with_many_waiters_does_not_hold_up_another(node: ScriptedNode) -> None:
    other = [decision(False, retryAfterMs=10), decision()]

    def respond(body: dict[str, Any]) -> list[bytes]:
        if body["key"] == "other":
            return [other.pop(0)]
        return [] if body["maxWaitMs"] else [decision(False, retryAfterMs=1000)]

    async def wait_beside_many(client: AsyncClient) -> None:
        many = asyncio.gather(*(client.wait("api", "full", max_wait_ms=60_000) for _ in range(99)))
        await until_requests(node, HELD + 1)
        assert await client.wait("api", "other", max_wait_ms=PATIENCE_MS)
        assert node.connections <= HELD + 2
        many.cancel()
        await asyncio.gather(many, return_exceptions=True)

    node.respond = respond
    with async_client_of(node.url) as client:
        asyncio.run(wait_beside_many(client))


def test_a_waiting_call_outlasts_the_pause_of_an_overloaded_node(node: ScriptedNode) -> None:
    busy = response({"code": "overloaded", "detail": "Retry."}, 503, "Retry-After: 1\r\n")
    parts = [busy, decision(), busy]
    node.respond = lambda _: [parts.pop(0)]
    with client_of(node.url) as client:
        assert client.wait("api", "a", max_wait_ms=PATIENCE_MS)
        assert client.wait("api", "a", max_wait_ms=500).failure


def test_waiting_calls_outlast_a_lack_of_files(
    node: ScriptedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    create, end = socket.socket, time.monotonic() + 0.7

    def scarce(*words: Any, **options: Any) -> socket.socket:
        if time.monotonic() < end:
            raise OSError(errno.EMFILE, "Too many open files")
        return create(*words, **options)

    monkeypatch.setattr(socket, "socket", scarce)
    with client_of(name_of(node)) as client:
        assert client.wait("api", "a", max_wait_ms=PATIENCE_MS)


@pytest.mark.parametrize("code", [errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM])
def test_a_shortage_in_the_resolver_opens_no_breaker(
    node: ScriptedNode, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    def fail(*_: object, **__: object) -> None:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(socket, "getaddrinfo", fail)
    with client_of(name_of(node), 20) as client:
        failures = [client.check("api", "a").failure for _ in range(7)]
    assert {one and (one.code, "This process lacks" in one.detail) for one in failures} == {
        ("unreachable", True)
    }


def test_resolves_a_name_without_a_thread(
    node: ScriptedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(_thread, "start_new_thread", refuse)
    with client_of(name_of(node)) as client:
        assert client.check("api", "a")


def test_uses_the_known_address_while_the_resolver_hangs(
    node: ScriptedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_answer = threading.Event()
    with client_of(name_of(node), 3000) as client:
        assert client.check("api", "a")
        client.close()
        time.sleep(1)  # For so long, the address needs no look-up.
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: may_answer.wait() and [])
        answer = client.check("api", "a")
    may_answer.set()
    assert answer


def test_repeats_a_check_whose_kept_connection_breaks(node: ScriptedNode) -> None:
    parts = [decision(), b"", decision()]
    node.respond = lambda _: [parts.pop(0)]
    with client_of(node.url) as client:
        assert [client.check("api", "a").failure for _ in range(2)] == [None, None]


def test_begins_few_handshakes_at_once() -> None:
    silent = socket.create_server(("127.0.0.1", 0), backlog=128)
    with silent, async_client_of(f"https://127.0.0.1:{silent.getsockname()[1]}", 100) as client:
        answers = asyncio.run(check_many(client, 100))
    codes = [answer.failure and answer.failure.code for answer in answers]
    assert codes.count("deadline") <= 16


def test_the_log_needs_no_setup(node: ScriptedNode) -> None:
    node.always(response("", 502))
    program = f"""from weir import Client
Client({node.url!r}, on_failure="open", deadline_ms={PATIENCE_MS}).check("api", "a")"""
    log = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True).stderr
    assert log.startswith("Weir fails open, so nothing is limited (server_error): http://")


def test_a_further_pair_of_lines_counts_the_checks_in_between(
    node: ScriptedNode, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    now = 0
    monkeypatch.setattr("weir._outage_log.monotonic", lambda: now)
    with client_of(node.url) as client:
        for now in range(12):
            node.always(decision() if now % 2 else response("", 502))
            client.check("api", "a")
            client.refund("api", "a")
    assert caplog.messages[1::2] == [
        "Weir decides again, after 1 check in 0.0 s without a node.",
        "Weir decides again, after 5 checks in 8.0 s without a node.",
    ]


def test_checks_for_a_silent_node_share_three_new_connections(node: ScriptedNode) -> None:
    runs = threading.Event()

    def respond(body: dict[str, Any]) -> Iterator[bytes]:
        runs.wait()
        yield decision(key=body.get("key"))

    async def stall(client: AsyncClient) -> list[Answer]:
        start = time.monotonic()
        await client.check("api", "first")
        answer_seconds = time.monotonic() - start
        node.respond = respond
        kept = asyncio.create_task(client.check("api", "kept"))
        await until_requests(node, 2)
        await asyncio.sleep(3 * answer_seconds)
        checks = asyncio.create_task(check_many(client, 100))
        await until_requests(node, 6)
        await asyncio.sleep(0.1)  # Further connections would arrive by then.
        assert [path for path, _ in node.requests[2:]] == [*["/v1/check"] * 3, "/livez"]
        runs.set()
        await kept
        return await checks

    with async_client_of(node.url) as client:
        answers = asyncio.run(stall(client))
    assert [answer.body["key"] for answer in answers] == [str(key) for key in range(100)]


def test_checks_do_not_wait_for_the_answers_of_a_distant_owner(node: ScriptedNode) -> None:
    has_answered = threading.Event()

    def respond(body: dict[str, Any]) -> Iterator[bytes]:
        if "key" in body:
            has_answered.wait()
        yield decision(key=body.get("key"))

    async def ask_owner(client: AsyncClient) -> list[Answer]:
        start = time.monotonic()
        await client.check("api", "near")
        answer_seconds = time.monotonic() - start
        node.respond = respond
        first = asyncio.create_task(client.check("api", "far"))
        await until_requests(node, 2)
        await asyncio.sleep(3 * answer_seconds)
        checks = asyncio.create_task(check_many(client, 30))
        await until_requests(node, 33)  # With the ping.
        has_answered.set()
        await first
        return await checks

    with async_client_of(node.url) as client:
        answers = asyncio.run(ask_owner(client))
    assert [answer.body["key"] for answer in answers] == [str(key) for key in range(30)]


def test_a_node_that_has_become_slow_gets_more_connections(node: ScriptedNode) -> None:
    def slowly(_: object) -> Iterator[bytes]:
        time.sleep(0.1)
        yield decision()

    async def check_until_enough(client: AsyncClient) -> None:
        end = time.monotonic() + PATIENCE_MS / 1000
        while node.connections < 50:
            assert time.monotonic() < end
            assert await client.check("api", "a")

    async def slow_down(client: AsyncClient) -> None:
        await client.check("api", "first")
        node.respond = slowly
        await asyncio.gather(*(check_until_enough(client) for _ in range(100)))

    with async_client_of(node.url) as client:
        asyncio.run(slow_down(client))


def test_the_first_checks_of_a_stall_do_not_open_the_breaker(node: ScriptedNode) -> None:
    def once_slowly(_: object) -> Iterator[bytes]:
        time.sleep(0.05)  # So that the following checks all get a connection.
        yield response({"allowed": True, "reason": "under_limit"}, 200, "Connection: close\r\n")

    async def stall(client: AsyncClient) -> Answer:
        node.respond = once_slowly
        assert await client.check("api", "first")
        node.always()
        assert not any(await check_many(client, 10))
        node.always(decision())
        return await client.check("api", "later")

    with async_client_of(node.url, 1000) as client:
        assert asyncio.run(stall(client)).failure is None

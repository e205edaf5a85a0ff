"""Plays the scenarios with the client or the platform that its argument names. See `player.ts`."""

import sys

PLATFORM = sys.argv[1]
"""`Client`, `AsyncClient`, `uvloop`, `gevent` or `eventlet`."""
if PLATFORM == "gevent":
    from gevent import Timeout, monkey

    monkey.patch_all()
if PLATFORM == "eventlet":
    from eventlet import Timeout, monkey_patch

    monkey_patch()

import asyncio
import contextlib
import dataclasses
import json
import os
import select
import signal
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import weir

NAMES = {
    "includeBlocked": "include_blocked",
    "onFailure": "on_failure",
    "deadlineMs": "deadline_ms",
    "maxWaitMs": "max_wait_ms",
}
loop = None
if PLATFORM in ("AsyncClient", "uvloop"):
    loop = (__import__("uvloop") if PLATFORM == "uvloop" else asyncio).new_event_loop()
client = None
files = []


def time_of(time):
    return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def period_of(period):
    return {"used": period.used, "start": time_of(period.start), "end": time_of(period.end)}


def usage_of(limits):
    return limits and [
        dataclasses.asdict(one)
        | {
            "renews": time_of(one.renews),
            "granted": one.granted or None,
            "previous": one.previous and period_of(one.previous),
            "assumed": one.assumed or None,
        }
        for one in limits
    ]


def result_of(answer):
    result = {"failure": answer.failure and answer.failure.code}
    if isinstance(answer, weir.UsageAnswer):
        keys = answer.keys and [
            dataclasses.asdict(one) | {"usage": usage_of(one.usage)} for one in answer.keys
        ]
        return result | {"keys": keys}
    return result | {
        "allowed": answer.allowed,
        "reason": answer.reason,
        "remaining": answer.remaining,
        "retryAfterMs": answer.retry_after_ms,
        "headers": answer.headers,
        "reservation": answer.reservation,
        "used": answer.used,
        "usage": usage_of(answer.usage),
        "steps": answer.steps and [result_of(step) for step in answer.steps],
    }


def error_of(error):
    is_timeout = isinstance(error, TimeoutError)
    return {"error": "timeout" if is_timeout else getattr(error, "code", str(error))}


def arguments_of(command):
    return {NAMES.get(name, name): one for name, one in command.items()}


def start(op, timeoutMs=None, **fields):
    if op == "usage":
        keys = fields["keys"]
        fields["keys"] = [one if isinstance(one, str) else weir.UsageKey(**one) for one in keys]
    if "all" in fields:
        fields["steps"] = [weir.Step(**step) for step in fields.pop("all")]
    method = getattr(client, f"{op}_steps" if fields.keys() & {"steps", "costs"} else op)
    if timeoutMs is None:
        return method(**fields)
    if loop:
        return asyncio.wait_for(method(**fields), timeoutMs / 1000)
    with Timeout(timeoutMs / 1000, TimeoutError()):
        return method(**fields)


def call_blocking(call):
    try:
        return result_of(start(**call))
    except Exception as error:
        return error_of(error)


async def call_in_loop(call):
    try:
        return result_of(await start(**call))
    except Exception as error:
        return error_of(error)


def freeze():
    os.kill(os.getpid(), signal.SIGSTOP)


async def in_tasks(count, call, freezes):
    results = asyncio.gather(*(call_in_loop(call) for _ in range(count)))
    if freezes:
        loop.call_soon(freeze)
    return await results


def in_threads(count, call, freezes):
    results = []
    go = threading.Event()

    def work():
        go.wait()
        results.append(call_blocking(call))

    threads = [threading.Thread(target=work) for _ in range(count)]
    for thread in threads:
        thread.start()
    go.set()
    if freezes:
        select.select([], [], [], 0.0001)  # Lets the calls begin.
        freeze()
    for thread in threads:
        thread.join()
    return results


def checks_of_load(count: int, rate: int, rule: str, key: str):
    """Yields each check with the seconds until it is due."""
    first = time.monotonic()
    for cost in range(1, count + 1):
        call = {"op": "check", "rule": rule, "key": f"{key}-{cost}", "cost": cost}
        yield call, first + cost / rate - time.monotonic()


async def load_in_tasks(checks) -> list[dict]:
    async def timed(call: dict) -> dict:
        start = {"startMs": time.time() * 1000}
        return start | await call_in_loop(call) | {"endMs": time.time() * 1000}

    tasks = []
    for call, seconds in checks:
        if seconds > 0:
            await asyncio.sleep(seconds)
        tasks.append(loop.create_task(timed(call)))
    return await asyncio.gather(*tasks)


def load_in_threads(checks) -> list[dict]:
    def timed(call: dict) -> dict:
        start = {"startMs": time.time() * 1000}
        return start | call_blocking(call) | {"endMs": time.time() * 1000}

    futures = []
    with ThreadPoolExecutor(1000) as threads:
        for call, seconds in checks:
            time.sleep(max(0, seconds))
            futures.append(threads.submit(timed, call))
    return [future.result() for future in futures]


async def play(op, **fields):
    global client
    if op == "address":
        return {"key": weir.address_key(fields["address"])}
    if op == "failures":
        return {"count": client.failure_count}
    if op == "create":
        os.environ["WEIR_URL"] = fields.pop("variable", "")
        if "caFile" in fields:
            fields["tls"] = ssl.create_default_context(cafile=fields.pop("caFile"))
        if client is not None:
            client.close()
        client = (weir.AsyncClient if loop else weir.Client)(fields.pop("urls", None), **fields)
        return {}
    if op == "exhaust":
        with contextlib.suppress(OSError):
            while True:
                files.append(os.dup(0))
        return {}
    if op == "release":
        while files:
            os.close(files.pop())
        return {}
    if op == "load":
        checks = checks_of_load(**fields)
        return {"results": await load_in_tasks(checks) if loop else load_in_threads(checks)}
    if op == "many":
        words = fields["count"], arguments_of(fields["call"]), fields.get("freezes")
        results = await in_tasks(*words) if loop else in_threads(*words)
        return {"results": results}
    call = {"op": op, **fields}
    result = await call_in_loop(call) if loop else call_blocking(call)
    if op == "settle":
        return {name: result.get(name) for name in ("failure", "remaining", "error")}
    return result


async def main():
    # Greenlets run while `select` waits, but not while `readline` does.
    while select.select([sys.stdin], [], []) and (line := sys.stdin.buffer.readline()):
        try:
            result = await play(**arguments_of(json.loads(line)))
        except Exception as error:
            result = error_of(error)
        print(json.dumps(result), flush=True)


if loop:
    loop.run_until_complete(main())  # Only once, because uvloop needs files to start.
else:
    with contextlib.suppress(StopIteration):
        main().send(None)  # With `Client`, it is never suspended.

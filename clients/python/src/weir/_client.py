"""The two clients. They differ only in how they wait for sockets."""

import asyncio
import select
from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any, ParamSpec, TypeVar

from ._calls import Calls
from ._failover import Call
from ._http import Interest

P = ParamSpec("P")
T = TypeVar("T")


def _blocking(start: Callable[P, Call[T]]) -> Callable[P, T]:
    @wraps(start)
    def run(*args: P.args, **kwargs: P.kwargs) -> T:
        call = start(*args, **kwargs)
        try:
            while True:
                interests, seconds = next(call)
                poll = select.poll()
                for descriptor, writes in interests:
                    poll.register(descriptor, select.POLLOUT if writes else select.POLLIN)
                poll.poll(seconds * 1000)
        except StopIteration as stop:
            result: T = stop.value
            return result
        finally:
            call.close()

    return run


def _awaiting(start: Callable[P, Call[T]]) -> Callable[P, Coroutine[Any, Any, T]]:
    @wraps(start)
    async def run(*args: P.args, **kwargs: P.kwargs) -> T:
        call = start(*args, **kwargs)
        try:
            while True:
                await _until_ready(*next(call))
        except StopIteration as stop:
            result: T = stop.value
            return result
        finally:
            # After a cancellation this closes the connection, which frees a place in a queue.
            call.close()

    return run


async def _until_ready(interests: list[Interest], seconds: float) -> None:
    loop = asyncio.get_running_loop()
    ready: asyncio.Future[None] = loop.create_future()

    def wake() -> None:
        if not ready.done():
            ready.set_result(None)

    timer = loop.call_later(seconds, wake)
    try:
        for descriptor, writes in interests:
            (loop.add_writer if writes else loop.add_reader)(descriptor, wake)
        await ready
    finally:
        timer.cancel()
        for descriptor, writes in interests:
            (loop.remove_writer if writes else loop.remove_reader)(descriptor)


class Client(Calls):
    """Create it once. Threads can share it, and it keeps working after a fork."""

    check = _blocking(Calls._check)
    wait = _blocking(Calls._wait)
    reserve = _blocking(Calls._reserve)
    settle = _blocking(Calls._settle)
    refund = _blocking(Calls._refund)
    penalty = _blocking(Calls._penalty)
    usage = _blocking(Calls._usage)


class AsyncClient(Calls):
    """`Client` for asyncio. It belongs to no event loop, so a module can create it."""

    check = _awaiting(Calls._check)
    wait = _awaiting(Calls._wait)
    reserve = _awaiting(Calls._reserve)
    settle = _awaiting(Calls._settle)
    refund = _awaiting(Calls._refund)
    penalty = _awaiting(Calls._penalty)
    usage = _awaiting(Calls._usage)

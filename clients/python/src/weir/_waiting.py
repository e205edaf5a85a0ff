"""How calls wait.

A call never blocks. It is a generator that yields what it waits for, and can be resumed at any
time. So threads, greenlets and event loops run the same code, and share connections.
"""

import asyncio
import importlib
import select
import threading
from collections.abc import Generator
from time import monotonic

from ._places import Ticket

type Interest = tuple[int, bool]
"""A file descriptor, and whether it has to become writable instead of readable."""
type Steps[T] = Generator[Interest | Ticket | None, None, T]
"""A part of a call. After None it is resumed in a moment."""
type Call[T] = Generator[tuple[list[Interest] | Ticket, float], None, T]
"""It is resumed when a socket is ready, the ticket has its place, or the seconds have passed."""


def sleep(seconds: float) -> Call[None]:
    until = monotonic() + seconds
    while (left := until - monotonic()) > 0:
        yield [], left


def run_blocking[T](call: Call[T]) -> T:
    try:
        while True:
            try:
                awaited, seconds = next(call)
            except StopIteration as stop:
                result: T = stop.value
                return result
            _block(awaited, seconds)
    finally:
        call.close()


async def run_in_loop[T](call: Call[T]) -> T:
    # After a cancellation this closes the connection, which frees a place in the queue of a node.
    try:
        while True:
            try:
                awaited, seconds = next(call)
            except StopIteration as stop:
                result: T = stop.value
                return result
            await _until_ready(awaited, seconds)
    finally:
        call.close()


def _block(awaited: list[Interest] | Ticket, seconds: float) -> None:
    """Looks up each function when it is needed, because eventlet and gevent may patch it later."""
    if isinstance(awaited, Ticket):
        event = _new_event()
        awaited.wake = event.set
        if not awaited.has_place:
            event.wait(seconds)
    elif hasattr(select, "poll"):
        poll = select.poll()
        for descriptor, writes in awaited:
            poll.register(descriptor, select.POLLOUT if writes else select.POLLIN)
        poll.poll(seconds * 1000)
    else:
        # eventlet removes `poll`. Only its `select` takes descriptors above 1,024.
        readers = [descriptor for descriptor, writes in awaited if not writes]
        writers = [descriptor for descriptor, writes in awaited if writes]
        select.select(readers, writers, [], seconds)


def _new_event() -> threading.Event:
    """A program can patch `select` without `threading`, whose event would stop all greenlets."""
    library = select.select.__module__.partition(".")[0]
    name = {"gevent": "gevent.event", "eventlet": "eventlet.green.threading"}.get(library)
    event: threading.Event = (importlib.import_module(name) if name else threading).Event()
    return event


async def _until_ready(awaited: list[Interest] | Ticket, seconds: float) -> None:
    loop = asyncio.get_running_loop()
    ready: asyncio.Future[None] = loop.create_future()

    def wake() -> None:
        if not ready.done():
            ready.set_result(None)

    if isinstance(awaited, Ticket):
        awaited.wake = lambda: loop.call_soon_threadsafe(wake)
        if awaited.has_place:
            return
        awaited = []
    timer = loop.call_later(seconds, wake)
    try:
        for descriptor, writes in awaited:
            (loop.add_writer if writes else loop.add_reader)(descriptor, wake)
        await ready
    finally:
        timer.cancel()
        for descriptor, writes in awaited:
            (loop.remove_writer if writes else loop.remove_reader)(descriptor)

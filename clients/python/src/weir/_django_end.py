"""Ends what a request holds when its work ends. Django has no single hook for that."""

import asyncio
import os
import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress
from typing import Any

from asgiref.sync import SyncToAsync, sync_to_async
from django.db import connections

from ._process import start_thread
from ._tokens import in_own_task

_thread = threading.local()


class Ending:
    """Calls `end` once, with the response. Without one, the view has failed or was cancelled.

    The second argument says whether a stream has stopped before its end. It follows a stream only
    for a permit, or if `end` calls the application.
    """

    def __init__(
        self, request: Any, end: Callable[[Any, bool], None], *, has_permit: bool, calls_app: bool
    ) -> None:
        self._request = request = getattr(request, "_request", request)
        self._pending = [end]
        self._has_permit, self._calls_app = has_permit, calls_app
        self._is_asgi = hasattr(request, "scope")
        self._response: Any = None
        self._is_stopped = False
        self._task: asyncio.Task[Any] | None = None
        self._unended: set[Ending] = set()

    def after_view(self, response: Any) -> None:
        self._response = response
        if (self._has_permit or self._calls_app) and getattr(response, "streaming", False):
            response._resource_closers.append(self._end)
            self._is_stopped = self._calls_app
            # Under ASGI, Django does not close a stream that raises an error.
            if self._is_asgi or self._calls_app:
                follow = self._follow_async if response.is_async else self._follow
                response.streaming_content = follow(response.streaming_content)
        elif response is None or self._request.resolver_match is None:
            return self._end()  # A test that calls its view directly renders and closes nothing.
        elif not getattr(response, "is_rendered", True):
            # Rendering is work, too. It runs outside the event loop and the view's transaction.
            response.add_post_render_callback(lambda _: self._end())
        elif not self._calls_app or _can_query():
            return self._end()
        close = self._request.close

        def end_and_close() -> None:
            try:
                self._end()
            finally:
                close()

        # Django closes the request also if a middleware or an error has replaced the response.
        self._request.close = end_and_close
        return self.with_thread()

    async def after_async_view(self, response: Any) -> None:
        """The request has one thread, so this waits for a view that still runs after a cancel."""
        await asyncio.shield(in_own_task(sync_to_async(self.after_view)(response)))

    def with_thread(self) -> None:
        """Under ASGI, Django closes nothing after a disconnect, but the request's thread ends."""
        if self._is_asgi and not self._unended:
            self._unended = vars(_thread).setdefault("end", _ThreadEnd()).unended
            self._unended.add(self)
            self._task = _task_of_thread()

    def abandon(self) -> None:
        """If the server cancels a request, Django's task for it outlives the thread."""
        self._response = None
        if not self._end_after(self._task):
            self._end()

    def _end_after(self, task: asyncio.Task[Any] | None) -> bool:
        def end(_: object) -> None:
            if self._pending:
                in_own_task(sync_to_async(self._end)())

        if task is not None and not task.done():
            with suppress(RuntimeError):  # The loop is closed.
                task.get_loop().call_soon_threadsafe(task.add_done_callback, end)
                return True
        return False

    def _end(self) -> None:
        try:
            end = self._pending.pop()
        except IndexError:
            return
        self._unended.discard(self)
        end(self._response, self._is_stopped)

    def _follow(self, parts: Iterator[bytes]) -> Iterator[bytes]:
        try:
            yield from parts
        except Exception:
            self._end()
            raise
        self._is_stopped = False
        if self._is_asgi:
            self._end_after(_task_of_thread())  # Django reads all parts before it sends them.

    async def _follow_async(self, parts: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        self._task = asyncio.current_task()
        try:
            async for part in parts:
                yield part
        except Exception:
            await sync_to_async(self._end)()
            raise
        self._is_stopped = False
        await sync_to_async(self._end)()  # Otherwise the client's next request can overtake it.


class _ThreadEnd:
    """Only a local of its thread refers to it, so Python deletes it when the thread ends."""

    def __init__(self) -> None:
        self.unended: set[Ending] = set()
        self._pid = os.getpid()

    def __del__(self) -> None:
        # The child of a fork deletes the locals of threads that still run in its parent.
        if self.unended and os.getpid() == self._pid:
            for ending in list(self.unended):
                start_thread(ending.abandon)


def _task_of_thread() -> asyncio.Task[Any] | None:
    """The task that waits for this thread. Older versions of asgiref do not record it."""
    return getattr(SyncToAsync.threadlocal, "current_task", None)


def _can_query() -> bool:
    """False in the event loop, and in a transaction that an error of the view has doomed."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return not any(one.needs_rollback for one in connections.all(initialized_only=True))
    return False

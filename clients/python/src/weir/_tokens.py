"""Takes the tokens of a request, and returns those that it does not keep."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar

from ._answer import Answer, RequestError
from ._client import AsyncClient, Client
from ._guard import Check, Guard

T = TypeVar("T")


class Tokens:
    """With `reserves`, a request can turn out not to count. The `client` of Django can change."""

    def __init__(self, client: Callable[[], Client], guard: Guard, reserves: bool = False) -> None:
        self._client, self._guard, self._reserves = client, guard, reserves

    def take(self, check: Check) -> Answer:
        ask = self._client().reserve if self._reserves else self._client().check
        return ask(**check, **self._guard.only_for_check)

    def release(self, check: Check, answer: Answer, counts: bool = True) -> None:
        try:
            if not counts:
                self._guard.note_release(self._client().settle(answer.reservation, 0))
            elif answer.permit:
                self._guard.note_release(self._client().refund(**check))
        except RequestError as error:
            self._guard.note_release(error)


class AsyncTokens:
    """`Tokens` for asyncio. A cancelled request does not keep its permit."""

    def __init__(
        self, client: Callable[[], AsyncClient], guard: Guard, reserves: bool = False
    ) -> None:
        self._client, self._guard, self._reserves = client, guard, reserves
        # The loop refers to its tasks only weakly.
        self._tasks: set[asyncio.Task[Any]] = set()

    async def take(self, check: Check) -> Answer:
        ask = self._client().reserve if self._reserves else self._client().check
        asked = self._start(ask(**check, **self._guard.only_for_check))
        try:
            return await asyncio.shield(asked)
        except asyncio.CancelledError:
            self._start(self._abandon(asked, check))
            raise

    async def release(self, check: Check, answer: Answer, counts: bool = True) -> None:
        if answer.permit or not counts:
            await asyncio.shield(self._start(self._release(check, answer, counts)))

    def _start(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """In a task of its own, the work also ends if the request is cancelled."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _abandon(self, asked: Awaitable[Answer], check: Check) -> None:
        with suppress(RequestError):
            await self.release(check, await asked)

    async def _release(self, check: Check, answer: Answer, counts: bool) -> None:
        try:
            if counts:
                self._guard.note_release(await self._client().refund(**check))
            else:
                self._guard.note_release(await self._client().settle(answer.reservation, 0))
        except RequestError as error:
            self._guard.note_release(error)

"""Takes the tokens of a request, and returns those that it does not keep."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar

from ._answer import Answer, RequestError
from ._client import AsyncClient, Client
from ._guard import Check, Denial, Guard

T = TypeVar("T")

_tasks: set[asyncio.Task[Any]] = set()  # A loop refers to its tasks only weakly.


def in_own_task(work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """The work also ends if the request is cancelled."""
    task = asyncio.create_task(work)
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


class Tokens:
    """With `reserves`, a request can turn out not to count. The `client` of Django can change."""

    def __init__(self, client: Callable[[], Client], guard: Guard) -> None:
        self._client, self._guard = client, guard

    def take(self, check: Check, reserves: bool = False) -> Answer | Denial:
        ask = self._client().reserve if reserves else self._client().check
        try:
            answer = ask(**check.arguments, usage=self._guard.usage)
        except RequestError as error:
            if plain := check.after_rejection():
                return self.take(plain)
            return self._guard.answer_of(check, error)
        return self._guard.answer_of(check, answer)

    def release(self, check: Check, answer: Answer, counts: bool = True) -> None:
        took_tokens = answer.reason == "under_limit" and check.arguments["cost"] != 0
        try:
            if not counts and answer.reservation is not None:
                self._guard.note_release(self._cancel(answer))
            elif answer.permit or (took_tokens and not counts):
                self._guard.note_release(self._client().refund(**check.arguments))
        except RequestError as error:
            self._guard.note_release(error)

    def _cancel(self, answer: Answer) -> Answer | None:
        if answer.permit:
            # Beside a permit, tokens return only under this name.
            costs = {f"{self._guard.rule}/tokens": 0}
            return self._client().settle_steps(answer.reservation, costs)
        return self._client().settle(answer.reservation, 0)


class AsyncTokens:
    """`Tokens` for asyncio. A cancelled request does not keep its permit."""

    def __init__(self, client: Callable[[], AsyncClient], guard: Guard) -> None:
        self._client, self._guard = client, guard

    async def take(self, check: Check, reserves: bool = False) -> Answer | Denial:
        ask = self._client().reserve if reserves else self._client().check
        asked = in_own_task(ask(**check.arguments, usage=self._guard.usage))
        try:
            answer = await asyncio.shield(asked)
        except RequestError as error:
            if plain := check.after_rejection():
                return await self.take(plain)
            return self._guard.answer_of(check, error)
        except asyncio.CancelledError:
            in_own_task(self._abandon(asked, check))
            raise
        return self._guard.answer_of(check, answer)

    async def return_permit(self, check: Check) -> None:
        await asyncio.shield(in_own_task(self._refund(check)))

    async def _abandon(self, asked: Awaitable[Answer], check: Check) -> None:
        with suppress(RequestError):
            if (await asked).permit:
                await self._refund(check)

    async def _refund(self, check: Check) -> None:
        try:
            self._guard.note_release(await self._client().refund(**check.arguments))
        except RequestError as error:
            self._guard.note_release(error)

"""Takes the tokens of a request, and returns those that it does not keep."""

import asyncio
from collections.abc import Awaitable, Coroutine
from contextlib import suppress
from dataclasses import dataclass, field, replace
from time import monotonic
from typing import Any

from ._answer import Answer, Failure, RequestError
from ._calls import Calls
from ._guard import Check, Denial, Guard
from ._waiting import Call, run_blocking, run_in_loop

_PREFLIGHT, _KEYLESS_PREFLIGHT = "preflight:", "preflight-keyless:"
_tasks: set[asyncio.Task[Any]] = set()  # A loop refers to its tasks only weakly.


def in_own_task[T](work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """The work also ends if the request is cancelled."""
    task = asyncio.create_task(work)
    _tasks.add(task)
    task.add_done_callback(_tasks.discard)
    return task


@dataclass
class Taken:
    """An answer, with the arguments of its check."""

    arguments: dict[str, Any]
    answer: Answer
    answered_at: float = field(default_factory=monotonic)
    is_undone: bool = False
    """Whether another throttle has refused the request."""


type Outcome = Taken | Denial | None
"""None if the request is not limited."""


class Tokens:
    """A preflight counts apart, under its address, and each request that passes returns one.

    So a handler for all methods gets no more preflights than requests, and browsers lose nothing.
    """

    def __init__(self, guard: Guard) -> None:
        self._guard = guard
        self._preflight_cost: Any = 1 if callable(guard.cost) else guard.cost
        self._preflights: dict[str, dict[str, Any]] = {}
        """For each prefix, the arguments of the last preflight that has counted."""

    def take(self, check: Check | Denial | None, reserves: bool = False) -> Outcome:
        """With `reserves`, a request can turn out not to count."""
        if not isinstance(check, Check):
            return check
        return run_blocking(self._take(check, reserves))

    def release(self, taken: Taken, used: int | None = None) -> None:
        """Returns the permit. `used` replaces the cost."""
        run_blocking(self._release(taken, used))

    async def take_async(self, check: Check | Denial | None, reserves: bool = False) -> Outcome:
        """A cancelled request does not keep its permit."""
        if not isinstance(check, Check):
            return check
        asked = in_own_task(run_in_loop(self._take(check, reserves)))
        try:
            return await asyncio.shield(asked)
        except asyncio.CancelledError:
            in_own_task(self._abandon(asked))
            raise

    async def release_async(self, taken: Taken) -> None:
        await asyncio.shield(in_own_task(run_in_loop(self._release(taken, None))))

    async def _abandon(self, asked: Awaitable[Outcome]) -> None:
        with suppress(RequestError):
            if isinstance(taken := await asked, Taken):
                await run_in_loop(self._release(taken, None))

    def _take(self, check: Check, reserves: bool) -> Call[Outcome]:
        client, taken = self._guard.client()._failing(self._guard.on_failure), None
        if check.is_preflight:
            return (yield from self._take_preflight(client, check))
        if check.arguments:
            try:
                taken = yield from self._ask(client, check.arguments, reserves)
            except RequestError as error:
                return self._guard.rejected(error, check.arguments["cost"])
        # If the CORS handler comes first, the limit sees no preflights, and returns none.
        if self._preflights and check.has_origin and not (taken and taken.answer.failure):
            yield from self._return_preflights(client, check, not taken or taken.answer.allowed)
        return taken

    def _ask(self, client: Calls, arguments: dict[str, Any], reserves: bool = False) -> Call[Taken]:
        ask = client._reserve if reserves else client._check
        answer = yield from ask(**arguments, usage=self._guard.usage)
        if answer.allowed and answer.failure and answer.failure.code == "limits_not_accepted":
            # Otherwise a client that can cause `limits` would switch the rule off.
            arguments = arguments | {"limits": None}
            answer = yield from ask(**arguments, usage=self._guard.usage)
        self._guard.has_permits |= answer.permit
        return Taken(arguments, answer)

    def _take_preflight(self, client: Calls, check: Check) -> Call[Taken]:
        """First it asks whether the key is blocked, with the cost 0."""
        try:
            asked = yield from self._ask(client, check.arguments)
        except RequestError as error:
            # It may lack what valid limits and descriptors need, but blocks still apply.
            plain = {name: check.arguments[name] for name in ("rule", "key", "cost")}
            if plain == {name: one for name, one in check.arguments.items() if one is not None}:
                failure = Failure(error.code, error.detail)
                return Taken(plain, Answer(True, "fallback_open", failure=failure))
            unknown = check._replace(arguments=plain, has_known_limit=False)
            return (yield from self._take_preflight(client, unknown))
        if asked.answer.failure or _is_block(asked.answer):
            return asked
        # A preflight has no credentials, so neither a plan of 0 nor a used-up key refuses it.
        passed = replace(asked.answer, allowed=True, retry_after_ms=0, headers={})
        prefix = _PREFLIGHT if check.has_key else _KEYLESS_PREFLIGHT
        own = {"key": prefix + _sender_of(check), "cost": self._preflight_cost}
        arguments = asked.arguments | own
        if check.has_known_limit:
            with suppress(RequestError):
                answer = yield from client._check(**arguments)
                self._preflights = self._preflights | {prefix: arguments}
                if answer.reason == "over_limit":
                    return Taken(arguments, answer)
                passed.permit = answer.permit
        return Taken(arguments, passed)

    def _return_preflights(self, client: Calls, check: Check, passes: bool) -> Call[None]:
        for prefix, arguments in self._preflights.items():
            # One used-up key must not lock out the browsers of all keys at its address.
            if passes or prefix == _KEYLESS_PREFLIGHT:
                own: dict[str, Any] = {"key": prefix + _sender_of(check)}
                with suppress(RequestError):
                    yield from client._refund(**arguments | own)

    def _release(self, taken: Taken, used: int | None) -> Call[None]:
        client, answer = self._guard.client(), taken.answer
        took_tokens = answer.reason == "under_limit" and taken.arguments["cost"] != 0
        call: Call[Answer | None]
        if used is not None and answer.reservation is not None:
            if answer.permit:  # Beside a permit, tokens have this name.
                costs = {f"{self._guard.rule}/tokens": used}
                call = client._settle_steps(answer.reservation, costs)
            else:
                call = client._settle(answer.reservation, used)
        elif answer.permit:
            age_ms = int((monotonic() - taken.answered_at) * 1000)
            call = client._refund(**taken.arguments, age_ms=age_ms)
        elif took_tokens and taken.is_undone:
            call = client._refund(**taken.arguments)
        else:
            return
        try:
            self._guard.note_release((yield from call))
        except RequestError as error:
            self._guard.note_release(error)


def _sender_of(check: Check) -> str:
    return check.network or str(check.arguments.get("key", ""))


def _is_block(answer: Answer) -> bool:
    return answer.reason == "blocked" and not answer.body.get("blockedByPlan")

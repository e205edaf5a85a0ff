"""The two clients. They differ only in how they wait."""

from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any

from ._calls import Calls
from ._waiting import Call, run_blocking, run_in_loop


def _blocking[**P, T](start: Callable[P, Call[T]]) -> Callable[P, T]:
    @wraps(start)
    def run(*args: P.args, **kwargs: P.kwargs) -> T:
        return run_blocking(start(*args, **kwargs))

    return run


def _awaiting[**P, T](start: Callable[P, Call[T]]) -> Callable[P, Coroutine[Any, Any, T]]:
    @wraps(start)
    async def run(*args: P.args, **kwargs: P.kwargs) -> T:
        return await run_in_loop(start(*args, **kwargs))

    return run


class Client(Calls):
    """Create it once. Threads can share it, and it keeps working after a fork.

    It also works under eventlet and gevent. Its deadline does not count the time in which the
    process is busy or frozen.

    Calls share at most 128 connections to each node, and fewer if the limit of open files is low.
    A call waits up to 10 deadlines for a free one. Frequent checks can keep as many again open, as
    check streams. Calls that wait for their turn use at most a quarter of the limit of open files,
    and at most 2,000. Further ones queue in the process.

    A key or a descriptor is text, or an id that is sent as its text: a number, bytes, or an object
    with its own `__str__`, such as a UUID. Other values raise `TypeError`. A descriptor can also be
    a `date` or `datetime`, and is left out if it is None.
    """

    check = _blocking(Calls._check)
    wait = _blocking(Calls._wait)
    reserve = _blocking(Calls._reserve)
    settle = _blocking(Calls._settle)
    refund = _blocking(Calls._refund)
    penalty = _blocking(Calls._penalty)
    usage = _blocking(Calls._usage)
    check_steps = _blocking(Calls._check_steps)
    wait_steps = _blocking(Calls._wait_steps)
    reserve_steps = _blocking(Calls._reserve_steps)
    settle_steps = _blocking(Calls._settle_steps)


class AsyncClient(Calls):
    """`Client` for asyncio. It belongs to no event loop, so a module can create it."""

    check = _awaiting(Calls._check)
    wait = _awaiting(Calls._wait)
    reserve = _awaiting(Calls._reserve)
    settle = _awaiting(Calls._settle)
    refund = _awaiting(Calls._refund)
    penalty = _awaiting(Calls._penalty)
    usage = _awaiting(Calls._usage)
    check_steps = _awaiting(Calls._check_steps)
    wait_steps = _awaiting(Calls._wait_steps)
    reserve_steps = _awaiting(Calls._reserve_steps)
    settle_steps = _awaiting(Calls._settle_steps)

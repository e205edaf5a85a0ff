"""Prints what the calls with several rules raise at a node that does not know them."""

import sys

from weir import Client, RequestError, Step

client = Client(sys.argv[1], on_failure="open", deadline_ms=60_000)
steps = [Step("api", "a"), Step("api", "b")]
for call in (
    lambda: client.check_steps(steps),
    lambda: client.wait_steps(steps, max_wait_ms=100),
    lambda: client.reserve_steps(steps),
    lambda: client.reserve_steps(steps, max_wait_ms=100),
    lambda: client.settle_steps(client.reserve("api", "c").reservation, {"api": 1}),
):
    try:
        print(call())
    except RequestError as error:
        print(error)

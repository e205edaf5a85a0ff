"""Makes the same random calls to a real node and a fake one, and prints where they differ."""

import json
import random
import re
import sys
from collections import Counter

from weir import Client, RequestError, Step
from weir.testing import FakeNode

TOKENS = {"three": 3, "ten": 10, "none": 0, "own": 5}
FIELDS = ("allowed", "reason", "limit", "remaining", "used")
chance = random.Random(1)


def usage_of(limits):
    return limits and [(one.rule, one.limit, one.used, one.remaining) for one in limits]


def view_of(answer):
    if answer is None:
        return None
    if answer.failure is not None:
        return {"reason": answer.failure.code}
    if hasattr(answer, "keys"):
        return [(one.key, usage_of(one.usage)) for one in answer.keys]
    # The times depend on the clock.
    headers = {name: re.sub(r"t=\d+|^\d+$", "", text) for name, text in answer.headers.items()}
    return {name: getattr(answer, name) for name in FIELDS} | {
        "headers": headers,
        "waits": answer.retry_after_ms > 0,
        "is_reserved": answer.reservation is not None,
        "again": answer.body.get("again"),
        "usage": usage_of(answer.usage),
        "steps": answer.steps and [(one.allowed, one.remaining) for one in answer.steps],
    }


def draw(key):
    """The name of a call, its arguments, and the costs of its settlement."""
    rule = chance.choice(["three", "three", "ten", "ten", "own", "none", "unknown"])
    own = {"limits": [{"rate": "4/d"}]} if rule == "own" else {}
    one = {"rule": rule, "key": key, "cost": chance.choice([None, 0, 1, 2, 4])} | own
    steps = [Step("three", key), Step("ten", key, cost=2)]
    usage = {"usage": chance.random() < 0.5}
    return chance.choice(
        [
            ("check", one | usage, None),
            ("wait", one | usage | {"max_wait_ms": 10}, None),
            ("reserve", one | {"cost": chance.choice([1, 2])}, chance.randrange(4)),
            ("refund", one, None),
            ("penalty", one | {"cost": 1}, None),
            ("usage", {"rule": rule, "keys": [key]} | own, None),
            ("check_steps", {"steps": steps} | usage, None),
            ("reserve_steps", {"steps": steps}, {"ten": chance.randrange(4)}),
        ]
    )


def play(client, name, arguments, costs):
    try:
        answers = [getattr(client, name)(**arguments)]
        if costs is not None:
            settle = getattr(client, name.replace("reserve", "settle"))
            answers += [settle(answers[0].reservation, costs) for _ in range(2)]
    except RequestError as error:
        return [{"reason": error.code, "status": error.status}]
    return [view_of(answer) for answer in answers]


differences, seen = [], Counter()
with FakeNode(TOKENS) as fake:
    clients = [
        Client(url, on_failure="open", deadline_ms=60_000) for url in (sys.argv[1], fake.url)
    ]
    for number in range(600):
        call = draw(f"key-{number // 20}")
        real, faked = (play(client, *call) for client in clients)
        seen[real[0]["reason"] if isinstance(real[0], dict) else "usage"] += 1
        if real != faked:
            differences.append(f"{call}: {real} != {faked}")
print(json.dumps({"differences": differences[:5], "seen": seen}))

"""Plays random sequences against the storage `weir://` and the memory storage of `limits`.

Arguments: the URI of the storage, a strategy, `on-grid`, `any-time` or `steady`, and a seed. For each
step of the clock it prints the milliseconds, and reads a line when the node's clock has followed. The
last line is the result as JSON.
"""

import json
import random
import sys
import time
from collections import Counter

from limits import parse
from limits.storage import storage_from_string
from limits.strategies import STRATEGIES

import weir.limits  # noqa: F401

uri, strategy, times, seed = sys.argv[1:]
chance = random.Random(int(seed))
now_ms = 10_000_000_000  # In the first period after 1970, `limits` confuses its two counters.
time.time = lambda: now_ms / 1000
ours, theirs = (STRATEGIES[strategy](storage_from_string(one)) for one in (uri, "memory://"))
# Its thread removes old entries, and would race with the steps of the clock.
theirs.storage._MemoryStorage__schedule_expiry = lambda: None
seen = Counter()
differences = []


def advance(period_ms):
    """On the grid, no hit is between 1 and 1 + 1/32 periods old."""
    if times == "on-grid":
        step_ms = chance.randint(1, 5) * period_ms * 15 // 100
    else:
        step_ms = chance.randint(1, period_ms // 2)
    wait(step_ms)


def wait(step_ms):
    global now_ms
    now_ms += step_ms
    print(step_ms, flush=True)
    sys.stdin.readline()


def compare(what, item, key, own, other):
    seen[f"{what} {own}" if isinstance(own, bool) else what] += 1
    if own != other:
        differences.append(f"{what} of {item}, {key[:9]} at {now_ms}: {own}, not {other}")


def play(item, key):
    cost = chance.choice([1, 1, 1, 1, 1, 2, 3, item.amount + 1])
    action = chance.choices(["hit", "test", "stats", "clear"], [14, 3, 3, 1])[0]
    if strategy == "moving-window" and times == "any-time":
        # Hits return late, so only one direction holds: what Weir admits, `limits` admits, too.
        if ours.hit(item, key, cost=cost):
            compare("hit", item, key, True, theirs.hit(item, key, cost=cost))
    elif action == "clear":
        compare(action, item, key, ours.clear(item, key), theirs.clear(item, key))
    elif action == "stats":
        own, other = (one.get_window_stats(item, key) for one in (ours, theirs))
        compare("remaining", item, key, own.remaining, other.remaining)
        if strategy != "moving-window" and item.amount > 0:
            compare("reset", item, key, round(own.reset_time, 3), round(other.reset_time, 3))
        elif own.remaining == 0 < item.amount:
            # The oldest hit is known to a slice.
            late = round(own.reset_time - other.reset_time, 3)
            is_near = 0 <= late <= max(0.05, item.get_expiry() / 32)
            compare("reset of a full window", item, key, is_near, True)
    else:
        own, other = (getattr(one, action)(item, key, cost=cost) for one in (ours, theirs))
        compare(action, item, key, own, other)


def play_steadily(item):
    for _ in range(12):
        for _ in range(item.amount):
            compare("hit", item, "a", ours.hit(item, "a"), theirs.hit(item, "a"))
        own, other = (round(one.get_window_stats(item, "a").reset_time, 3) for one in (ours, theirs))
        compare("reset", item, "a", own, other)
        wait(item.get_expiry() * 1000 + 2)


for period in ["second", "minute", "7 minutes", "hour", "day", "month"]:
    if times == "steady":
        play_steadily(parse(f"1/{period}"))
        continue
    items = [parse(f"{amount}/{period}") for amount in (1, chance.randint(2, 5), 10)]
    keys = ["alice", "/".join(["long"] * 80)]
    for _ in range(200):
        if chance.random() < 0.1:
            advance(items[0].get_expiry() * 1000)
        item = parse(f"0/{period}") if chance.random() < 0.02 else chance.choice(items)
        play(item, chance.choice(keys))

print(json.dumps({"differences": differences[:10], "seen": seen}))

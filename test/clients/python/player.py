"""Plays the scenarios with `Client` or `AsyncClient`, as its argument says. See `player.ts`."""

import asyncio
import dataclasses
import json
import ssl
import sys

import weir

NAMES = {"onFailure": "on_failure", "deadlineMs": "deadline_ms", "maxWaitMs": "max_wait_ms"}
loop = asyncio.new_event_loop()
client = None


def usage_of(limits):
    return limits and [
        dataclasses.asdict(one)
        | {
            "renews": one.renews.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
            "assumed": one.assumed or None,
        }
        for one in limits
    ]


def play(op, **fields):
    global client
    if op == "address":
        return {"key": weir.address_key(fields["address"])}
    if op == "create":
        if "caFile" in fields:
            fields["tls"] = ssl.create_default_context(cafile=fields.pop("caFile"))
        if client is not None:
            client.close()
        client = getattr(weir, sys.argv[1])(fields.pop("urls"), **fields)
        return {}
    if op == "usage":
        keys = fields["keys"]
        fields["keys"] = [one if isinstance(one, str) else weir.UsageKey(**one) for one in keys]
    answer = getattr(client, op)(**fields)
    if isinstance(client, weir.AsyncClient):
        answer = loop.run_until_complete(answer)
    result = {"failure": answer.failure and answer.failure.code}
    if op == "usage":
        keys = answer.keys and [
            dataclasses.asdict(one) | {"usage": usage_of(one.usage)} for one in answer.keys
        ]
        return result | {"keys": keys}
    result["remaining"] = answer.remaining
    if op == "settle":
        return result
    return result | {
        "allowed": answer.allowed,
        "reason": answer.reason,
        "retryAfterMs": answer.retry_after_ms,
        "headers": answer.headers,
        "reservation": answer.reservation,
        "used": answer.used,
        "usage": usage_of(answer.usage),
    }


for line in sys.stdin.buffer:
    try:
        result = play(**{NAMES.get(name, name): one for name, one in json.loads(line).items()})
    except Exception as error:
        result = {"error": getattr(error, "code", str(error))}
    print(json.dumps(result), flush=True)

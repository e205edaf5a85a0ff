"""Gathers 1,500 calls of `wait` with 1,024 open files, and prints when each may start."""

import asyncio
import json
import os
import resource
import sys
from time import monotonic

from weir import AsyncClient

resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
client = AsyncClient(sys.argv[1], on_failure="open", deadline_ms=3000)
start = monotonic()


async def work():
    answer = await client.wait("paced", "provider", max_wait_ms=60_000)
    with open(os.devnull):  # The work needs a file, too.
        return {"reason": answer.reason, "seconds": monotonic() - start}


async def main():
    return await asyncio.gather(*(work() for _ in range(1500)))


print(json.dumps(asyncio.run(main())))

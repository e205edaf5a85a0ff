"""Checks from 150 greenlets with descriptors above 1,024, and prints the answers for each URL."""

import json
import os
import resource
import sys
from collections import Counter

library, patch, ca_file, *urls = sys.argv[1:]
green = __import__(library)


def create_clients():
    import ssl

    from weir import Client

    tls = ssl.create_default_context(cafile=ca_file)
    return [Client(url, on_failure="open", deadline_ms=20_000, tls=tls) for url in urls]


clients = create_clients() if patch == "after the import" else None
threads = patch != "without threads"
if library == "gevent":
    __import__("gevent.monkey").monkey.patch_all(thread=threads)
else:
    green.monkey_patch(all=True, thread=threads)
clients = clients or create_clients()

resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))
while os.dup(2) < 1024:
    pass


def check(client, key):
    answer = client.check("three", key)
    return answer.failure.detail if answer.failure else answer.reason


results = []
for client in clients:
    key = os.urandom(8).hex()
    greenlets = [green.spawn(check, client, key) for _ in range(150)]
    results.append(Counter(one.get() if library == "gevent" else one.wait() for one in greenlets))
print(json.dumps(results))

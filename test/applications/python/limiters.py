"""Runs Flask-Limiter and slowapi with the storage, and prints their statuses as JSON.

Arguments: the URI of the storage, and the limit of the route /large. The route /small allows 5.
Each strategy has four applications, which share nothing but the storage, like workers.
"""

import json
import sys

import flask
import flask_limiter
import slowapi
from limits.strategies import STRATEGIES
from slowapi.errors import RateLimitExceeded
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route
from starlette.testclient import TestClient

import weir.limits  # noqa: F401

uri, large = sys.argv[1:]
LIMITS = {"large": large, "small": "5/year"}
OPTIONS = {"storage_uri": uri, "in_memory_fallback_enabled": True, "headers_enabled": True}


def view(name):
    def respond(request=None):
        return "hello" if request is None else Response()

    respond.__name__ = respond.__qualname__ = name
    return respond


def with_flask_limiter(key, strategy):
    app = flask.Flask(__name__)
    limiter = app.limiter = flask_limiter.Limiter(
        lambda: key, app=app, strategy=strategy, **OPTIONS
    )
    for name, limit in LIMITS.items():
        app.get(f"/{name}")(limiter.limit(limit)(view(name)))
    return app.test_client()


def with_slowapi(key, strategy):
    limiter = slowapi.Limiter(lambda: key, strategy=strategy, **OPTIONS)
    routes = [Route(f"/{name}", limiter.limit(limit)(view(name))) for name, limit in LIMITS.items()]
    handlers = {RateLimitExceeded: slowapi._rate_limit_exceeded_handler}
    app = Starlette(routes=routes, exception_handlers=handlers)
    app.state.limiter = limiter
    return TestClient(app)


results = {}
for build in (with_flask_limiter, with_slowapi):
    for strategy in STRATEGIES:
        name = f"{build.__name__} {strategy}"
        workers = [build(f"{name} {large}", strategy) for _ in range(4)]
        replies = [worker.get("/large") for worker in workers]
        left = [int(reply.headers["x-ratelimit-remaining"]) for reply in replies]
        statuses = [worker.get("/small").status_code for worker in workers * 6]
        results[name] = {
            "largeIsShared": left == sorted(set(left), reverse=True),
            "smallPassed": statuses.count(200),
            "statuses": sorted({*statuses, *(reply.status_code for reply in replies)}),
        }
print(json.dumps(results))

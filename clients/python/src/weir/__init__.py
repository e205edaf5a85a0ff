"""Clients of the rate limiter Weir. See also `weir.asgi`, `weir.wsgi` and `weir.limits`."""

from ._answer import Answer, Failure, RequestError, UsageAnswer
from ._client import AsyncClient, Client
from ._keys import address_key
from ._usage import KeyUsage, Limits, LimitUsage, UsageKey

__all__ = [
    "Answer",
    "AsyncClient",
    "Client",
    "Failure",
    "KeyUsage",
    "LimitUsage",
    "Limits",
    "RequestError",
    "UsageAnswer",
    "UsageKey",
    "address_key",
]

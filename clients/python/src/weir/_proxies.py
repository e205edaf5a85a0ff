"""Finds a proxy that the application does not trust. All its clients have its address."""

import ipaddress
import re
from collections.abc import Callable

from ._keys import address_key

_PROXY_HEADERS = ("x-forwarded-for", "forwarded", "x-real-ip", "x-forwarded-proto", "via")
_READ_LENGTH_MAX = 512  # Proxies append, so only a client can write what comes before.
_WORD = re.compile(r'[^\s,;="]+')
_PRIVATE_NETWORKS = [
    ipaddress.ip_network(one)
    for one in (
        *("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "127.0.0.0/8"),
        *("169.254.0.0/16", "::/64", "fc00::/7", "fe80::/10"),
    )
]


def is_proxy(network: str, header: Callable[[str], str | None]) -> bool:
    """Whether the request has headers of a proxy, and its address does not come from them."""
    has_header = False
    for name in _PROXY_HEADERS:
        if (text := header(name)) is not None:
            if network in map(address_key, reversed(_WORD.findall(text[-_READ_LENGTH_MAX:]))):
                return False
            has_header = True
    return has_header


def is_private(network: str) -> bool:
    address = ipaddress.ip_address(network.partition("/")[0])
    return any(address in one for one in _PRIVATE_NETWORKS)

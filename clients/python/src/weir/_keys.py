"""Keys as every client of Weir writes them."""

import hashlib
import ipaddress
import math
import re
from datetime import date
from decimal import Decimal
from functools import lru_cache

_KEY_BYTES_MAX = 256
_NOTATION_LENGTH_MAX = 256
# The first group is the address. Without brackets, a port is certain only after a complete one.
_FORMS = [
    re.compile(form, re.ASCII | re.IGNORECASE)
    for form in (
        r"(.*)",
        r"\[([^\]]*)\](?::\w*)?",
        r"([\d.]+):\w*",
        r"((?:[\da-f]{1,4}:){7}[\da-f]{1,4}):\d+",
        r"([\da-f:]+:[\d.]+):\d+",
    )
]


def key_text(key: object, subject: str = "The key") -> str:
    """An id counts as its text. Other values would give all callers the same key."""
    if isinstance(key, str):
        return key
    if isinstance(key, bytes | bytearray | memoryview):
        try:
            return bytes(key).decode()
        except UnicodeDecodeError:
            return _hash_of(bytes(key))
    if isinstance(key, float | Decimal):
        if math.isfinite(key):
            return str(int(key) if key == int(key) else key)
    elif isinstance(key, int):
        if not isinstance(key, bool):
            return str(int(key))
    elif type(key).__str__ is not object.__str__ and not isinstance(key, date):
        return str(key)
    found = key if isinstance(key, float | Decimal | None) else f"a {type(key).__name__}"
    raise TypeError(f"{subject} is {found}: use text, a number, or an id such as a UUID.")


def fit_key(value: object) -> str:
    """Replaces a key that a node would reject, an empty or long one, by its hash."""
    key = key_text(value)
    if not key.isascii():
        # UTF-8 has no lone surrogates.
        key = key.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    data = key.encode()
    return key if 0 < len(data) <= _KEY_BYTES_MAX else _hash_of(data)


def _hash_of(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def address_key(address: str) -> str | None:
    """Returns the key of a client's address, or None if the text is no address.

    It equals `{ip/32,64}` in a rule: `192.0.2.1/32`, or the network `2001:db8::/64`.
    """
    return _network_of(address) if len(address) <= _NOTATION_LENGTH_MAX else None


@lru_cache(maxsize=4096)
def _network_of(text: str) -> str | None:
    # Removes quotes, and what databases, Java, gRPC and URLs add.
    text = re.sub(r"""^(["'])(.*)\1$""", r"\2", text.strip())
    text = re.sub(r"(?i)^([\d.]+)/32$|^([\da-f:.]+)/128$", r"\1\2", text)
    text = re.sub(r"(?i)^(?:[^/]*/|ipv[46]:)", "", text)
    text = re.sub(r"(?i)%5d", "]", re.sub(r"(?i)%5b", "[", text))
    for match in filter(None, (form.fullmatch(text) for form in _FORMS)):
        try:
            address = ipaddress.ip_address(match[1])
        except ValueError:
            continue
        if isinstance(address, ipaddress.IPv4Address):
            return f"{address}/32"
        # A node also reads the old form `::192.0.2.1` as IPv4.
        if address.ipv4_mapped is not None or re.match(r"::\d+\.", match[1]):
            return f"{ipaddress.IPv4Address(address.packed[-4:])}/32"
        return str(ipaddress.IPv6Network((int(address), 64), strict=False))
    return None

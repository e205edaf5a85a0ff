"""Finds two limits that give different `limits` to one count."""

from weakref import WeakKeyDictionary

from ._keys import fit_key
from ._warnings import Warnings

_KEYS_MAX = 10_000
type _Given = dict[tuple[str, str], tuple[object, object]]
_of_client: WeakKeyDictionary[object, tuple[_Given, Warnings]] = WeakKeyDictionary()


def note_limits(client: object, giver: object, rule: str, key: str, limits: object) -> None:
    """`giver` must not refer to the client, which would never be freed otherwise."""
    given, warnings = _of_client.get(client) or _of_client.setdefault(client, ({}, Warnings()))
    count = rule, fit_key(key)
    last_giver, last_limits = given.get(count, (giver, limits))
    if last_giver != giver and last_limits != limits:
        warnings.once(
            rule,
            f'Two limits give different "limits" to the rule "{rule}" for the same key, so each '
            "uses up the other: give each a rule of its own, or put the route into the key.",
        )
    if len(given) >= _KEYS_MAX:
        given.clear()
    given[count] = giver, limits

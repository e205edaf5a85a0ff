"""Says when `on_failure` begins and ends to answer checks."""

import logging
import math
import re
from time import monotonic
from typing import NamedTuple

from ._answer import NOT_FROM_NODE, RULE_CODES, Failure
from ._warnings import Warnings

_PAIR_SECONDS_MIN = 10


class Effect(NamedTuple):
    """What follows from a failure, in the words of the log."""

    mode: str
    of_outage: str
    of_rule: str
    advice: str = ""


EFFECTS = {
    "open": Effect("open", "nothing is limited", "it limits nothing"),
    "closed": Effect("closed", "all checks are refused", "its checks are refused"),
}


class OutageLog:
    """It has no lock, which a fork could copy. A race between threads costs a line or a count."""

    def __init__(self) -> None:
        self._effect = ""
        self._warnings = Warnings()
        self._checks = 0
        self._first_at = self._last_at = 0.0
        self._began_at = -math.inf
        self._has_begun = False
        self._has_blamed_address = False
        self._cause = Failure("circuit_open", "")

    def note_failure(self, failure: Failure, effect: Effect, first_rule: str) -> None:
        if failure.code in RULE_CODES:
            named = re.search(r'rule "([^"]*)"', failure.detail)
            rule = named[1] if named else first_rule
            text = f'Weir fails {effect.mode} for the rule "{rule}", so {effect.of_rule}'
            cause = f"({failure.code}): {failure.detail}{effect.advice}"
            self._warnings.every_minute(text, f"{text} {cause}")
            return
        self._effect = f"{effect.mode}, so {effect.of_outage}"
        self._last_at = monotonic()
        if self._checks == 0:
            self._first_at = self._last_at
        self._checks += 1
        if failure.code != "circuit_open" or self._cause.code == "circuit_open":
            self._cause = failure
        self._begin_if_due()

    def note_decision(self) -> None:
        """A short outage soon after another one is reported late."""
        if self._checks == 0:
            return
        self._begin_if_due()
        if self._has_begun:
            self._has_begun, checks, self._checks = False, self._checks, 0
            seconds = self._last_at - self._first_at
            counted = "1 check" if checks == 1 else f"{checks} checks"
            _warn("Weir decides again, after %s in %.1f s without a node.", counted, seconds)

    def _begin_if_due(self) -> None:
        now = monotonic()
        # The first checks of an application that asks itself may only miss their deadline.
        blames_address = NOT_FROM_NODE in self._cause.detail
        is_news = blames_address and not self._has_blamed_address
        if is_news if self._has_begun else now >= self._began_at + _PAIR_SECONDS_MIN:
            self._has_begun, self._began_at, self._has_blamed_address = True, now, blames_address
            _warn("Weir fails %s (%s): %s", self._effect, self._cause.code, self._cause.detail)


def _warn(text: str, *values: object) -> None:
    # Not at import: `logging.config` disables the loggers that exist when it runs.
    logging.getLogger("weir").warning(text, *values)

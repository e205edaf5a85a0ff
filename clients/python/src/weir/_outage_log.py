"""Says when `on_failure` begins and ends to answer checks."""

import logging
import math
from time import monotonic

from ._answer import Failure

_PAIR_SECONDS_MIN = 10


class OutageLog:
    """It has no lock, which a fork could copy. A race between threads costs a line or a count."""

    def __init__(self, effect: str) -> None:
        """`effect` continues the words "Weir fails"."""
        self._effect = effect
        self._checks = 0
        self._first_at = 0.0
        self._began_at = -math.inf
        self._has_begun = False

    def note_failure(self, failure: Failure) -> None:
        now = monotonic()
        if self._checks == 0:
            self._first_at = now
        self._checks += 1
        if not self._has_begun and now >= self._began_at + _PAIR_SECONDS_MIN:
            self._has_begun, self._began_at = True, now
            _warn("Weir fails %s (%s): %s", self._effect, failure.code, failure.detail)

    def note_decision(self) -> None:
        if self._has_begun:
            self._has_begun, checks, self._checks = False, self._checks, 0
            seconds = monotonic() - self._first_at
            _warn("Weir decides again, after %d checks in %.1f s without a node.", checks, seconds)


def _warn(text: str, *values: object) -> None:
    # Not at import: `logging.config` disables the loggers that exist when it runs.
    logging.getLogger("weir").warning(text, *values)

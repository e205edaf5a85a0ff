"""Warnings about problems that each request meets again."""

import logging
import math
from time import monotonic

_WARNING_SECONDS = 60


class Warnings:
    def __init__(self) -> None:
        self._next_times: dict[str, float] = {}

    def once(self, topic: str, text: str) -> None:
        self.every_minute(topic, text)
        self._next_times[topic] = math.inf

    def every_minute(self, topic: str, text: str) -> None:
        """Topics come from a fixed set, never from a request."""
        if monotonic() >= self._next_times.get(topic, 0):
            self._next_times[topic] = monotonic() + _WARNING_SECONDS
            # Not at import: `logging.config` disables the loggers that exist when it runs.
            logging.getLogger("weir").warning(text)

"""Warnings about problems that each request meets again."""

import logging
import math
from time import monotonic

_WARNING_SECONDS = 60
_TOPICS_MAX = 100  # In a minute. The name of a rule may come from a request.


class Warnings:
    def __init__(self) -> None:
        self._next_times: dict[str, float] = {}

    def once(self, topic: str, text: str) -> None:
        self.every_minute(topic, text)
        self._next_times[topic] = math.inf

    def every_minute(self, topic: str, text: str) -> None:
        if monotonic() >= self._next_times.get(topic, 0):
            if len(self._next_times) >= _TOPICS_MAX:
                times = self._next_times.copy().items()
                self._next_times = {one: time for one, time in times if time > monotonic()}
                if len(self._next_times) >= _TOPICS_MAX:
                    return
            self._next_times[topic] = monotonic() + _WARNING_SECONDS
            # Not at import: `logging.config` disables the loggers that exist when it runs.
            logging.getLogger("weir").warning(text)

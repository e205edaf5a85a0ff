"""Reads a response of HTTP/1.1."""

import json
from dataclasses import dataclass
from typing import Any

import httptools

from ._connection import Connection
from ._waiting import Steps

RESPONSE_BYTES_MAX = 4 << 20  # Enough for the usage of 1,000 keys with 8 limits.

_decode = json.JSONDecoder().raw_decode


class NotHttpError(Exception):
    """The bytes of the other side are no acceptable response."""


@dataclass(slots=True)
class Reply:
    status: int
    body: Any
    headers: dict[str, str]
    keeps_connection: bool


def parse_json(data: bytes) -> Any:
    """Returns None for anything else. `json.loads` takes twice as long for a short text."""
    try:
        text = data.decode().strip()
        value, end = _decode(text)
    except ValueError, RecursionError:
        return None
    return value if end == len(text) else None


class Response:
    """Collects what the parser finds."""

    def __init__(self) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.body = b""
        self.is_complete = False
        self.keeps_connection = False
        self._parser = httptools.HttpResponseParser(self)

    def on_message_begin(self) -> None:
        if self.is_complete:
            raise NotHttpError("a second response")

    def on_header(self, name: bytes, value: bytes) -> None:
        key, text = name.decode("latin-1").lower(), value.decode("latin-1")
        self.headers[key] = f"{self.headers[key]}, {text}" if key in self.headers else text

    def on_headers_complete(self) -> None:
        self.status = self._parser.get_status_code()
        self.keeps_connection = self._parser.should_keep_alive()

    def on_body(self, body: bytes) -> None:
        self.body += body

    def on_message_complete(self) -> None:
        self.is_complete = self.status >= 200

    def read(self, connection: Connection) -> Steps[Reply]:
        size = 0
        try:
            while not self.is_complete:
                data = yield from connection.receive()
                if not data:
                    has_length = self.headers.keys() & {"content-length", "transfer-encoding"}
                    if self.status < 200 or has_length:
                        raise ConnectionError("closed before the end of the response")
                    self.keeps_connection = False
                    break
                size += len(data)
                if size > RESPONSE_BYTES_MAX:
                    raise NotHttpError(f"more than {RESPONSE_BYTES_MAX} bytes")
                self._parser.feed_data(data)
        except httptools.HttpParserUpgrade as upgrade:
            self.keeps_connection = upgrade.args[0] == len(data)  # Nothing follows the head.
        except httptools.HttpParserError as error:
            raise NotHttpError(str(error)) from error
        finally:
            del self._parser  # Without this cycle, the garbage collector has nothing to do.
        return Reply(self.status, parse_json(self.body), self.headers, self.keeps_connection)

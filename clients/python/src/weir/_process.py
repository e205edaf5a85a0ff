"""The files and threads of this process. A lack of them is no failure of a node."""

import _thread
import errno
import os
import socket
from collections.abc import Callable

_FILES_MAX = 1 << 20
_SHORTAGES = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM, errno.EADDRNOTAVAIL)


def files_max() -> int:
    """The limit of open files."""
    limit = os.sysconf("SC_OPEN_MAX") if hasattr(os, "sysconf") else 512
    return limit if limit > 0 else _FILES_MAX


def shortage_of(error: OSError) -> OSError | None:
    """The lack of files, memory or ports that has caused the error, if any."""
    if isinstance(error, ConnectionError):
        return None
    if type(error) is OSError:
        return error if error.errno in _SHORTAGES else None
    # The resolver and TLS read files, and report other errors if they cannot open them.
    try:
        for one in socket.socketpair():
            one.close()
    except OSError as other:
        return other if other.errno in _SHORTAGES else None
    return None


def start_thread(work: Callable[[], None]) -> bool:
    """Returns False if the process gets no thread. Under eventlet and gevent it is a greenlet."""
    try:
        # Unlike `Thread.start`, this does not block an event loop until the thread runs.
        _thread.start_new_thread(work, ())
    except RuntimeError, MemoryError:
        return False
    return True

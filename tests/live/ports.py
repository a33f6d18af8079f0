"""Finds free local ports for real nodes."""

import os
import socket
from contextlib import ExitStack, suppress


def free_ports(count: int = 8) -> int:
    """The first of ``count`` consecutive free ports below the ephemeral range.

    Each process starts at a range of 16 of its own, since its nodes bind the ports only later.
    """
    for first in range(20_000 + os.getpid() % 500 * 16, 30_000, 16):
        with suppress(OSError), ExitStack() as stack:
            for port in range(first, first + count):
                stack.enter_context(socket.create_server(("127.0.0.1", port)))
            return first
    raise AssertionError("no ports are free")

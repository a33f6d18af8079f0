"""The memory that this process uses, and the memory that it may use."""

import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

_CONTAINER_LIMIT: Final = Path("/sys/fs/cgroup/memory.max")


def memory_limit() -> int:
    """Return the bytes that this process may use: the smallest of the machine's memory, the
    container's limit and ``ulimit``."""
    import psutil

    limits: list[int] = [psutil.virtual_memory().total]
    if sys.platform != "win32":
        import resource

        for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA):
            limits.append(resource.getrlimit(kind)[0])
        with suppress(OSError, ValueError):
            limits.append(int(_CONTAINER_LIMIT.read_bytes()))
    return min(limit for limit in limits if limit > 0)


def peak_memory(*, with_children: bool = False) -> int:
    """Return the peak resident memory of this process, in bytes. ``with_children`` gives the peak
    of a child that has ended instead, if that is higher; Windows keeps no record of those."""
    if sys.platform == "win32":
        import psutil

        return int(psutil.Process().memory_info().peak_wset)
    else:
        import resource

        peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        if with_children:
            peak = max(peak, resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)
        # macOS reports bytes, and Linux kibibytes.
        return peak if sys.platform == "darwin" else peak * 1024

"""The clocks that measure tests."""

from pathlib import Path

from chainsim.support.wall_clock import now_ns


def cpu_seconds() -> float:
    """The CPU time of this process, and of its child processes that have ended."""
    import resource  # Windows lacks it, and doesn't measure tests

    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


def unqueued_seconds() -> float:
    """A clock that stands still while this process waits for a free core, where Linux tells."""
    try:
        queued_ns = int(Path("/proc/self/schedstat").read_bytes().split()[1])
    except OSError:
        queued_ns = 0
    return (now_ns() - queued_ns) / 1e9

"""The only module that reads the real clock, to time runs and to drive real processes. No simulated
result depends on it."""

import os
import time


def now_ns() -> int:
    """Monotonic time in nanoseconds, for measuring intervals."""
    return time.perf_counter_ns()


def common_ns() -> int:
    """Monotonic time in nanoseconds, comparable across the processes of this machine."""
    return time.monotonic_ns()


def calendar_us() -> int:
    """Microseconds since 1970 by this machine's clock, which may be set forward or back."""
    return time.time_ns() // 1000


def sleep(seconds: float) -> None:
    """Blocks the calling thread."""
    time.sleep(seconds)


def cpu_ns() -> int:
    """CPU time of this thread in nanoseconds; only differences mean anything."""
    return time.thread_time_ns()


def all_threads_cpu_s() -> float:
    """CPU time of this process in seconds; only differences mean anything."""
    return time.process_time()


def children_cpu_ns() -> int:
    """Total CPU time of terminated child processes, in nanoseconds; 0 on Windows."""
    times = os.times()
    return int((times.children_user + times.children_system) * 1e9)


def seconds_since(start_ns: int) -> float:
    """Wall seconds since ``start_ns``, to the millisecond."""
    return round((now_ns() - start_ns) / 1e9, 3)

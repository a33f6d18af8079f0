"""A pytest plugin: the Python frames of a session fit into one block of memory.

CPython keeps frames in blocks of 16 KB, and frees a block as soon as its first frame returns. A
loop whose calls cross the end of a block therefore maps and unmaps memory for each call, which can
take a hundred times as long as the call. The frames of pytest, xdist and Hypothesis move the inner
loops of many tests to that place.
"""

from _pytest.main import _main as collect_and_run

FRAME_SLOTS = 2**14
"""The size of a block is a power of two. A frame of just over 128 KB thus gets one of 256 KB, and
leaves the other half to the functions that it calls."""


def pytest_configure() -> None:
    collect_and_run.__code__ = collect_and_run.__code__.replace(co_stacksize=FRAME_SLOTS)

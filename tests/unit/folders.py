"""Reads a folder's files, and imitates a full disk."""

import resource
from contextlib import contextmanager


@contextmanager
def size_limit(size):
    """Makes writes beyond ``size`` bytes of a file fail, as on a full disk."""
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)


def contents(folder):
    return {path.name: path.read_text() for path in folder.iterdir()}

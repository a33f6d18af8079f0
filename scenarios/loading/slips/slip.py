"""A *slip* is a value of a valid scenario that its author probably did not mean."""

from typing import NamedTuple

from scenarios.loading.checking.phase import Valid
from scenarios.loading.reading.saved_by import COPY_HEADER


class Slip(NamedTuple):
    """One value that was probably not meant."""

    paths: tuple[str, ...]
    """The fields in which the mistake may be, the likeliest first. Of two spellings of a name, for
    example, either may be wrong."""
    message: str
    """The text for the user. It says how the value was read, and what to write instead, as in
    ``500 counts thousandths of a unit; write "0.500 GOLD" for that, or "500.000 GOLD"``."""
    names: tuple[str, ...] = ()
    """The doubted names. Any of them in the scenario's list ``confirmed`` settles the doubt."""


def is_users(valid: Valid, path: str) -> bool:
    """Whether a user wrote the value at ``path``, in a file or in an option of the command."""
    read = valid.read
    written = valid.expanded.short.written_path(path)
    if path.partition(".")[0] in read.applied.lines or read.is_changed_at(written):
        return True
    source = read.origin(written)
    if source is None or source.is_by_user or source.text.startswith(COPY_HEADER):
        return True
    # chainsim never saves a top-level ``steps``, so a user has edited a saved file that has one.
    return "steps" in source.top_level and not source.is_shipped

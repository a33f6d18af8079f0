"""Plants published consensus bugs in the built-in Raft and in the Tendermint example."""

import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from chainsim.examples import tendermint
from tests.mutants.edits import Edit, table


class Bug(msgspec.Struct, frozen=True, kw_only=True):
    """A published bug, as edits of exactly one of the two protocols."""

    name: str
    source: str
    """The publication that describes it."""
    mistake: str
    breaks: str
    """The violated property."""
    raft: tuple[Edit, ...] = ()
    tendermint: tuple[tuple[str, str], ...] = ()
    """(original text, mutated text) in the example's file."""

    def __post_init__(self) -> None:
        assert bool(self.raft) != bool(self.tendermint), f"{self.name} must edit one protocol"


@contextmanager
def planted(bug: Bug, folder: Path) -> Iterator[str]:
    """Yield the value of ``consensus.protocol`` that has the bug.

    Raft is edited in this process's memory, for the duration of the block. The Tendermint example
    is copied into ``folder``, which must exist.
    """
    if bug.raft:
        with table(0, [(bug.name, bug.breaks, bug.raft)])[0].apply():
            yield "raft"
        return
    source = Path(tendermint.__file__).read_text(encoding="utf-8")
    for right, wrong in bug.tendermint:
        assert source.count(right) == 1, f"the Tendermint example no longer says: {right}"
        source = source.replace(right, wrong)
    copy = folder.resolve() / f"{bug.name}.py"
    copy.write_text(source, encoding="utf-8")
    yield "exec:" + shlex.join([sys.executable, "-S", str(copy)])

"""Opens the stored chain of a run or a validator, to browse its blocks and accounts.

A folder may name a protocol that a user wrote. Browsing never imports or runs that code.
"""

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from chainsim.api.chains import (
    code_doubts,
    read_genesis,
    stored_summary,
    validator_chain,
    verify_folder,
)
from chainsim.chain.browse.reader import Chain
from chainsim.chain.browse.source import Source
from chainsim.chain.verdict import Verification
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary
from consensus.declaring.lookup import without_users_code
from nodes.ledger.genesis import Genesis


class RunChain(Chain):
    """The chain in a run's folder: its blocks, transactions, accounts and assets."""

    def __init__(self, folder: Path, summary: RunSummary | None, owner: object = None) -> None:
        name = summary.scenario if summary else folder.name
        genesis = partial(_earlier_genesis, folder)
        doubts = partial(code_doubts, summary)
        source = Source(folder / run_folder.CHAIN, name, genesis, summary, code_doubts=doubts)
        super().__init__(source, owner)
        self._folder: Final = folder

    def verify(self) -> Verification:
        """Checks the chain as ``chainsim verify`` does. The result is true if it is intact."""
        return verify_folder(self._folder)


def chain_of_run(folder: Path) -> RunChain:
    """The chain of a stored run, even if its summary is lost."""
    return RunChain(folder, stored_summary(folder))


@contextmanager
def chain_of_validator(path: Path) -> Iterator[Chain]:
    """Verifies a validator's blocks, and copies them into a temporary database. Raises
    ``Damage``, ``Refused`` and ``OSError``."""
    from chainsim.processes.deployed.export import write_database

    with tempfile.TemporaryDirectory(prefix="chainsim-") as scratch, without_users_code():
        stored = validator_chain(path)
        folder, database = stored.folder, Path(scratch, run_folder.CHAIN)
        write_database(stored, database)
        damage = [problem.message for problem in stored.damaged_files()]
        if damage:
            damage.append("the balances may be out of date, because later blocks may be lost")
        yield Chain(
            Source(database, folder.id, lambda: folder.spec.genesis, None, folder.began_us, damage)
        )


@without_users_code()
def _earlier_genesis(folder: Path) -> Genesis:
    """Rebuilds the genesis for a run of an earlier release, whose database lacks it. Only the
    parties and assets are reliable; the keys may be wrong."""
    from chainsim.api.loading import load_recorded
    from scenarios.market.genesis import cheap_genesis

    if (stored := folder / run_folder.GENESIS).is_file():
        return read_genesis(stored)
    scenario = load_recorded(folder)
    return cheap_genesis(scenario)

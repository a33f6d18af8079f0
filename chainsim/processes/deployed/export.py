"""Builds a ``chain.sqlite`` from one validator's folder, for commands such as ``show`` and
``export``.

A ``Walk`` verifies and executes the stored blocks one by one. A *gap* is a range of blocks that the
validator lacks.
"""

from pathlib import Path
from typing import Final

from chainsim._version import __version__
from chainsim.chain.rows import balance_rows
from chainsim.chain.walk import Walk
from chainsim.chain.writer import replace_balances, write_chain
from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.stored_chain import StoredChain

GAP_REMEDY: Final = "Use another validator's folder, or run this one until it has fetched them"


def write_database(stored: StoredChain, path: Path) -> str:
    """Verifies and writes all blocks, and the state after the last one. Returns a description of
    the missing blocks, if there are any. Raises ``Damage`` and ``Refused``."""
    stored.require_data()
    walk, meta = Walk(stored), {"version": __version__}
    write_chain(path, stored.origin, walk.blocks(), walk.opening, meta, lambda: walk.ledger)
    if not walk.gaps:
        return ""
    gap = f"{stored.folder.path} has a gap: {walk.gap_message()}. {GAP_REMEDY}"
    # The postings skip the gap, so the final balances must come from the executed state.
    final = walk.balances()
    if final is None:
        raise Unusable(f"{gap}. Its balances are unknown until then")
    replace_balances(path, balance_rows(walk.opening, final))
    return gap

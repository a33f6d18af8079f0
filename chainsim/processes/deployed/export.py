"""Builds a chain database from one validator's folder, for ``chainsim export``."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

from chainsim import __version__
from chainsim.chain.origin import describe_chain
from chainsim.chain.schema import BalanceKey
from chainsim.chain.writer import write_chain
from chainsim.processes.deployed.folder import DATA, Unusable
from chainsim.processes.deployed.stored_chain import StoredChain
from chainsim.results.validators.final_state import balances_of
from consensus.crypto import Ed25519Scheme
from nodes.ledger.execution import Ledger


def write_database(stored: StoredChain, path: Path) -> None:
    """Writes all verified blocks, and the balances after the last one. Raises ``Unusable``."""
    genesis, folder = stored.folder.spec.genesis, stored.folder.path
    if not stored.height and not (folder / DATA / stored.folder.id / "blocks").is_file():
        raise Unusable(f"{folder} has neither data/ nor archive/: export another validator's")
    spec = stored.folder.spec
    origin = describe_chain(genesis, spec.protocol, spec.declared, Ed25519Scheme(), is_seeded=False)
    meta = {"version": __version__, "chain": genesis.hash.hex()}
    write_chain(
        path,
        origin,
        ((block, None) for block in stored.blocks()),
        balances_of(Ledger(genesis)),
        meta,
    )
    if stored.gaps:
        path.unlink()
        write_chain(
            path,
            origin,
            ((block, None) for block in stored.blocks()),
            _balances_across_gaps(stored),
            meta,
        )


def _balances_across_gaps(stored: StoredChain) -> dict[BalanceKey, int]:
    """Genesis balances plus the effect of the missing blocks, derived from the stored ledger."""
    ledger = stored.ledger()
    if ledger.height < stored.gaps[-1][-1]:
        raise Unusable(f"{gap_message(stored)}. Its balances are unknown until then")
    balances = Counter(balances_of(ledger))
    for block in stored.blocks():
        if block.header.height <= ledger.height:
            for receipt in (*block.receipts, *block.system_receipts):
                for each in receipt.postings:
                    balances[each.account, each.asset, each.partition] -= each.delta
    return {key: amount for key, amount in balances.items() if amount}


def gap_message(stored: StoredChain) -> str:
    """An error message that lists the blocks missing from a stored chain, and the remedy."""
    spans = (f"{gap[0]} to {gap[-1]}" if len(gap) > 1 else str(gap[0]) for gap in stored.gaps)
    return (
        f"{stored.folder.path} has a gap: of {stored.height} blocks, it lacks {', '.join(spans)}. "
        "Export another validator's folder, or run this one until it has fetched them"
    )

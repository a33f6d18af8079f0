"""In generated markets, a page as of a block equals that of a run which stops at the block.

The second run is a simulation of its own. It never makes a later block, and its state comes from a
validator's ledger, so it shares nothing with the way in which ``Chain.at`` hides blocks.
"""

import sqlite3
import warnings
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.api.run_outcome import Run
from chainsim.chain.browse.reader import Chain
from chainsim.chain.browse.source import Present, Source
from chainsim.chain.browse.values import Account, Shown
from chainsim.runs.build import build
from chainsim.runs.folder_writing.run_database import write_database_so_far
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.custody_markets import custody_market, with_stated_accounts
from tests.properties.governed_markets import governed_market
from tests.properties.limited_markets import limited_market
from tests.properties.moving_markets import moving_market
from tests.properties.sites import site_market

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]


def market_with_shortfalls(seed: int) -> dict:
    market = site_market(seed, has_shortfalls=True, has_onboarding=True)
    market["schema"] = 6
    market["genesis"].pop("rules_version", None)  # halts need recent rules
    del market["expect"]["beside"]  # no page reads the run without faults
    return market


def market_with_coupons(seed: int) -> dict:
    return with_stated_accounts(custody_market(seed))


GENERATORS = (
    market_with_coupons,
    governed_market,
    limited_market,
    moving_market,
    market_with_shortfalls,
)


def stopped_chain(run: Run, height: int, path: Path) -> Chain:
    """The chain of a new simulation of the run's scenario, which stops at this height."""
    simulation = build(run.scenario, memoise=True)
    simulation.enable_shortcuts()
    tree = simulation.measurement.forks.tree
    simulation.world.run(run.summary.virtual_time_us, stop=lambda: len(tree.chain) >= height)
    write_database_so_far(path, simulation)
    with closing(sqlite3.connect(path)) as connection, connection:
        # A page as of a block leaves out the requests that were still under way.
        connection.execute(
            "DELETE FROM requests WHERE digest NOT IN (SELECT digest FROM transactions)"
        )
    labels = {node.id: node.name for node in run.summary.nodes}
    present = Present(tree.chain[-1].header.time_us, run.summary.clock, None, labels)
    return Chain(Source(path, "stopped", lambda: simulation.genesis, present=present))


def names_in(chain: Chain) -> Iterator[str]:
    yield from ("programme", "parties", "assets", "accounts")
    yield from (f"party {match.name}" for match in chain.find("parties").matches)
    yield from (f"asset {match.name}" for match in chain.find("assets").matches)
    yield from (f"account {holding.account}" for holding in chain.find("accounts").holdings)


def without_waits(value: Shown) -> Shown:
    """Drops the clients' waits, because the stopped run ends before their last replies."""
    if not isinstance(value, Account):
        return value
    sent = tuple(replace(entry, wait_us=None) for entry in value.transactions)
    return replace(value, transactions=sent)


@pytest.mark.parametrize("seed", sized((0, 1, 2, 3, 14), range(200)))
def test_pages_as_of_a_drawn_block_equal_those_of_a_run_that_stops_there(seed, tmp_path):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        run = chainsim.run(GENERATORS[seed % len(GENERATORS)](seed))
    drawn = Stream(seed, "earlier pages").between(1, len(run.chain.blocks) - 1)
    stopped = stopped_chain(run, drawn, tmp_path / "chain.sqlite")
    height = len(stopped.blocks)  # a validator may execute several blocks in one step
    assert drawn <= height < len(run.chain.blocks)
    earlier = run.chain.at(height)
    for name in dict.fromkeys(names_in(stopped)):
        page, expected = earlier.find(name), stopped.find(name)
        heading, *notes = page.notes
        assert heading.startswith(f"As of block {height:,},")
        assert without_waits(replace(page, notes=tuple(notes))) == without_waits(expected), name
        # The first section has the notes.
        sections = expected.screen(None).sections[bool(notes) :]
        assert page.screen(None).sections[1:] == sections, name
        assert page.screen(None).title == expected.screen(None).title

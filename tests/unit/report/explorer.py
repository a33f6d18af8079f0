"""Compares the data of a report's explorer with the values of ``run.chain``."""

from collections.abc import Iterator
from pathlib import Path

from chainsim.api.browsing import chain_of_run
from chainsim.api.loading import load_recorded
from chainsim.report.pages.explorer import Explorer, explorer_of, links, row_limit
from chainsim.report.replay.observed import read_summary
from consensus.declaring.lookup import without_users_code
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.unit.report.conftest import HOLIDAY

MARKUP = "</script><img src=x onerror=alert(1)>"
REFUSED = f"""
[[workload]]
kind = "script"

[[workload.steps]]
at = "24h30m"
from = "b"
tx = "TRANSFER"
body = {{ source = "b/cash", target = "bsp/cash", amount = "5000000.00 PHP" }}
reference = "{MARKUP}"
expect_code = "E_FREE_BAL"

[[workload.steps]]
at = "24h31m"
from = "b"
tx = "NOOP"
reference = "b#1"
"""


def with_refusal() -> Scenario:
    """A day with an outage and a late refused payment. A name and a reference contain HTML,
    and another reference is the id of an earlier transaction."""
    return load_text(HOLIDAY + REFUSED)


@without_users_code()
def explorer_in(folder: Path) -> Explorer:
    return explorer_of(folder, read_summary(folder), load_recorded(folder))


def explorer_agrees(folder: Path) -> Iterator[str]:
    """Yields an empty string for each case that holds, or else what is wrong."""
    explorer, chain = explorer_in(folder), chain_of_run(folder)
    home, *pages = explorer.pages
    yield "" if home.screen == chain.blocks.screen() else "the first screen differs"
    # Python reads the trace for each single life, so only a sample of the pages is compared.
    for page in pages[:: 1 + len(pages) // 40]:
        value = chain.find(page.names[0])
        is_same = page.screen == value.screen(row_limit(value))
        yield "" if is_same else f"the page {page.names[0]} differs"
    if explorer.note:
        return
    titles = {page.screen.title for page in pages}
    for entry in chain.find("list transactions").transactions:
        yield "" if f"{entry.id}: {entry.line}" in titles else f"{entry.id} has no page"
    names = {name for page in pages for name in page.names}
    for target in {link.target for page in explorer.pages for link in links(page.screen)}:
        yield "" if target in names else f"the link to {target} opens nothing"

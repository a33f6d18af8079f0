"""Compares what ``show`` and ``run.chain`` say about a run with the run's other tables.

Each function yields one entry for each case: an empty string if it holds, or else what is wrong.
"""

import io
import json
from collections import Counter
from collections.abc import Iterator
from contextlib import redirect_stdout

import msgspec
from rich.cells import cell_len

from chainsim.api.chains import block_source
from chainsim.api.results import Run
from chainsim.chain.browse.layout import Link
from chainsim.cli.study_run.show import command
from consensus.declaring.lookup import declaration_of
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import DVP, PAYMENT
from nodes.ledger.transactions import decode
from tests.properties.statements import deals_add_up, deals_agree
from tests.unit.report.explorer import explorer_agrees

DEALS = ("PAYMENT_QUEUE", "DVP_PROPOSE", "BID", "BID_REVEAL", "SUBSCRIBE", "TENDER")


def browsing_cases(run: Run) -> Iterator[str]:
    """All comparisons, for a run that this version has just saved."""
    yield from balances_agree(run)
    yield from outcomes_agree(run)
    yield from deals_agree(run)
    yield from screens_agree(run)
    assert run.folder is not None
    yield from explorer_agrees(run.folder)


def _equal(found: object, expected: object, what: object) -> str:
    return "" if found == expected else f"{what}: {found}, and not {expected}"


def balances_agree(run: Run) -> Iterator[str]:
    """Every statement ends at the stored balance, and holders add up to the supply."""
    yield from deals_add_up(run)
    stored = Counter[tuple[str, str]]()
    for row in run.balances.rows():
        stored[row["account"], row["asset"]] += row["amount_minor"]
    ends = Counter[tuple[str, str]]()
    for account in {*run.balances["account"], *run.postings["account"]}:
        for statement in run.chain.account(account).statements:
            balance = statement.opening.minor
            for line in statement.lines:
                balance += line.change.minor
                yield _equal(line.balance.minor, balance, line)
            yield _equal(statement.closing.minor, balance, account)
            ends[statement.account, statement.asset] = balance
    yield _equal(ends, stored, "the ends of the statements")
    for name in {asset for _, asset in ends}:
        asset = run.chain.holders(name)
        yield _equal(sum(held.balance.minor for held in asset.holders), asset.supply.minor, name)


def outcomes_agree(run: Run) -> Iterator[str]:
    """Payments and trades end as in the ledger's state; bids and orders as in the settlements."""
    assert run.result is not None
    entries = run.chain.find("transactions").transactions
    deals = [entry for entry in entries if entry.type in DEALS and entry.code == "OK"]
    rows = run.result.measures.tables.settlements.rows
    ledger = _final_ledger(run)
    for entry in deals:
        block = run.result.chain[entry.height - 1]
        if entry.type == "PAYMENT_QUEUE":
            deal = ledger.get(PAYMENT, dict(block.receipts[entry.position].data)["payment"])
        elif entry.type == "DVP_PROPOSE":
            deal = ledger.get(DVP, decode(block.batch.requests[entry.position].operation).body.id)
        else:
            continue
        has_ended = deal.status in ("SETTLED", "EXPIRED", "CANCELLED")
        yield _equal(entry.outcome, deal.status.lower() if has_ended else "waiting", entry.id)
    sales = Counter[str]()
    for row in rows:
        if row.kind in ("allotment", "buy-back") and row.ending:
            sales[row.ending.kind] += len(row.amounts)
    told = Counter(entry.outcome for entry in deals if entry.type in DEALS[2:])
    for outcome in ("settled", "lapsed"):
        yield _equal(told[outcome], sales[outcome], f"{outcome} bids and orders")


def _final_ledger(run: Run) -> Ledger:
    with block_source(run.folder) as source:
        origin = source.origin
    ledger = Ledger(origin.genesis, None, origin.verifier(), declaration_of(origin.protocol))
    time_us = 0
    for block in run.result.chain:
        time_us = ledger.execute_block(block.header.height, time_us, block.batch).time_us
    return ledger


def screens_agree(run: Run) -> Iterator[str]:
    """The first screen and all that it suggests fit 80 columns, and the command has the same."""
    sections = run.chain.blocks.screen().sections
    cells = [row[0] for section in sections[-1:] for row in section.rows]
    for name in ("", *(cell.target for cell in cells if isinstance(cell, Link))):
        value = run.chain.find(name)
        lines = repr(value).splitlines()
        yield _equal([line for line in lines if cell_len(line) > 80], [], "wide lines")
        fields = json.loads(msgspec.json.encode(value))
        yield _equal(json.loads(_printed(run, name, "--json")), fields, name)
        words = "".join(lines).replace("the attributes have all", "--all shows them")
        is_same = "".join(_printed(run, name).split()).startswith("".join(words.split()))
        yield "" if is_same else f"the terminal shows {name!r} differently"


def _printed(run: Run, *arguments: str) -> str:
    with redirect_stdout(io.StringIO()) as printed:
        command.main([str(run.folder), *arguments], standalone_mode=False)
    return printed.getvalue()

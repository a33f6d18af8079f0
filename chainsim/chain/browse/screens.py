"""Turns a block, a transaction, an account or an asset into a ``Screen``: a title and some tables.

The terminal, notebooks and the report all show these screens. ``limit`` is the maximum number of
rows in a table, and ``cut`` returns the rows to show and the number omitted. ``facts`` makes a
table of (label, value) pairs, without the empty values. A column whose name begins with ">" is
right-aligned, and a ``Link`` names another screen. A transaction's *life* is its timeline: its own
progress from due to final, and the faults and view changes during that time.
"""

from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import Any

from chainsim.chain import lookup
from chainsim.chain.browse import values
from chainsim.chain.browse.blocks import BlockReader
from chainsim.chain.browse.entries import Entries
from chainsim.chain.browse.layout import Cell, Link, Screen, Section, TableRow
from chainsim.chain.browse.life import WAITS
from chainsim.chain.browse.overview import overview
from chainsim.chain.browse.programme import Programme
from chainsim.chain.browse.programme_screen import custody_section, limit_sections, programme_screen
from chainsim.chain.browse.reserves import refusal_text, shortfall_text
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.statement_screen import statement_sections
from chainsim.chain.browse.token_values import TokenValue
from chainsim.chain.browse.trade_screen import traded_sections
from chainsim.chain.browse.value_screen import (
    total_text,
    unknown_value_remarks,
    value_cells,
    values_section,
)
from chainsim.chain.browse.wording import (
    Dates,
    cut,
    describe_entry,
    entry_link,
    entry_table,
    facts,
    link,
    money,
    party,
    restricted_parts_text,
    unit,
    when,
)
from chainsim.support.text.accounts import account_label
from chainsim.support.text.deals import deal_line
from chainsim.support.text.quantities import plural, seconds
from nodes.ledger.conventions.currencies import OUNCES, commodity_unit
from nodes.ledger.outcomes.settled_deals import contract_deals
from nodes.ledger.store import kinds
from nodes.ledger.values.codes import OK


def screen_of(
    value: values.Shown, entries: Entries, blocks: BlockReader, limit: int | None
) -> Screen:
    """The screen of any value, with its notes first, and without empty sections."""
    source = entries.source
    match value:
        case values.Blocks():
            screen = overview(value, entries, blocks, limit)
        case values.Block():
            screen = _block_screen(value, source, limit)
        case values.Transaction():
            screen = _transaction_screen(value, source, limit)
        case values.Transactions():
            screen = _transactions_screen(value, limit)
        case values.Account():
            screen = _account_screen(value, source, limit)
        case values.Asset():
            screen = _asset_screen(value, source, limit)
        case values.Balances():
            screen = _balances_screen(value, source, limit)
        case values.Contract():
            from chainsim.chain.browse.contracts import contract_screen

            screen = contract_screen(value, source, limit)
        case Programme():
            screen = programme_screen(value, limit)
        case _:
            assert isinstance(value, values.Matches)
            shown, omitted = cut(value.matches, limit)
            section = Section("", [(link(match.name), match.text) for match in shown], (), omitted)
            screen = Screen(f"{value.name}: {len(value.matches):,} found", [section])
    notes = Section("", [(note,) for note in value.notes])
    return Screen(screen.title, [section for section in (notes, *screen.sections) if section.rows])


def _block_screen(block: values.Block, source: Source, limit: int | None) -> Screen:
    signers = "no signed votes are stored"
    if block.signers:
        count = f"{len(block.signers)} of {len(block.validators) or 'the'} validators"
        signers = f"{', '.join(block.signers)} ({count})"
    # An empty block carries its parent's time, so the time of its proposal is shown.
    time_us = block.time_us if block.transactions else block.proposed_us
    header: list[tuple[str, Cell]] = [
        ("time", "" if time_us is None else when(source, time_us)),
        ("proposer", party(source, block.proposer)),
        ("decided in", f"{source.view_word} {block.view} of epoch {block.epoch}"),
        ("signed by", signers),
        ("hash", block.hash),
        ("parent", Link(block.parent, f"block {block.height - 1}")),
        ("txs root", block.transactions_root),
        ("receipts root", block.receipts_root),
        ("state root", block.state_root),
    ]
    sections = [
        facts(header),
        entry_table("Transactions", block.transactions, limit),
        entry_table("Actions of the ledger itself", block.actions, limit),
    ]
    count = plural(len(block.transactions), "transaction")
    return Screen(f"Block {block.height} of {source.height}: {count}", sections)


def _transaction_screen(value: values.Transaction, source: Source, limit: int | None) -> Screen:
    outcome = f"{value.outcome}: {value.reason}" if value.reason else value.outcome
    if value.code not in ("", OK):
        outcome += f" ({value.code})"
    deadline_us = (value.body or {}).get("deadline_us")
    header: list[tuple[str, Cell]] = [
        ("outcome", outcome),
        ("waited", _wait_text(value)),
        ("queued", f"{seconds(value.queued_us)} on the ledger" if value.queued_us else ""),
        ("deadline", "" if deadline_us is None else when(source, deadline_us)),
        ("type", value.type),
        (
            "sender",
            value.sender and Link(party(source, value.sender), source.party_target(value.sender)),
        ),
        ("co-signers", ", ".join(value.cosigners)),
        ("reference", ", ".join(name for name in value.references if name != value.id)),
        ("block", link(value.height, "block") if value.height else ""),
        ("hash", value.hash or ""),
    ]
    shown, omitted = cut(value.postings, limit)
    rows: list[TableRow] = []
    for posting in shown:
        account, change = _account_link(posting.account, source), posting.change
        asset = Link(unit(source, change.asset), f"asset {change.asset}")
        rows.append((account, posting.partition, f"{change.major:+,f}", asset))
    postings = Section("Postings", rows, ("account", "part", ">change", "asset"), omitted)
    sections = [facts(header), _deals_of_call(value, source, limit), postings]
    return Screen(f"{value.id}: {value.line}", [*sections, _life(value, source, limit)])


def _deals_of_call(value: values.Transaction, source: Source, limit: int | None) -> Section:
    """The transfers and trades that a contract made. Other transactions' lines tell their deals."""
    lines = []
    if source.genesis.contracts and value.postings:
        [receipt] = lookup.receipts(source.database, height=value.height, position=value.position)
        for deal in contract_deals(receipt.data):
            place, series = (receipt.height, receipt.position), source.latest_terms(deal.asset)
            price = source.deal_prices.price(deal, place, series, source.subjects.units)
            lines.append((deal_line(deal, price, value.sender, source.subjects),))
    shown, omitted = cut(lines, limit)
    return Section("Deals", shown, (), omitted)


def _account_link(account: str, source: Source) -> Link:
    return Link(account_label(account, source.subjects.owners), f"account {account}")


def _wait_text(value: values.Transaction) -> str:
    """Says how long a transaction's client waited, and what took the longest."""
    if value.wait_us is None:
        return ""
    is_final = any(event.kind == "final" for event in value.life)
    text = f"{seconds(value.wait_us)} {'for its' if is_final else 'without a'} result"
    if value.waits_us:
        longest_part = max(value.waits_us, key=value.waits_us.__getitem__)
        # Without a recorded proposal, the wait in the mempool ("pool") is included in "consensus".
        is_joint = longest_part == "consensus" and "pool" not in value.waits_us
        cause = "to be proposed and agreed on" if is_joint else WAITS[longest_part]
        if longest_part == "held" and value.held:  # ``held`` says why it wasn't sent sooner
            cause = value.held
        text += f", of which {seconds(value.waits_us[longest_part])} {cause}"
    return text


def _life(value: values.Transaction, source: Source, limit: int | None) -> Section:
    """The table of a transaction's timeline."""
    # A long outage adds many faults and view changes, so ``limit`` applies only to those. Events of
    # these kinds, and those that link to a block or a receipt (``see``), are always shown.
    own_kinds = ("due", "sent", "proposed", "final")
    others = [event for event in value.life if not event.see and event.kind not in own_kinds]
    omitted = set(others) - set(others[:limit])
    rows: list[TableRow] = []
    dates = Dates(source, rows)
    for event in value.life:
        if event not in omitted:
            time = dates.time(event.at_us, is_traced=True)
            rows.append((time, Link(event.text, event.see) if event.see else event.text))
    return Section("Life", rows, (">time", "event"), len(omitted))


def _transactions_screen(value: values.Transactions, limit: int | None) -> Screen:
    title = f"{value.name}: {plural(len(value.transactions), 'transaction')}"
    if value.name != "slowest":
        return Screen(title, [entry_table("", value.transactions, limit)])
    shown, omitted = cut(value.transactions, limit)
    rows = []
    for entry in shown:
        waits = [seconds(us) if us else "-" for us in (entry.wait_us, entry.queued_us)]
        block = link(entry.height, "block") if entry.height else "-"
        rows.append((entry_link(entry), block, *waits, entry.outcome, describe_entry(entry)))
    section = Section("", rows, ("id", ">block", ">waited", ">queued", "outcome", "what"), omitted)
    return Screen(f"{title} that waited longest; open one to see why", [section])


def _account_screen(value: values.Account, source: Source, limit: int | None) -> Screen:
    owner = party(source, value.owner)
    title = f"Party {owner}" if value.id == value.owner else f"Account {value.id} of {owner}"
    if value.country:
        title += f", country {value.country}"
    if limit and value.transactions:  # a party's screen has several tables
        limit = max(1, limit // 2)
    sections = statement_sections(value.statements, source, limit)
    sections = sections or [Section("", [("It has never had a balance of its own.",)])]
    if value.custody:
        totals = custody_section([value.custody], source.subjects.units.series, None)
        sections = [totals, _customer_holdings_section(value, source, limit), *sections]
    periods = _holding_periods_section(value, source, limit)
    sent = entry_table("Sent", value.transactions, limit)
    return Screen(title, [*_worth_sections(value.values, limit), periods, *sections, sent])


def _worth_sections(held: Sequence[TokenValue], limit: int | None) -> list[Section]:
    """The market value of a holder's tokens, in total and by token."""
    if not held:
        return []
    title = f"Market value of its tokens on {held[0].date}: {total_text(held)}"
    remarks = [(remark,) for remark in unknown_value_remarks(held)]
    return [values_section(title, held, limit), Section("", remarks)]


def _holding_periods_section(value: values.Account, source: Source, limit: int | None) -> Section:
    shown, omitted = cut(value.sellable, limit)
    rows = []
    for part in shown:
        start = f"from {part.first_day}" if part.first_day else "now"
        rows.append((f"{part.amount.major:,f}", unit(source, part.amount.asset), start))
    title = f"Holding periods of {value.owner}, in all its accounts"
    return Section(title, rows, (">amount", "asset", "may be sold"), omitted)


def _customer_holdings_section(value: values.Account, source: Source, limit: int | None) -> Section:
    shown, omitted = cut(value.customer_holdings, limit)
    rows = [_holding_row(holding, source, is_frozen=holding.is_frozen) for holding in shown]
    return Section("Customers' accounts", rows, ("account", ">balance", "asset"), omitted)


def _asset_screen(asset: values.Asset, source: Source, limit: int | None) -> Screen:
    shown, omitted = cut(asset.holders, limit)
    rows = []
    uncovered_columns, uncovered_cells = _uncovered_columns(asset)
    for holding in shown:
        share = f"{100 * holding.balance.minor / max(1, asset.supply.minor):.1f} %"
        remarks = [party(source, holding.owner), restricted_parts_text(holding.partitions)]
        amount, owner = f"{holding.balance.major:,f}", "; ".join(filter(None, remarks))
        country = holding.country or "unknown"
        figures = amount, share, *uncovered_cells.get(holding.account, ())
        rows.append((link(holding.account, "account"), *figures, country, owner))
    title = f"Holders after block {source.height}, in {unit(source, asset.id)}"
    columns = ("account", ">balance", ">share", *uncovered_columns, "country", "owner")
    holders = Section(title, rows, columns, omitted)
    supply = f"{money(source, asset.supply)} in {plural(len(asset.holders), 'account')}"
    terms = facts([("supply", supply), *_price_rows(asset.value), *_term_rows(asset, source)])
    limits = limit_sections(asset.limits, source.subjects.units.series, None)
    instrument = asset.terms.get("instrument", "cash")
    traded = traded_sections(
        [(each, asset.value) for each in asset.traded], limit, with_charts=True
    )
    return Screen(f"Asset {asset.id}: {instrument}", [terms, *traded, *limits, holders])


def _price_rows(value: TokenValue | None) -> Iterator[tuple[str, Cell]]:
    """Yields (label, value) for the price, yield and market value of a series' supply."""
    if value is None or value.price is None or not value.quantity.minor:
        return
    price, yield_, market_value = value_cells(value)
    yield "price", f"{price} on {value.date}"
    if value.yield_percent is not None:
        yield "yield", yield_
    yield "market value", market_value


def _uncovered_columns(asset: values.Asset) -> tuple[list[str], dict[str, list[str]]]:
    """The headings that a shortfall adds to the table of holders, and the cells by account."""
    headings, cells = [], {}
    for part in asset.uncovered:
        headings, cells[part.account] = [">uncovered"], [f"{part.amount.major:,f}"]
        if part.value:
            headings.append(f">worth {part.value.asset}")
            cells[part.account].append(f"{part.value.major:,f}")
    return headings, cells


def _uncovered_text(asset: values.Asset, source: Source) -> str:
    """The value of a shortfall, and how the table of holders shares it; empty without one."""
    if not asset.uncovered:
        return ""
    worth = "of unknown value, since the ledger has no price"
    if valued := [part.value for part in asset.uncovered if part.value]:
        total = source.amount(sum(value.minor for value in valued), valued[0].asset)
        worth = f"worth {money(source, total)} at the price of {asset.priced_on}"
    if asset.refused_backing:  # The row "shortfall" has only what the ledger recorded.
        missing = source.amount(sum(part.amount.minor for part in asset.uncovered), asset.id)
        worth = f"{money(source, missing)}, {worth}"
    return f"{worth}; shared below in proportion to the holdings"


def _term_rows(asset: values.Asset, source: Source) -> Iterator[tuple[str, Cell]]:
    """Yields (label, value) for the terms of a series; nothing for a currency."""
    if not (terms := asset.terms):
        return
    if asset.is_halted:
        stopped = "trades and issues"
        if asset.stops_redemptions:
            stopped = "trades, issues and redemptions"
        yield "halted", f"an authority has stopped its transfers, {stopped}"
    if asset.reserves is not None:
        origin = f"last count, less later redemptions; recorded on {asset.attested}"
        yield "reserves", f"{money(source, asset.reserves)} ({origin})"
    series_unit = source.subjects.units.series.get(asset.id, "")
    yield "shortfall", shortfall_text(asset.backing, series_unit)
    yield "uncovered", _uncovered_text(asset, source)
    if asset.overdrawn:
        excess = money(source, asset.overdrawn)
        yield "overdrawn", f"the ledger allowed {excess} more to be redeemed than the vault had"
    yield "warning", refusal_text(asset.refused_backing, series_unit)
    yield from ((name, terms[name]) for name in ("name", "isin", "underlying"))
    # The field ``metal`` names any commodity, and is empty for a bond.
    is_metal = commodity_unit(terms["metal"], None) == OUNCES
    if terms["instrument"] != "token":
        yield "metal" if is_metal else "commodity", terms["metal"]
    yield "contract", terms.get("contract", "")
    yield "issuer", _account_link(terms["issuer_account"], source)
    yield "issued", terms["issue_date"]
    yield "denomination", money(source, source.amount(terms["denomination"], asset.id))
    if not terms["metal"]:
        yield "matures", _maturity_text(asset, source)
        rules = terms["terms"]
        schedule = f"{plural(rules['frequency'], 'payment')} a year, {rules['day_count']}"
        if rules["coupon_type"] == "floating":
            yield "coupon", f"floating, spread {_percent_text(rules['spread_e4'])}, {schedule}"
        elif terms["coupon_e4"]:
            yield "coupon", f"{_percent_text(terms['coupon_e4'])} a year, in {schedule}"
        else:
            yield "coupon", "none"
    yield from _holder_rules(asset.id, terms["rules"], source)
    yield from _rates(terms.get("terms", {}))


def _holder_rules(series: str, rules: dict[str, Any], source: Source) -> Iterator[tuple[str, Cell]]:
    """Yields (label, value) for the rules on who may hold and transfer a series."""
    text = source.subjects.units.text
    yield "countries", ", ".join(rules["countries"])
    # A topic is an attested property that a holder must have, such as "accredited".
    yield "holders need", ", ".join(rules["topics"])
    if limit := rules["max_balance"]:
        yield "holding limit", f"{text(limit, series)} for each holder"
    if limit := rules["window_limit"]:
        period = plural(rules["window_days"], "day")
        yield "transfer limit", f"{text(limit, series)} for each holder in {period}"
    if rules["approval"]:
        yield "transfers need", "an approval each"
    if limit := rules["supply_limit"]:
        yield "supply limit", text(limit, series)


def _maturity_text(asset: values.Asset, source: Source) -> str:
    maturity: str = asset.terms["maturity_date"]
    if asset.redeemed:
        return f"{maturity}; redeemed"
    today = source.state.get(*kinds.DAY) if source.state else None
    if today and today.date.isoformat() >= maturity and asset.supply.minor:
        return f"{maturity}; still outstanding on {today.date}"
    return maturity


def _rates(terms: dict[str, Any]) -> Iterator[tuple[str, Cell]]:
    """The rates that transactions can set after a series is defined."""
    for fixing in terms.get("fixings") or ():
        yield f"coupon {fixing['number']}", f"reference rate {_percent_text(fixing['rate_e4'])}"
    if tax := terms.get("tax"):
        rates = [_percent_text(tax["rate_e4"])]
        rates += (
            f"{_percent_text(special['rate_e4'])} in {special['country']}"
            for special in tax["countries"]
        )
        rates += (
            f"{_percent_text(special['rate_e4'])} for {special['party']}"
            for special in tax.get("holders", ())
        )
        yield "tax", ", ".join(rates)


def _percent_text(rate_e4: int) -> str:
    """Formats a rate that is given in ten-thousandths of a percent: 125000 is "12.5 %"."""
    return f"{Decimal(rate_e4).scaleb(-4).normalize():f} %"


def _holding_row(holding: values.Holding, source: Source, *, is_frozen: bool = False) -> TableRow:
    balance = holding.balance
    limits = "all frozen" if is_frozen else restricted_parts_text(holding.partitions)
    text = "; ".join(filter(None, (unit(source, balance.asset), limits)))
    asset = Link(text, f"asset {balance.asset}")
    return _account_link(holding.account, source), f"{balance.major:,f}", asset


def _balances_screen(value: values.Balances, source: Source, limit: int | None) -> Screen:
    shown, omitted = cut(value.holdings, limit)
    rows = [_holding_row(holding, source) for holding in shown]
    moment = f"after block {value.height}" if value.height else "in the genesis"
    title = f"{plural(len(value.holdings), 'balance')} {moment}"
    return Screen(title, [Section("", rows, ("account", ">balance", "asset"), omitted)])

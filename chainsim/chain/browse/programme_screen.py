"""Lays out the *programme* as tables: the issued tokens, the cap on issuance, and who holds what.

It needs no stored chain, so the report and the test kit use it too. ``cut(rows, limit)`` returns
the first rows and the number omitted. In a ``Section``, a column whose name begins with ">" is
right-aligned. An amount has a ``major`` form (as in dollars) and a ``minor`` one (cents).
"""

import datetime
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Final

from chainsim.chain.browse.gain_screen import gains_section
from chainsim.chain.browse.layout import Screen, Section, TableRow
from chainsim.chain.browse.programme import Programme, Token, percent
from chainsim.chain.browse.programme_history import CapPeak, ValuePeak
from chainsim.chain.browse.reserves import refusal_text, shortfall_text
from chainsim.chain.browse.trade_screen import BARS, traded_sections
from chainsim.chain.browse.value_screen import total_text, unknown_value_remarks, values_section
from chainsim.chain.browse.values import Amount
from chainsim.chain.browse.wording import cut, link
from chainsim.support.text.holder_limits import LABELS, excess, format_limit_usage
from chainsim.support.text.prose import first_few
from chainsim.support.text.quantities import percent_up, plural
from nodes.ledger.limit_use import HolderLimit
from nodes.ledger.outcomes.custody import Custody

MAX_BARS: Final = 56
"""With its two dates, the chart then fits into 80 columns."""


def programme_screen(value: Programme, limit: int | None) -> Screen:
    """Returns the screen of the cap, tokens, exchanges and the assets kept for investors."""
    tokens, omitted = cut(value.tokens_in_order, limit)
    columns = ("token", ">outstanding", ">of cap", ">holders", ">abroad", "turnover")
    rows = [_token_row(token, value.cap) for token in tokens]
    remarks = [(remark,) for remark in _remarks(value)]
    firms, more_firms = cut(value.exchanges, limit)
    licences = [(firm.id, firm.licence, firm.name) for firm in firms]
    sections = [
        Section("", [(line,) for line in (*_cap_lines(value), *_value_lines(value))]),
        Section(f"Tokens after block {value.height:,}", rows, columns, omitted),
        prices_section(value, limit),
        *traded_prices_sections(value, limit, with_charts=True),
        gains_section(value, limit),
        *warning_sections(value.tokens_in_order),
        Section("", remarks),
        *limit_sections(value.limits, value.units, limit),
        Section("Exchanges", licences, ("exchange", "licence", "name"), more_firms),
    ]
    if any(firm.customers for firm in value.custody):
        sections.append(custody_section(value.custody, value.units, limit))
    title = f"Programme after block {value.height:,}: {plural(len(value.tokens), 'token')}"
    return Screen(title, [section for section in sections if section.rows])


def prices_section(value: Programme, limit: int | None) -> Section:
    """The table of the prices, yields and market values of the tokens that are outstanding."""
    values = [each for each in value.values if each.quantity.minor]
    return values_section(f"Market prices on {values[0].date}" if values else "", values, limit)


def traded_prices_sections(
    value: Programme, limit: int | None, *, with_charts: bool
) -> list[Section]:
    """The table of the prices at which the tokens have traded; empty if none has."""
    traded = [(each, token.value) for token in value.tokens_in_order for each in token.traded]
    return traded_sections(traded, limit, with_charts=with_charts)


def warning_sections(tokens: Sequence[Token]) -> list[Section]:
    """Returns a warning for each token that is halted, or not fully backed by its vault. They are
    separate from the table of tokens, which may be too long to show all rows."""
    rows: list[TableRow] = []
    for token in tokens:
        if shortfall := shortfall_text(token.backing, token.unit):
            rows.append((f"{token.id} is {shortfall}.",))
        if refusal := refusal_text(token.refused_backing, token.unit):
            rows.append((f"For {token.id}, {refusal}.",))
        if token.is_halted:
            rows.append((f"{token.id} is halted.",))
    return [Section("", rows)] if rows else []


def limit_sections(
    limits: Sequence[HolderLimit[Amount]], units: Mapping[str, str], max_rows: int | None
) -> list[Section]:
    """The table of some limits on holders, and the reasons for any that are exceeded. Empty
    sections are left out. ``units`` maps each series to its unit."""
    exceeded = [limit for limit in limits if limit.is_above]
    exceeding_series = {limit.series for limit in exceeded}
    rows: list[TableRow] = []
    for limit in sorted(limits, key=lambda limit: limit.series not in exceeding_series):
        token = link(limit.series, "asset")
        rows += ((token, *row) for row in _limit_rows(limit, units[limit.series]))
    shown, omitted = cut(rows, max_rows)
    sections = [
        Section("Limits on holders", shown, ("token", "limit", ">use", ">headroom"), omitted),
        Section("", [(f"{excess(limit)}.",) for limit in exceeded[:max_rows]]),
    ]
    return [section for section in sections if section.rows]


def _limit_rows(limit: HolderLimit[Amount], unit: str) -> Iterator[TableRow]:
    """Yields the row (label, use, headroom) of a limit, and any rows that break its use down."""
    label, headroom = LABELS[limit.name], "-"
    if limit.investor:
        label += f" ({limit.investor})"
    if limit.is_above:
        headroom = "above the limit"
    elif isinstance(limit.headroom, Amount):
        headroom = f"{limit.headroom.major:,f} {unit}"
    elif limit.headroom is not None:
        headroom = f"{limit.headroom:,}"
    yield label, format_limit_usage(limit), headroom
    if limit.unknown_country and limit.unknown_country.minor:
        yield "of which unknown country", f"{limit.unknown_country.major:,f} {unit}", "-"
    if limit.name == "hold_days" and limit.held and limit.held.minor:
        yield "locked by it", f"{limit.held.major:,f} {unit}", "-"


def custody_section(
    custody: Sequence[Custody[Amount]], units: Mapping[str, str], limit: int | None
) -> Section:
    """A table with a row for each custodian and asset. Custodians whose customers are *stranded*,
    because the firm's licence is out of force, come first. ``units`` maps each series to its
    unit."""
    rows: list[TableRow] = []
    for firm in sorted(custody, key=lambda firm: not firm.is_stranded):
        head: TableRow = firm.custodian, firm.licence or "-", f"{firm.customers:,}"
        if not firm.holdings:
            rows.append((*head, "none", ""))
        for amount in firm.holdings:
            asset = amount.asset
            if asset in units:
                asset = f"{units[asset]} of {asset}"
            if firm.is_stranded:
                asset += "; stranded"
            rows.append((*head, f"{amount.major:,f}", asset))
            head = "", "", ""  # The number of customers is the firm's, and not the asset's.
    shown, omitted = cut(rows, limit)
    columns = ("custodian", "licence", ">customers", ">holdings", "asset")
    return Section("Kept for investors", shown, columns, omitted)


def _cap_lines(value: Programme) -> Iterator[str]:
    """Yields the use of the cap after the last block and at its peak, and a chart of its days."""
    cap, peak = value.cap, value.cap_peak
    if not (cap and value.cap_used and value.cap_unused):
        yield "There is no cap on issuance."
        return
    used = percent_up(value.cap_used.minor, cap.minor)
    yield (
        f"After block {value.height:,}, {_cash(value.cap_used)} ({used}) of the cap of "
        f"{_cash(cap)} are used at issue prices, and {_cash(value.cap_unused)} are unused."
    )
    if peak is None and cap.minor:
        yield "The peak is unknown, because blocks are missing."
    if not (peak and peak.used.minor):
        return
    share = percent_up(peak.used.minor, cap.minor)
    yield f"The peak at issue prices was {_cash(peak.used)} ({share}), {_when(peak)}."
    if len(peak.daily_ppm) > 1:
        last_date = peak.first_date + datetime.timedelta(len(peak.daily_ppm) - 1)
        days = -(-len(peak.daily_ppm) // MAX_BARS)
        period = "day" if days == 1 else f"{days:,} days"
        yield f"Highest use in every {period}, from nothing ({BARS[0]}) to the peak ({BARS[-1]}):"
        yield f"{peak.first_date} {_bars(peak.daily_ppm, days)} {last_date}"


def _value_lines(value: Programme) -> Iterator[str]:
    """Yields the market value after the last block and, if that was higher, at its peak."""
    total, peak = value.market_value, value.value_peak
    if not value.values:
        if value.tokens:
            yield "The market value is unknown, because blocks or the run's scenario are missing."
        return

    def share_of_cap(amount: Amount | None) -> str:
        if not (value.cap and value.cap.minor and amount and amount.minor):
            return ""
        return f" ({percent_up(amount.minor, value.cap.minor)} of the cap)"

    if not value.counted_values:
        return
    yield f"The market value is {total_text(value.counted_values)}{share_of_cap(total)}."
    if peak and peak.value.minor > (total.minor if total else 0):
        yield f"It peaked at {_cash(peak.value)}{share_of_cap(peak.value)}, {_when(peak)}."


def _when(peak: CapPeak | ValuePeak) -> str:
    return f"on {peak.date} (block {peak.height:,})" if peak.height else "at the start"


def _bars(shares_ppm: Sequence[int], step: int) -> str:
    """A chart in one line, with a bar for the highest of every ``step`` shares. Bars are rounded
    down, so that only the peak has a full one."""
    peak_ppm = max(shares_ppm)
    highest = (max(shares_ppm[at : at + step]) for at in range(0, len(shares_ppm), step))
    return "".join(BARS[ppm * (len(BARS) - 1) // peak_ppm] for ppm in highest)


def share_abroad_text(tokens: Sequence[Token]) -> str:
    """Formats the share of some tokens that is held abroad; they must have the same unit. It is a
    lower bound if some holders' countries are unknown."""
    outstanding = sum(token.outstanding.minor for token in tokens)
    foreign = unknown = 0
    for token in tokens:
        if token.abroad:
            foreign += token.abroad.minor
            unknown += token.unknown_country.minor
        else:
            unknown += token.outstanding.minor
    if outstanding and unknown == outstanding:
        return "unknown"
    return ("≥ " if unknown else "") + _percent_or_dash(percent(foreign, outstanding))


def _token_row(token: Token, cap: Amount | None) -> TableRow:
    return (
        link(token.id, "asset"),
        f"{token.outstanding.major:,f} {token.unit}",
        percent_up(token.cap_used.minor, cap.minor) if token.cap_used and cap else "-",
        f"{token.holders:,}",
        share_abroad_text([token]),
        ", ".join(map(_cash, token.turnover)) or "none",
    )


def _remarks(value: Programme) -> Iterator[str]:
    yield from unknown_value_remarks(value.values)
    held = [token for token in value.tokens if token.outstanding.minor]
    if any(token.abroad is None for token in held):
        yield "The share held abroad is unknown if the issuer has no country."
    if any(token.abroad and token.unknown_country.minor for token in held):
        names = {limit.name for limit in value.limits}
        exception = ", except by a limit" if "max_abroad" in names else ""
        yield f"Some holders have no country, and are not counted as abroad{exception}."
    uncounted = (token.id for token in held if token.cap_used and not token.cap_used.minor)
    if unrated := [id_ for id_ in uncounted if id_ not in value.outside]:
        yield f"The cap doesn't count the opening holdings of {', '.join(first_few(unrated))}."
    if value.outside:
        totals = "The cap and the totals" if value.cap else "The totals"
        outside = ", ".join(first_few(value.outside))
        yield f"{totals} leave out tokens and private issues: {outside}."


def _cash(amount: Amount) -> str:
    return f"{amount.major:,f} {amount.asset}"


def _percent_or_dash(value: Decimal | None) -> str:
    """A percentage, or a dash if there is none."""
    return "-" if value is None else f"{value} %"

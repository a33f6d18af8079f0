"""Puts a ``Story`` into at most four plain sentences.

No sentence begins with a party's name, which may be an id that must not be capitalised.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.results.changes.wording import brief_cause
from chainsim.results.money.summary import wording
from chainsim.results.money.summary.subjects import in_turns
from chainsim.results.money.summary.values import Breach, Sum
from chainsim.results.outcome import LONG_OUTAGE_US
from chainsim.results.service.periods import State
from chainsim.results.story.facts import Story
from chainsim.results.story.recovery import RESUMPTION_US, Recovery
from chainsim.text.prose import MAX_NAMED, first_few, listed, sentences
from chainsim.text.quantities import long_duration, plural

_ROUNDING_US: Final = 30_000_000
"""An excess below this is lost when a duration is rounded to minutes."""
_STOPS: Final[dict[State, str]] = {
    "no-quorum": " because too few validators could work together",
    "changing-leader": " while the validators chose a leader",
}


def sentences_of(story: Story, *, has_objectives: bool = False) -> tuple[str, ...]:
    """Say what happened, what it cost, who bore it, and whether the day recovered. Any alarms come
    first, and the cost and its bearers then share a sentence. A page that ``has_objectives`` says
    there whether the day's settlement was completed."""
    cost, bearers = [story.holdings, *_cost(story)], [*_bearers(story)]
    money = [cost + bearers] if story.alarms else [cost, bearers]
    recovery = [_recovered(story, has_objectives), wording.extension(story.money), *story.caveats]
    groups = [[*story.alarms], [_happened(story)], *money, recovery]
    return tuple(sentences(["; ".join(filter(None, group))]) for group in groups if any(group))


def _happened(story: Story) -> str:
    recovery = story.recovery
    if story.faults:
        words = f"{story.when or 'in this run'}, {'; '.join(story.faults)}"
    elif story.has_planned_faults:
        words = "the planned faults had no effect, so the run tests none"
    else:
        words = "no faults were injected"
    if not recovery.outages or story.outcome.violated:  # the alarm says more
        return words
    how = f" {recovery.outages:,} times" if recovery.outages > 1 else _STOPS.get(recovery.state, "")
    if recovery.is_over and recovery.longest_us < LONG_OUTAGE_US:
        how = f" briefly{how}"
    link = "; " if story.faults[1:] else ", and " if story.faults else ", but "
    return f"{words}{link}service stopped{how}"


def _cost(story: Story) -> Iterator[str]:
    money = story.money
    harms: dict[Breach, str] = {
        "failed": wording.failed(money, in_detail=True),
        "late": wording.late(money, in_detail=True),
    }
    if caused := [part for part in harms if any(line.caused(part) for line in money.totals)]:
        is_partial = any(it.caused(part) != it.part(part) for it in money.totals for part in caused)
        yield " and ".join(map(harms.pop, caused)) + _why(story, is_aside=is_partial)
    yield from harms.values()
    if money.totals and not (caused or any(harms.values()) or story.holdings):
        counted = "obligation" if money.source == "obligations" else "settlement"
        yield f"no {counted} failed or missed its deadline"
    if "open" in story.outcome.concerns:
        yield wording.still_open(money)
    if not caused:
        yield wording.delayed(money)
    if not money.details.count("unsold"):
        yield wording.missed_bids(money)


def _why(story: Story, *, is_aside: bool = False) -> str:
    """The end of a clause, which gives its cause; empty if that is unknown."""
    if not (blame := story.blame):
        return ""
    cause = brief_cause(blame.cause)
    if blame.missed_auction:
        cause = f"{listed(first_few(blame.cause.parties))} missed the auction"
    if is_aside or blame.cause.kind == "fault":
        return f" ({'' if blame.is_sole else 'main '}cause: {cause})"
    return f"{'' if blame.is_sole else ', mainly'} because {cause}"


def _bearers(story: Story) -> Iterator[str]:
    if unpaid := _payees(story, "failed"):
        yield f"the shortfall fell on {unpaid}"
    if waiting := _payees(story, "late"):
        yield f"the late payments went to {waiting}"
    if story.changed and not story.money.has_harm_by_faults:
        yield f"against the run without faults, {story.changed}{_why(story)}"
    if need := story.need:
        extra = wording.rounded(story.money, need.extra, need.currency)
        bound = "at least " * any(impact.is_unsettled for impact in story.money.impacts)
        yield f"the need for liquidity rose most for {need.party}, by {bound}{extra}"


def _payees(story: Story, part: Breach) -> str:
    """List the parties with the largest failed or late receipts; a sole one needs no amount."""
    rankings = []
    for table in story.parties:
        rows = (
            (it.name, table.asset, it.late if part == "late" else it.failed) for it in table.rows
        )
        rankings.append(sorted((row for row in rows if row[2]), key=lambda row: -row[2].value))
    shares: dict[str, dict[str, Sum]] = {}
    for name, asset, share in in_turns(rankings):
        shares.setdefault(name, {})[asset] = share
    named = [name for name in shares if name]
    if len(shares) == 1:
        return listed(named)
    shown = named if len(shares) <= MAX_NAMED else named[: MAX_NAMED - 1]
    words = [f"{name} ({wording.in_assets(story.money, shares[name])})" for name in shown]
    if rest := len(shares) - len(shown):
        words.append("others" if "" in shares else f"{rest} others")
    return listed(words)


def _recovered(story: Story, has_objectives: bool) -> str:
    if "safety" in story.outcome.violated:  # validators halt after that, so outages only follow
        return ""
    recovery = story.recovery
    is_contradicted = story.outcome.violated and not recovery.outages
    service = "" if is_contradicted else _service(recovery)
    if recovery.completed is None or has_objectives:
        return service
    day = "the day's settlement was not completed as planned"
    if recovery.completed:
        day = f"{'the rest of ' * recovery.has_other_breaches}the day's settlement was completed"
    link = ", and " if recovery.completed == recovery.is_over else ", but "
    return link.join(filter(None, (service, day)))


def _service(recovery: Recovery) -> str:
    if not recovery.outages:
        return "the network kept serving" if recovery.is_observed else "availability is unknown"
    if recovery.unopened_days:
        return f"{plural(recovery.unopened_days, 'business day')} passed without being opened"
    length = long_duration(recovery.longest_us)
    if not recovery.is_over:
        since = f", after {length}" if recovery.outages == 1 else ""
        return f"service had not resumed when the run ended{since}"
    if recovery.resumed_in_time is False and recovery.longest_us < RESUMPTION_US + _ROUNDING_US:
        length = f"just over {length}"
    words = "service resumed after" if recovery.outages == 1 else "the longest outage lasted"
    return f"{words} {length}" + ", while the market was closed" * recovery.is_out_of_hours

"""Words what happened to a group of settlements, and why; ``setback_groups`` defines the terms."""

from collections import Counter
from collections.abc import Sequence

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.business import CASH_ISSUE, business_noun, counted, noun_of, verb_noun
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.obligations import hours
from chainsim.report.wording.story.facts import Story
from chainsim.report.wording.story.setback_groups import MIN_DELAY_US
from chainsim.results.values.changes import Cause, merge_causes
from chainsim.results.values.money.obligations import business_minutes
from chainsim.results.values.money.setbacks import Setback
from chainsim.results.values.money.totals import Settlements
from chainsim.results.wording.changes import brief_cause
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from scenarios.values.units import CLOCK_DAY_US


def setback_clause(story: Story, group: Sequence[Setback], payer: str = "") -> str:
    """A clause such as "5.00 EUR failed to settle (2 transfers)"."""
    value = wording.in_assets(story.money, wording.totals_by_asset(group))
    business = _counts_by_kind_text(story, group) + (f", due from {payer}" if payer else "")
    return f"{value} {_result_predicate(story, group)} ({business})"


def _result_predicate(story: Story, group: Sequence[Setback]) -> str:
    """Returns the predicate for a group of setbacks, such as "failed to settle"."""
    first = group[0]
    longest_us = max(setback.longest_us for setback in group)
    if first.order:
        return "was blocked"
    match first.result:
        case "failed":
            return "failed to settle"
        case "unsold":
            return f"of face value {'was still' if story.is_cut_short else 'stayed'} unsold"
        case "unpaid" if first.is_foreseen:
            return "stayed unpaid until the run ended, and so would miss its deadline"
        case "unpaid":
            return (
                f"missed its deadline and {'was still' if story.is_cut_short else 'stayed'} unpaid"
            )
        case "delayed":
            return f"was delayed by {_up_to_prefix(group)}{long_duration(longest_us)}"
    verb = "settled"
    # The result ``later`` means late even without the faults, so they didn't make it miss the
    # close.
    if story.money.missed_close and first.result != "later":
        verb = "missed the close and settled"
    # Give no length for the origin ``anyway``. Older summaries don't record how much of it the
    # faults added.
    if first.origin == "anyway" or not longest_us:
        return f"{verb} late"
    return f"{verb} {lateness(story.money, longest_us, group)}"


def _up_to_prefix(group: Sequence[Setback]) -> str:
    return "up to " if sum(setback.count for setback in group) > 1 else ""


def lateness(money: Settlements, late_us: int, group: Sequence[Setback]) -> str:
    """Returns a phrase such as "2 h late". If days are compressed, it scales the time up to a
    24-hour day, and says so."""
    day_us = money.details.day_us or CLOCK_DAY_US
    if day_us == CLOCK_DAY_US and late_us < MIN_DELAY_US:  # rounding up would overstate it
        return f"{_up_to_prefix(group)}{long_duration(late_us)} late"
    words = f"{_up_to_prefix(group)}{hours(business_minutes(late_us, day_us))} late"
    if day_us == CLOCK_DAY_US:
        return words
    return f"{words}, with {long_duration(day_us)} counting as a day"


def _counts_by_kind_text(story: Story, group: Sequence[Setback]) -> str:
    """Counts a group's settlements by kind, such as "2 trades of PIB-5Y and a coupon"."""
    counts = Counter[str]()
    series: dict[str, set[str]] = {}
    for setback in group:
        for business in setback.business:
            verb = verb_noun(story.verb_business, business.kind, business.series)
            noun = verb or business_noun(business)
            if verb and business.kind == "mint" and setback.asset not in story.money.units:
                noun = CASH_ISSUE
            counts[noun] += business.count
            # The series of a debt is what its payment bought, and not what was owed.
            series.setdefault(noun, set()).add("" if business.kind == "debt" else business.series)
    if not all(setback.business for setback in group):
        return plural(sum(setback.count for setback in group), "settlement")
    words = []
    for noun, count in counts.items():
        name = series[noun].pop() if len(series[noun]) == 1 else ""
        is_named = name and name != group[0].asset
        words.append(counted(count, noun) + (f" of {name}" if is_named else ""))
    return join_with_and(words)


def group_cause_clause(story: Story, group: Sequence[Setback]) -> str:
    """Returns the "because" clause for a group. If absent parties left securities unsold by bidding
    too late, it says that they missed the auction."""
    cause = merge_causes(setback.cause for setback in group)
    is_absence = cause and cause.kind == "absent" and not (cause.censor or cause.outage)
    results = {setback.result for setback in group}
    if (
        cause
        and is_absence
        and "unsold" in results
        and set(cause.parties) <= set(story.late_bidders)
    ):
        if len(results) > 1:  # The absence may have done the other harm directly.
            return f"{because_clause(cause)} and missed the auction"
        return f"because {join_with_and(first_few(cause.parties))} missed the auction"
    return because_clause(cause)


def because_clause(cause: Cause | None) -> str:
    """A clause that begins with "because"."""
    if cause is None:
        return "because of the faults"
    if (cause.kind, cause.type) == ("fault", "LICENCE_SET"):
        return "because a fault revoked a licence"
    if cause.kind == "fault":
        return f"because of the transactions that a fault made {cause.party} send"
    if cause.kind == "absent" and cause.outage:  # either may have come first
        return f"because {brief_cause(replace(cause, outage=UNSET))} and the network was out"
    return f"because {brief_cause(replace(cause, type=f'a {noun_of([cause.type])}'))}"

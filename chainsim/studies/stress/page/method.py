"""Writes the sentences on the method and the assumptions of a stress test, for its HTML page.

A stress test takes down one *target* (an institution or a city) at a time, and tries many *starts*
(times at which the outage begins). Most outages are only *screened*, that is, estimated without
consensus. A *remedy* is a changed setting that the test compares with the original. Value is *held
up* while it waits because of the outage. A ``Point`` is the tuple of settings that defines one run.
The page's first *sheet* has the findings; details follow.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Final

from chainsim.report.wording.names import city_name
from chainsim.report.wording.outcome.plain_words import ASSUMED
from chainsim.studies.planning.variation import Point
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.labels import Axes, labels, labels_by_point, other_settings
from chainsim.studies.stress.findings.values import Findings
from chainsim.studies.stress.outages.key_times import auction_times
from chainsim.studies.stress.ranking import HELD_UP, Ranking
from chainsim.studies.stress.search.chooser import BUDGET_STEPS
from chainsim.support.text.moments import clock_of
from chainsim.support.text.prose import first_few, join_with_and, sentences
from chainsim.support.text.quantities import long_duration, plural
from scenarios.derived_facts import seats
from scenarios.places.cities import node_cities
from scenarios.schema import Scenario
from scenarios.workload import Workload
from scenarios.workload.auction import Auction
from scenarios.workload.intraday_credit import NO_CREDIT, IntradayCredit
from scenarios.workload.log import Log
from scenarios.workload.script import Script
from scenarios.workload.transfers import Transfers

NAMED_TARGETS: Final = 3
"""The largest number of targets that a sentence names instead of counting them."""


def main_assumptions(analysis: Analysis) -> str:
    """The paragraph of main assumptions that ends the first sheet."""
    findings = analysis.findings
    has_log = any(isinstance(workload, Log) for workload in analysis.scenario.workload)
    has_auction = any(auction_times(analysis.scenario))
    business = "a payment log" if has_log else "the scenario's business"
    clauses = [f"the test replays {business}"]
    if findings.scope.starts_tried:
        clauses.append("the worst starts were searched for just before each target's instructions")
    else:
        clauses.append(
            "an untested start may be worse and, if cash is scarce, put another institution first"
        )
    clauses += limits(findings)
    if screened := sum(row.is_screened for row in analysis.rows):
        others = plural(screened, "outage")
        if findings.is_complete and not analysis.ranking.background.is_provisional:
            others = "the findings come from full simulations, and most other amounts"
        clauses.append(f"{others} are estimates from a simpler simulation")
    if findings.scope.cities:
        # The ledger may not exist yet, so even the sites that the scenario states are assumptions.
        clauses.append(f"halts depend on the servers' assumed sites: {_places(analysis.scenario)}")
    if not findings.remedies:
        clauses.append("no remedy was tested")
    if findings.without_outage:  # these clauses apply only if the test measured money
        clauses += [
            f"{_credit_clause(analysis.scenarios.values())}, and don't change their plans",
            "what fails never settles"
            + (", and unsold bonds count at face value" if has_auction else ""),
            "amounts are gross values, not financial losses",
        ]
    return sentences([*clauses, "details and the method follow on the next sheets"])


def limits(findings: Findings) -> list[str]:
    """Clauses on two limits of the test: the shortest wait that counts, and any untried starts."""
    scope = findings.scope
    clauses = []
    if scope.held_up_after_us:
        length = long_duration(scope.held_up_after_us)
        clauses.append(f"value counts as held up once it has waited {length}")
    if names := scope.beyond_budget:
        who = (
            join_with_and(list(names))
            if len(names) <= NAMED_TARGETS
            else plural(len(names), "target")
        )
        clauses.append(
            f"the search could try only some starts of {who}, so the worst cases are at least as "
            "large as shown"
        )
    return clauses


def _credit_clause(scenarios: Iterable[Scenario]) -> str:
    """A clause on whether banks can borrow during the day in all, some or none of the scenarios."""
    lends = {any(map(_draws_credit, scenario.workload)) for scenario in scenarios}
    if True not in lends:
        return "banks have no intraday credit"
    scope = " under some settings" if False in lends else ""
    return f"banks borrow against securities without interest{scope}"


def _draws_credit(workload: Workload) -> bool:
    if isinstance(workload, Script):
        return any(step.tx == "CREDIT_DRAW" for step in workload.steps)
    # A haircut of ``NO_CREDIT`` (100 %) leaves the collateral without value.
    return isinstance(workload, IntradayCredit) and workload.haircut < NO_CREDIT


def auctions(analysis: Analysis) -> str:
    """A sentence on the times of the scenario's auction; empty unless it has exactly one."""
    scenario = analysis.scenario
    planned = [workload for workload in scenario.workload if isinstance(workload, Auction)]
    if len(planned) != 1:
        return ""
    auction, clock = planned[0], clock_of(scenario)

    def time(at_us: int) -> str:
        day = clock.moment(at_us) if analysis.findings.scope.days > 1 else None
        return f"{clock.time(at_us)} on {day:%A}" if day else clock.time(at_us)

    return (
        f"The auction's bidding ends at {time(auction.closes)}, and it settles at "
        f"{time(auction.settles)}."
    )


def describe_runs(ranking: Ranking, scenarios: Mapping[Point, Scenario]) -> str:
    """Sentences on the number of finished runs, and on their targets, settings and faults."""
    labelled = labels_by_point(ranking)
    targets = {case.target for case in labelled.values()}
    starts = Axes(ranking, ranking.assets[0]).starts
    words = plural(len(ranking.rows), "simulated run")
    if any(targets):
        words += f" on {plural(len(targets), 'target')}"
    if len(starts) > 1:
        words += f", at {len(starts):,} starts from {starts[0]} to {starts[-1]}"
    values = labels(ranking).values()
    settings = [
        f"the {name} set to {_either(run_labels[place] for run_labels in values)}"
        for place, name in other_settings(ranking).items()
    ]
    if settings:
        words += f", with {join_with_and(settings)}"
    faults = _either(
        join_with_and(list(_varied_fault_phrases(scenarios[point], point))) for point in labelled
    )
    return sentences([words, faults and f"in each, {faults}"])


def _varied_fault_phrases(scenario: Scenario, point: Point) -> Iterator[str]:
    """Yield a phrase for each fault that the settings in ``point`` change."""
    tables = {setting.field.partition(".")[0] for setting in point}
    for index, fault in enumerate(scenario.faults):
        if f"faults[{index}]" in tables:
            words = fault.PHRASE.format(who="the target", was="was", kind=fault.kind)
            yield f"{words} for {long_duration(fault.for_)}" if fault.for_ else words


def _either(words: Iterable[str]) -> str:
    """Join the first few distinct alternatives with "or"."""
    return " or ".join(first_few(words))


def _describe_network(scenarios: Sequence[Scenario]) -> str:
    """Say how many validators there are and where, which explains why a city is critical."""
    sizes = _either(plural(len(seats(scenario)), "server") for scenario in scenarios)
    places = "; or ".join(first_few(map(_places, scenarios)))
    return f"The ledger is kept by validators: {sizes} ({places})."


def assumptions(ranking: Ranking, scenarios: Mapping[Point, Scenario]) -> Iterator[str]:
    """Yield a paragraph for each assumption that the scenarios make."""
    used = [scenarios[row.settings] for row in ranking.rows]
    protocols = _either(scenario.consensus.protocol for scenario in used)
    yield (f"Outages are ranked by {ranking.metric.label} ({ranking.metric.plain_meaning}).")
    if ranking.figure == HELD_UP:
        yield (
            "An outage whose waits all last under a minute ranks below those that do longer harm."
        )
    if ranking.background.beyond_budget:
        yield (
            f"The search has a budget of {BUDGET_STEPS:,} simulated steps for each target. Beyond "
            "it, a rough model of the payment queue chooses the starts."
        )
    yield _describe_network(used)
    # The selector ``<party>.desk`` names the system from which a party sends.
    if any(".desk" in setting for point in scenarios for setting in point):
        yield "An institution's “own system” sends its instructions. Its validator keeps running."
    yield f"The validators use the consensus protocol {protocols}. {ASSUMED['simulated']}"
    if ranking.is_money:
        yield sentences([f"money is late after its deadline, or else {_either(map(_close, used))}"])
        yield "Each run is compared with the same run without faults; only the difference counts."
    if any(_queues_payments(workload) for scenario in used for workload in scenario.workload):
        yield (
            "Queued payments wait until their payer has the cash, which can take hours even "
            "without an outage. They can offset each other, but only an urgent one can overtake "
            "its payer's earlier payments."
        )
    if auctions := first_few(chain.from_iterable(map(_auction_clauses, used))):
        yield f"The result depends on the timetable of auctions: {'; '.join(auctions)}."
        yield (
            "If the network or the central bank is down during the bidding, an auction closes "
            "later. It does not wait for a bidder that is down while the market works."
        )
    seeds = join_with_and(first_few(str(row.seed) for row in ranking.rows))
    yield (
        f"Payments and balances are inputs; random ones are only a sample (seed {seeds}). "
        "An outage of another length or of more targets may cost more."
    )


def _queues_payments(workload: Workload) -> bool:
    if isinstance(workload, Script):
        return any(step.tx == "PAYMENT_QUEUE" for step in workload.steps)
    return isinstance(workload, Log | Transfers) and bool(workload.queue)


def _auction_clauses(scenario: Scenario) -> Iterator[str]:
    """Yield a clause on the timetable of each auction."""
    clock = clock_of(scenario)
    for auction in scenario.workload:
        if isinstance(auction, Auction):
            bidding, settles = clock.span(auction.first_bid, auction.closes), auction.settles
            yield f"{auction.series} takes bids from {bidding}, and settles at {clock.at(settles)}"


def _places(scenario: Scenario) -> str:
    """A phrase with the number of validators in each city, such as "2 in Karachi and 2 in
    Lahore"."""
    stated = node_cities(scenario)
    counts = Counter(
        f"in {city_name(seat.city)}" + ("" if seat.id in stated else " by default")
        for seat in seats(scenario)
    )
    return join_with_and([f"{count} {place}" for place, count in counts.items()])


def _close(scenario: Scenario) -> str:
    """A phrase for the time after which money without a deadline is late."""
    calendar = scenario.calendar
    if not clock_of(scenario).is_real:
        return "after the end of its day, which this scenario compresses"
    if not calendar.hours:
        return "after midnight"
    extension = calendar.extension and long_duration(calendar.extension)
    longer = f"extended by up to {extension}" if extension else "never extended"
    return f"after the opening hours ({calendar.hours}, {longer})"

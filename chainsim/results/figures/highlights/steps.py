"""Finds which scenario actions caused a run's receipts and settlements, for the summary's wording.

A *verb* is a scenario action such as ``pay`` or ``issue``, which sends several transactions, its
*steps*. The summary should speak of the verb that the user wrote, for example of "an issue" and not
of the auction that carries it out. A *settlement* is one movement of value.
"""

from collections import Counter

from chainsim.results.figures.money.loss_attribution import ground_of
from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.highlights import StepTally, VerbBusiness
from chainsim.support.text.refusals import limit_in
from scenarios.verbs.outcome import is_harmless_refusal


def is_incidental(row: RequestRow, requests: Requests) -> bool:
    """Whether a request was refused, but its refusal should not be reported as the verb's failure.

    There are three such cases: fixing a price for a day that has one already, cleaning up after the
    verb has failed, and a step at which the simulator gave the verb up.
    """
    if not row.code.startswith("E_"):
        return False
    is_harmless = verb_of(row) not in ("", "fix") and is_harmless_refusal(row.type, row.code)
    return is_harmless or row.cleans_up is not None or row.step in requests.stops


def step_tallies(requests: Requests) -> tuple[StepTally, ...]:
    """Counts the receipts by type, code, verb and limit. Only two sorts are counted: those of a
    verb's steps, and those that name a limit on a series' holders."""
    rows = (row for row in requests.rows if row.chain_code and not is_incidental(row, requests))
    counts = Counter((row.type, row.chain_code, verb_of(row), limit_in(row.detail)) for row in rows)
    return tuple(
        StepTally(type_, code, count, verb, limit)
        for (type_, code, verb, limit), count in counts.items()
        if verb or limit
    )


def verb_business(result: RunResult) -> tuple[VerbBusiness, ...]:
    """The groups of settlements, by kind and series, in which every settlement came from a verb."""
    tables = result.measures.tables
    ids = {row.plan.verb.id for row in tables.requests.planned if row.plan and row.plan.verb}
    only_verbs: dict[VerbBusiness, bool] = {}  # group -> whether all its settlements are of verbs
    if ids:
        for row in tables.settlements.rows:
            key = VerbBusiness(row.kind, row.series)
            is_verb = row.reference in ids or bool(verb_of(row.plan.origin))
            only_verbs[key] = only_verbs.get(key, True) and is_verb
    # A group is mixed if, say, a workload auctions a series that a verb also issues. The verb's own
    # part then becomes a separate group, identified by its reference.
    for total in result.money.details.totals:
        if total.reference in ids and not only_verbs.get(VerbBusiness(total.kind, total.series)):
            only_verbs[VerbBusiness(total.kind, total.series, total.reference)] = True
    return tuple(key for key, is_verb in only_verbs.items() if is_verb)


def early_refusals(result: RunResult) -> tuple[tuple[str, str], ...]:
    """The (asset, refusal code) pairs whose failed settlements all came before the first fault."""
    table = result.measures.tables.settlements
    first_us = min((fault.from_us for fault in result.faults if fault.began), default=0)
    early, later = set[tuple[str, str]](), set[tuple[str, str]]()
    for row in table.rows:
        if row.outcome == "failed" and (code := ground_of(row, table)[1]):
            is_early = row.ended_us is not None and row.ended_us < first_us
            (early if is_early else later).add((row.asset, code))
    return tuple(sorted(early - later))


def verb_of(row: RequestRow | None) -> str:
    """The kind of the verb that sent a request; empty if none did."""
    return row.plan.verb.spec.kind if row and row.plan and row.plan.verb else ""

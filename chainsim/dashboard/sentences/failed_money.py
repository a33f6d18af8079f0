"""Words the money that has failed to settle: its amount, its parties and the cause.

An example is "9.50m USD from a to b failed to settle, because a was absent". The amount is that of
the money tile. The cause comes from the summary's *setbacks* (groups of settlements that went wrong
for one reason), so it is known only once the run is over.
"""

from collections.abc import Iterator, Sequence

from chainsim.dashboard.model.market.reader import Market
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.sentences.wording import short_amount
from chainsim.report.wording.names import FaultNames
from chainsim.report.wording.settlements.grounds import ledger_reason
from chainsim.report.wording.settlements.setbacks import with_names
from chainsim.report.wording.story.setback_clauses import because_clause
from chainsim.results.values.money.obligations import FAILURES
from chainsim.results.values.money.setbacks import Setback
from chainsim.results.values.money.totals import Sum
from chainsim.support.text.quantities import plural
from chainsim.support.text.refusals import refusal
from nodes.ledger.values.codes import E_CONTRACT


def failed_sums(scene: Scene) -> dict[str, Sum]:
    """The value that has failed for good in each asset, without what an authority has blocked."""
    if not scene.info.has_assets:
        return {}
    return {asset: part for asset, part in scene.market.standing["failed"].items() if part}


def failure_clauses(scene: Scene) -> Iterator[str]:
    """Yields ever shorter clauses on the failed money; none if nothing has failed."""
    sums = failed_sums(scene)
    if not sums:
        return
    count, units = sum(part.count for part in sums.values()), scene.model.subjects.units
    amount = plural(count, "deal")
    if not any(part.unknown for part in sums.values()):
        amount = " + ".join(short_amount(part.value, asset, units) for asset, part in sums.items())
    names = FaultNames(scene.info.ids, scene.info.parties)
    whose = ""
    if parties := _sole_parties(scene.market, count):
        whose = f" from {names.party(parties[0])} to {names.party(parties[1])}"
    # The cause is worth more than the parties, whom it often names.
    for why in (*_cause_endings(scene.market, names), ""):
        yield f"{amount}{whose} failed to settle{why}"
        yield f"{amount}{whose} failed{why}"
        yield f"{amount} failed{why}"


def _sole_parties(market: Market, count: int) -> tuple[str, str] | None:
    """The payer and the payee, if all ``count`` failed settlements have the same two."""
    # The market keeps only the latest items, so it may lack some of the failures.
    rows = (row for item in (*market.ended, *market.held) for row in item.rows)
    pairs: list[tuple[str, ...]] = []
    for row in rows:
        if row.outcome in FAILURES and not row.blocked_by:
            pairs += (tuple(map(market.table.owner, row.sides(account))) for account in row.amounts)
    if len(pairs) != count or len(set(pairs)) > 1:
        return None
    payer, payee = pairs[0]
    return (payer, payee) if payer and payee and payer != payee else None


def _cause_endings(market: Market, names: FaultNames) -> Iterator[str]:
    """Yields ever shorter ends of a clause with the cause that all failures share, if any."""
    failures = [
        with_names(setback, names)
        for setback in market.money.setbacks or ()
        if setback.result in FAILURES and not setback.is_rightly_blocked
    ]
    if not failures:
        return
    cause = failures[0].cause
    roots = {setback.cause and setback.cause.root for setback in failures}
    if cause and cause.kind != "unknown" and len(roots) == 1:
        yield f", {because_clause(cause)}"
    elif all(setback.origin == "faults" for setback in failures):
        yield f", {because_clause(None)}"
    else:
        yield from (f": {reason}" for reason in _ledger_reasons(market, failures))


def _ledger_reasons(market: Market, failures: Sequence[Setback]) -> Iterator[str]:
    """Yields the summary's reason for the failures, and then shorter forms of a refusal."""
    if len(failures) == 1 and (reason := ledger_reason(market.money, *failures)):
        yield reason
    codes = {setback.code for setback in failures}
    if codes == {E_CONTRACT}:
        yield refusal(E_CONTRACT)
    elif all(code.startswith("E_") for code in codes):
        if len(codes) == 1:
            why = refusal(failures[0].code)
            yield f"the ledger refused it because {why}"
            yield f"refused because {why}"
        yield "the ledger refused it"

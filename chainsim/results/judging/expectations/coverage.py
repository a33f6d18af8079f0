"""Describes what a run's figure was measured on, so that a passed expectation doesn't mislead.

A scenario can set limits on *figures*, such as the time to finality. Next to each verdict, the
report prints a phrase from here, such as "120 transactions, but not 3 never sent or given up".
``_FIGURES`` assigns each figure the function that writes its phrase, from the run's ``Facts``.

An *obligation* is a settlement that is owed, such as a coupon, and not merely requested. Value
*escapes* an authority's *order*, such as a freeze, if it settles only because of the faults.
"""

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Final

from chainsim.results.judging.expectations.facts import Facts
from chainsim.results.tables.requests.held_back import overtaking_move
from chainsim.results.values.money.figures import valued_assets
from chainsim.results.values.money.obligations import BREACHES, FAILURES
from chainsim.results.values.window import describe_window
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from scenarios.derived_facts import light_observers
from scenarios.schema import Scenario
from scenarios.tables.metrics import ESCAPED, LOAD_PERCENTILES, LOAD_THROUGHPUT
from scenarios.workload.steady import Steady

ALL_SETTLEMENTS: Final = "final_by_value_date_ppm"
"""The figure that covers every row of the table of settlements."""
_NEVER_DUE: Final = ("void", "unplanned")


def of_figure(name: str, scenario: Scenario, facts: Facts) -> str:
    """Describes what the figure ``name`` covered in this run."""
    return _COVERAGE.get(name, _whole_run_scope)(scenario, facts)


def asset_scope(asset: str, facts: Facts) -> str:
    """Describes what a money figure in ``asset`` covered. It leaves out the assets that have no
    exchange rate to that one."""
    harm = facts.money.harm(asset)
    covered = (
        f"{format_rounded_amount(facts.money, harm.value_due if harm else 0, asset)} that was due"
    )
    if others := [other for other in valued_assets(facts.money) if other != asset]:
        covered += f", but not the settlements in {join_with_and(first_few(others))}"
    return covered


def harm_left_out(name: str, asset: str, facts: Facts) -> str:
    """Describes the losses that the money figure ``name`` in ``asset`` omits, mainly those in other
    assets. Returns "" if there are none."""

    def shown(amounts: dict[str, int]) -> str:
        others = (other for other in amounts if other != asset and amounts[other])
        return join_with_and(
            first_few(format_rounded_amount(facts.money, amounts[other], other) for other in others)
        )

    harms, parts = facts.money.total_harm, []
    if failed := shown({harm.asset: harm.value_unsettled for harm in harms}):
        parts.append(f"{failed} that failed")
    if escaped := shown({harm.asset: harm.value_escaped or 0 for harm in harms}):
        parts.append(f"{escaped} that escaped")
    if name == ESCAPED and facts.requests and (move := overtaking_move(facts.requests)):
        parts.append(f"the holdings that {move.party} moved ahead of an order")
    return ", or ".join(parts)


def of_obligations(_scenario: Scenario, facts: Facts) -> str:
    """Describes how many obligations were covered, and how many other settlements were not."""
    owed = plural(sum(facts.obligations.counts.values()), "obligation")
    due = (row for row in facts.settlements if row.outcome not in _NEVER_DUE)
    others = sum(len(row.amounts) for row in due if not row.is_owed)
    return owed + (f", but not {plural(others, 'other settlement')}" if others else "")


def other_breaches(facts: Facts) -> str:
    """Describes how many settlements other than obligations were late or failed; "" if none."""
    counts = Counter[str]()
    for row in facts.settlements:
        if not row.is_owed and row.outcome in BREACHES:
            counts["failed" if row.outcome in FAILURES else "late"] += len(row.amounts)
    if not counts.total():
        return ""
    rows = " and ".join(f"{count:,} {outcome}" for outcome, count in sorted(counts.items()))
    others = "transfer or order" if counts.total() == 1 else "transfers or orders"
    return f"{rows} {others}"


def _whole_run_scope(_scenario: Scenario, facts: Facts) -> str:
    return f"a run of {long_duration(facts.count('virtual_time'))}"


def _transactions_scope(_scenario: Scenario, facts: Facts) -> str:
    offered, final = facts.count("transactions_offered"), facts.count("transactions_final")
    lacking = f", {offered - final:,} of them without a result" if offered > final else ""
    return plural(offered, "transaction") + lacking


def _business_scope(_scenario: Scenario, facts: Facts) -> str:
    rows = facts.requests.business if facts.requests else ()
    return _rows_scope(facts, sum(row.refused_us is None for row in rows), "given up")


def _finality_scope(_scenario: Scenario, facts: Facts) -> str:
    requests, timed = facts.requests, 0
    if requests is not None:
        timed = sum(requests.finality_us(row) is not None for row in requests.business)
    return (
        f"{_rows_scope(facts, timed, 'never sent or given up')}; users' own downtime doesn't count"
    )


def _rows_scope(facts: Facts, timed: int, reason: str) -> str:
    """Describes a statistic of ``timed`` requests, and those that it leaves out: the daily routine,
    and the rest of the business for the given ``reason``."""
    rows, business = (facts.requests.rows, facts.requests.business) if facts.requests else ((), ())
    counts = {"of the daily routine": len(rows) - len(business), reason: len(business) - timed}
    left_out = " or ".join(f"{count:,} {words}" for words, count in counts.items() if count)
    return plural(timed, "transaction") + (f", but not {left_out}" if left_out else "")


def _service_scope(scenario: Scenario, facts: Facts, *, is_in_hours: bool = True) -> str:
    """Describes the time that a figure of service covers; with ``is_in_hours``, opening hours."""
    if facts.requests is None:
        return _whole_run_scope(scenario, facts)
    service = facts.requests.service
    if service.lengthened_from_us and is_in_hours:
        return describe_window(service)
    if service.hours and is_in_hours:
        return f"{long_duration(service.counted_us(0, service.length_us))} of opening hours"
    return f"{long_duration(service.length_us)}, idle time included"


def _settlements_scope(_scenario: Scenario, facts: Facts) -> str:
    counts = facts.value_date
    parts = {
        "late": counts.late,
        "failed": counts.refused + counts.unsettled,
        "still open": counts.waiting,
    }
    missed = (f"{count:,} {outcome}" for outcome, count in parts.items() if count)
    return ", ".join((plural(counts.total + counts.waiting, "settlement"), *missed))


def _payments_scope(_scenario: Scenario, facts: Facts) -> str:
    if missed := facts.value_date.missed_close:
        return f"{plural(missed.requested, 'payment')}, but no coupon or trade"
    return "this figure needs calendar.hours"


def _settlement_kind_scope(kind: str, _scenario: Scenario, facts: Facts) -> str:
    rows = (row for row in facts.settlements if row.kind == kind and row.outcome != "void")
    return plural(sum(len(row.amounts) for row in rows), kind)


def _check(name: str, _scenario: Scenario, facts: Facts) -> str:
    is_judged = any(check.name == name and check.judged for check in facts.checks)
    return f"the check {name}" + ("" if is_judged else " had nothing to judge")


def _views_scope(_scenario: Scenario, facts: Facts) -> str:
    attempts = facts.count("view_changes_attempted") - facts.count("view_changes")
    lacking = f", but not {plural(attempts, 'failed attempt')}" if attempts > 0 else ""
    return f"views that were entered{lacking}"


def _blocks_scope(_scenario: Scenario, facts: Facts) -> str:
    final = plural(facts.count("transactions_final"), "final transaction")
    return f"all blocks, empty ones included, with {final}"


def _main_workload_scope(_scenario: Scenario, _facts: Facts) -> str:
    return "only the workload with the most transactions"


def _observers_scope(scenario: Scenario, _facts: Facts) -> str:
    return plural(len(light_observers(scenario)), "light observer")


def _steady_loads_scope(scenario: Scenario, _facts: Facts, *, count: int | None = None) -> str:
    """Names the first ``count`` steady loads; by default all."""
    loads = [f"workload[{n}]" for n, w in enumerate(scenario.workload) if isinstance(w, Steady)]
    return f"the load of {join_with_and(first_few(loads[:count]))}" if loads else "no steady load"


def _percentiles_scope(scenario: Scenario, facts: Facts) -> str:
    return (_steady_loads_scope if facts.loads else _finality_scope)(scenario, facts)


def _baseline(scenario: Scenario, _facts: Facts) -> str:
    return f"the workload with and without {plural(len(scenario.faults), 'fault')}"


_FIGURES: Final[dict[Callable[[Scenario, Facts], str], tuple[str, ...]]] = {
    _transactions_scope: (
        *("transactions_offered", "transactions_submitted", "transactions_final"),
        *("transactions_failed", "transactions_open", "transactions_in_outages"),
        *("transactions_never_sent", "transactions_held", "longest_wait"),
        *("offered_rate", "sent_rate", "final_rate"),
    ),
    _business_scope: ("submit_to_final_p50", "submit_to_final_p99"),
    _main_workload_scope: ("main_offered_rate", "main_final_rate"),
    partial(_steady_loads_scope, count=1): (LOAD_THROUGHPUT,),
    _percentiles_scope: tuple(LOAD_PERCENTILES.values()),
    _finality_scope: ("finality_p50", "finality_p99", "finality_max", "finality_mean"),
    _service_scope: ("uptime_ppm", "time_down", "time_slow", "time_no_quorum", "availability_ppm"),
    partial(_service_scope, is_in_hours=False): ("longest_recovery",),
    _settlements_scope: (
        *(ALL_SETTLEMENTS, "obligations_late", "obligations_delayed", "obligation_delay_max"),
    ),
    _payments_scope: ("payments_missed_close",),
    of_obligations: ("obligations_unpaid", "obligations_failed"),
    partial(_settlement_kind_scope, "coupon"): ("late_coupon_days",),
    partial(_settlement_kind_scope, "trade"): ("dvp_settled",),
    partial(_check, "agreement"): ("reverted_blocks",),
    partial(_check, "delivery-versus-payment"): ("half_settled_dvps", "stranded_reservations"),
    partial(_check, "authority"): ("unlicensed_acts",),
    _views_scope: ("view_changes",),
    _blocks_scope: ("height",),
    _observers_scope: ("receipts_proven", "balances_proven", "proven_height"),
    _baseline: ("beside_throughput_ppm", "beside_finality_p50_ppm", "beside_finality_p99_ppm"),
}
"""The figures that each description applies to; all others cover the whole run."""
_COVERAGE: Final = {name: describe for describe, names in _FIGURES.items() for name in names}

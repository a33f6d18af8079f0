"""Converts a run's figures and tables into the structs of its summary.

A *figure* is one named number, such as ``finality_p99`` (see ``formulas``). The *tables* have a row
for each request, settlement and period of service. ``RunResult.measures`` holds the ``Measures``.
"""

from collections import Counter
from functools import cached_property
from itertools import pairwise
from typing import Any, Final

import msgspec

from chainsim.results.figures.formulas import measure, measure_all
from chainsim.results.figures.highlights.fault_lines import fault_periods, with_untested
from chainsim.results.tables.run_tables import Tables
from chainsim.results.values.percentiles import percentile
from chainsim.results.values.service.periods import LONG_OUTAGE_US
from chainsim.results.values.summary import (
    MAX_CLIENTS,
    ClientLine,
    FaultLine,
    Finality,
    Load,
    Pace,
    Transactions,
    Wait,
)

STAGES: Final = ("wait and propose", "prepare", "commit and execute", "reply")
"""The steps of an ordered transaction, from a client's first send to f+1 equal replies."""
REASONS: Final = {
    "earlier-steps": "for an earlier step or an absent party",
    "client-down": "while the client was down",
    "request_window": "for the client's earlier requests",
    "client-cpu": "for the client's CPU",
    "pool": "to be proposed in a block",
}
"""The keys of ``load.waits_us``, with words for why a request waited before it was proposed."""


class Measures:
    """Derives the parts of a run's summary from its tables and figures."""

    def __init__(self, tables: Tables, *, is_real: bool = False) -> None:
        """``is_real`` says that the run had real processes."""
        self._is_real: Final = is_real
        self.tables: Final = tables
        self.figures: Final = measure_all(tables)
        self.values: Final = {name: figure.value for name, figure in self.figures.items()}
        self.history: Final = tables.requests.history
        self.evidence: Final = self.history.evidence
        self.codes: Final = tables.codes
        self.view_changes: Final = self.history.views_entered

    def fields(self, table: str) -> dict[str, Any]:
        """Returns the figures that belong in one section of the JSON summary, by field name.

        Each figure declares its path there. For example, ``fields("finality_us")`` has the key
        "p99" for the figure whose path is "finality_us.p99".
        """
        by_path = (
            (figure.metric.field.rpartition("."), figure.value) for figure in self.figures.values()
        )
        return {name: value for (parent, _, name), value in by_path if parent == table}

    @cached_property
    def faults(self) -> tuple[FaultLine, ...]:
        requests = self.tables.requests
        periods = fault_periods(requests)
        return with_untested(periods, requests) if self._is_real else periods

    @property
    def transactions(self) -> Transactions:
        reasons = Counter(row.reason for row in self.tables.requests.rows if row.reason)
        executed = sum(bool(row.reason and row.code) for row in self.tables.requests.rows)
        waits_us = (self.tables.requests.end_us - row.start_us for row in self.tables.requests.open)
        daily = sum(row.is_daily for row in self.tables.requests.rows)
        return Transactions(
            **self.fields("transactions"),
            by_code=dict(sorted(self.codes.items())),
            without_result=dict(sorted(reasons.items())),
            executed_without_result=executed or msgspec.UNSET,
            long_open=sum(wait_us >= LONG_OUTAGE_US for wait_us in waits_us) or msgspec.UNSET,
            daily=daily or msgspec.UNSET,
        )

    @property
    def finality(self) -> Finality:
        return Finality(**self.fields("finality_us"))

    @property
    def finality_over(self) -> tuple[str, ...]:
        """The names of the finality statistics that are only lower bounds, because some requests
        were still unanswered ("open") when the run ended."""
        names = self.fields("finality_us")
        return tuple(name for name in names if self.figures[f"finality_{name}"].at_least)

    @property
    def market(self) -> dict[str, int]:
        """Settlement figures modelled on the CPMI-IOSCO principles for market infrastructures."""
        return self.fields("settlement.market") | self.unrecovered

    @property
    def unrecovered(self) -> dict[str, int]:
        """The JSON field ``unrecovered``: 1 if the longest outage never ended, else absent."""
        longest = self.figures.get("longest_recovery")
        return {"unrecovered": 1} if longest and longest.at_least else {}

    @cached_property
    def load(self) -> Load:
        """Offered, sent and final request rates, and what delayed requests."""
        requests = self.tables.requests
        delays: list[list[int]] = [[] for _ in REASONS]
        for client_rows in requests.by_client().values():
            for row, parts in requests.parts(client_rows):
                if row.sent_us is not None or row.open:
                    # `parts` splits the wait by REASONS. The last reason, the wait to be proposed,
                    # counts only for a request that did get into a batch.
                    counted = parts if row.batch else parts[:4]
                    for times_us, part_us in zip(delays, counted, strict=False):
                        if part_us:
                            times_us.append(part_us)
        waits = {
            name: wait_of(times_us)
            for name, times_us in zip(REASONS, delays, strict=True)
            if times_us
        }
        return Load(**self.fields("load"), waits_us=waits, steady=tuple(self.tables.loads))

    def clients(self) -> tuple[ClientLine, ...]:
        """Summary rows for the clients with the longest waits."""
        requests = self.tables.requests
        lines = (
            ClientLine(
                id=client,
                offered=len(rows),
                open=sum(row.open for row in rows),
                longest_us=max(map(requests.wait_us, rows)),
            )
            for client, rows in requests.by_client().items()
        )
        return tuple(sorted(lines, key=lambda line: (-line.longest_us, line.id))[:MAX_CLIENTS])

    def stages_us(self) -> dict[str, int]:
        """The median time that requests spent in each stage, from first send to final reply. A
        stage ends when the first node completes it. Empty if no request was followed throughout."""
        spans: list[list[int]] = [[] for _ in STAGES]
        for row in self.tables.requests.business:
            if batch := row.batch:
                steps = row.sent_us, batch.proposed_us, batch.prepared_us, batch.executed_us
                times = [at_us for at_us in (*steps, row.final_us) if at_us is not None]
                # Skip a request with missing times, or with times out of order. The latter happens
                # when its batch was proposed again in a later view.
                if len(times) > len(STAGES) and times == sorted(times):
                    for span, (start, end) in zip(spans, pairwise(times), strict=True):
                        span.append(end - start)
        return {
            name: percentile(sorted(span), 50)
            for name, span in zip(STAGES, spans, strict=True)
            if span
        }


def pace(tables: Tables) -> Pace:
    """The counts, throughput and latency of the workload's requests, to compare two runs."""
    measures = Measures(tables.of_workload)
    counts, throughput = measures.transactions, measure("throughput", tables)
    return Pace(
        submitted=counts.submitted,
        final=counts.final,
        throughput_per_hour=throughput.value if throughput else 0,
        finality_us=measures.finality,
        view_changes=measures.view_changes,
        offered=counts.offered,
        finality_over=measures.finality_over,
    )


def wait_of(times_us: list[int]) -> Wait:
    """Count, median and maximum of a non-empty list of waits."""
    times_us.sort()
    return Wait(requests=len(times_us), p50=percentile(times_us, 50), max=times_us[-1])

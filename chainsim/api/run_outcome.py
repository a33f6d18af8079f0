"""``Run``, the result of a single run, and ``Outcome``, the base class of the API's results.

A result shows itself as text in a terminal, and as HTML in Jupyter. Some runs test the consensus
protocol alone, by playing a fixed list of events (a *schedule*) to it. They have no ledger and no
clients, so their tables are empty.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Final

from chainsim.api.figure_table import FigureTable
from chainsim.api.ledger_tables import Ledger, not_recorded_error
from chainsim.api.table import Table, escape_html, without_math_typesetting
from chainsim.chain.schema import NO_LEDGER
from chainsim.report.wording.names import names_of
from chainsim.report.wording.outcome.complaints import complaints
from chainsim.report.wording.outcome.verdict import counted, full_verdict
from chainsim.report.wording.settlements import money as wording
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.hints import GivesHints
from scenarios.files.summary import FileSummary
from scenarios.schema import Scenario

if TYPE_CHECKING:
    from chainsim.api.browsing import RunChain
    from chainsim.api.contract_view import ContractView


class Outcome(GivesHints):
    """Base class of the API's results: their verdict, exit code and display."""

    exit_code: ExitCode
    """The exit code that the command line gives for the same result."""
    verdict: str
    """The result in one line."""
    failures: tuple[str, ...]
    """One line for each unexpected violation and each unmet expectation."""

    @property
    def ok(self) -> bool:
        """Whether nothing fails, apart from what the scenario expects or ignores."""
        return self.exit_code == ExitCode.OK

    def __bool__(self) -> bool:
        return self.ok

    def check(self) -> None:
        """Raises ``AssertionError`` with the failures unless ``ok``; for tests."""
        if not self.ok:
            raise AssertionError(repr(self))

    def _heading(self) -> str:
        return self.verdict

    def _details(self) -> Table | None:
        """The table that a notebook shows below the verdict, if any."""
        return None

    def _lead(self) -> str:
        """Lines that come before the heading; usually none."""
        return ""

    def __repr__(self) -> str:
        lines = "\n  ".join((self._heading(), *self.failures))
        return sanitise_text("\n\n".join(filter(None, (self._lead(), lines))))

    def _mark(self) -> str:
        return "✓" if self.ok else "✗"

    def _repr_html_(self) -> str:
        items = "".join(f"<li>{escape_html(line)}</li>" for line in self.failures)
        lead, details = self._lead(), self._details()
        return without_math_typesetting(
            (f"<pre>{escape_html(lead)}</pre>" if lead else "")
            + f"<p><b>{self._mark()}</b> {escape_html(self._heading())}</p>"
            + (f"<ul>{items}</ul>" if items else "")
            + (details._repr_html_() if details else "")
        )


class Run(Outcome):
    """A fresh or stored run. Tables are read on first use; times are virtual microseconds.

    ``summary`` has the fields of ``summary.json``, such as ``run.summary.height``. To read any
    figure by name, use ``run.figures["finality_p50"]``.

    It also has its ``scenario``, ``digest`` and ``folder``. Only a result of ``run()`` has
    ``inputs`` (what was read from each data file) and ``result`` (the blocks and ``metrics``).
    ``warnings`` lists serious doubts about the data files. ``fork`` has the branches, differences
    and culprits of a fork, or is None; for a saved schedule, read the check ``agreement`` instead.
    Reading a table that an older stored run lacks raises ``Refused``.
    """

    _ADVICE: Final = dict.fromkeys(
        ("report", "html", "to_html", "plot", "save"),
        'save the run with chainsim.run(..., out="runs"); the command `chainsim report @last` '
        "then writes its HTML page",
    )

    def __init__(
        self,
        scenario: Scenario,
        summary: RunSummary,
        files: Path,
        result: RunResult | None = None,
        inputs: Sequence[FileSummary] = (),
    ) -> None:
        self.scenario: Final = scenario
        self.summary: Final = summary
        """The fields of ``summary.json`` (docs/fields/run-folder.md)."""
        self.result: Final = result
        """The simulation's own result, with blocks and metrics; None for a stored run."""
        self.folder: Final = files.absolute() if summary.run_dir else None
        """The run folder; None if the run wasn't saved."""
        self.inputs: Final = tuple(inputs)
        """The rows, totals and assumptions of each data file that the call of ``run`` read."""
        self.warnings: Final = summary.warnings
        """Warnings about the data files, such as unread columns, or about a schedule's steps."""
        self.digest: Final = summary.digest
        self.fork: Final = summary.fork or None
        """The branches, their differences and the culprits if the ledger forked; else None. A run
        of the protocol alone has no ledger, and so has None even after conflicting decisions. So
        does a run stored by release 0.9.0 or earlier."""
        self.exit_code = ExitCode(summary.exit_code)
        self.verdict = full_verdict(summary)
        self.failures = tuple(complaints(summary, scenario.expect))
        self._ledger: Final = Ledger(files.absolute() / run_folder.CHAIN, scenario)
        self._files: Final = files.absolute()

    @cached_property
    def chain(self) -> RunChain:
        """The blocks, transactions, accounts and assets, as ``chainsim show`` has them."""
        from chainsim.api.browsing import RunChain

        return RunChain(self._files, self.summary, owner=self)

    def contract(self, name: str) -> ContractView:
        """A contract's final tables and figures as attributes, with the types that its class
        declares. A table is a dict. A stored run needs ``trusted_code``, unchanged since."""
        from chainsim.api.contract_view import final_contract

        return final_contract(self._files, name, self.summary if self.result is None else None)

    def _with_no_ledger_note(self, table: Table) -> Table:
        """Return ``table``, with a note on why it is empty if the run had no ledger."""
        if self.summary.schedule:
            table.note = NO_LEDGER
        return table

    @cached_property
    def transactions(self) -> Table:
        """The ordered transactions, accepted or refused, each with its receipt's code. ``time_us``
        is the timestamp of the block, not the time of the client's reply, and ``body`` is the whole
        transaction as JSON.
        """
        return self._with_no_ledger_note(self._ledger.transactions())

    @cached_property
    def postings(self) -> Table:
        """Every change of a balance, in the order of the chain."""
        return self._with_no_ledger_note(self._ledger.postings())

    @cached_property
    def balances(self) -> Table:
        """The final balances other than zero."""
        table = self._ledger.balances()
        table.lookup_advice = "read one balance as run.balance({key!r})"
        return self._with_no_ledger_note(table)

    def balance(self, account: str, asset: str = "") -> int:
        """An account's or party's final free ``asset`` (default: the home currency), in minor
        units. Raises ``Refused`` for an unknown name, or if the party holds it in several accounts.
        """
        asset = self.chain.holders(asset or self._ledger.home_currency()).id
        free = {
            statement.account: statement.partitions["free"].minor
            for statement in self.chain.account(account).statements
            if statement.asset == asset and "free" in statement.partitions
        }
        if len(free) > 1:
            raise Refused(f"{account} holds {asset} in several accounts: {', '.join(free)}")
        return sum(free.values())

    @cached_property
    def settlements(self) -> Table:
        """Every planned, owed or executed movement of value, with its legs and its outcome."""
        return self._with_no_ledger_note(self._ledger.settlements())

    @cached_property
    def liquidity(self) -> Table:
        """Each party's largest net debit of each day and currency, with the faults and without
        them.
        """
        return self._with_no_ledger_note(self._ledger.liquidity())

    @cached_property
    def credit(self) -> Table:
        """Each bank's credit line, peak use and overnight debt of each day."""
        return self._with_no_ledger_note(self._ledger.credit())

    @cached_property
    def programme_history(self) -> Table:
        """Each token's amount, use of the cap, shares abroad and backed, and value, by day."""
        return self._with_no_ledger_note(self._ledger.programme_history(self.summary))

    @cached_property
    def obligations(self) -> Table:
        """Every coupon, redemption, allotment, trade and queued payment, with its outcome."""
        return self._with_no_ledger_note(self._ledger.obligations())

    @cached_property
    def requests(self) -> Table:
        """Every planned transaction, sent or not, with its times and its wait by cause."""
        return self._with_no_ledger_note(self._ledger.table("requests"))

    @cached_property
    def service(self) -> Table:
        """The periods of the network's availability, each with its state and cause."""
        return self._with_no_ledger_note(self._ledger.table("service"))

    @cached_property
    def figures(self) -> FigureTable:
        """Every measured figure: its raw value (µs, per hour, millionths, minor units) and text.
        That of a contract is a ``Decimal`` in its ``unit``, or None. A figure's name in place of
        a column's gives its value, as in ``figures["p99"]``."""
        rows: list[tuple[object, ...]] = [
            (name, each.value, each.metric.unit, each.at_least, str(each), each.metric.meaning)
            for name, each in self.summary.measured.items()
        ]
        for name, figure in (self.summary.contract_figures or {}).items():
            meaning = "a contract's figure after the last block"
            rows.append((name, figure.value, figure.full_unit, False, str(figure), meaning))
        return FigureTable.of(("name", "value", "unit", "at_least", "text", "definition"), rows)

    @cached_property
    def log(self) -> Table:
        """The rows of the payment log that the run replayed, with their outcomes; else empty."""
        return self._with_no_ledger_note(self._ledger.log())

    @cached_property
    def outages(self) -> Table:
        """The times without service; the length of one that isn't over is a lower bound. Outages
        that kept recurring share a row, whose length is their total."""
        summary = self.summary
        if not (summary.service.periods or summary.schedule) and summary.virtual_time_us:
            raise not_recorded_error("service periods")
        service = summary.service.measured
        rows = [
            (
                each.from_us,
                each.until_us,
                each.length_us,
                each.is_over,
                each.origin.state,
                each.origin.cause,
            )
            for each in service.outages()
        ]
        for each in service.recurring or ():
            period, cause = each.period, f"{each.count:,} times: {each.period.cause}"
            down_us = each.down_us(period.length_us)
            rows.append((period.from_us, period.until_us, down_us, True, period.state, cause))
        columns = ("from_us", "until_us", "length_us", "is_over", "state", "cause")
        table = Table.of(columns, sorted(rows))
        return self._with_no_ledger_note(table)

    @cached_property
    def checks(self) -> Table:
        """Each check's verdict: holds, violated, not judged or not applicable."""
        rows = []
        for check in counted(self.summary):
            verdict = "violated" if not check.ok else "holds" if check.judged else check.abstention
            rows.append((check.name, check.kind, verdict, check.detail))
        return Table.of(("name", "kind", "verdict", "detail"), rows)

    def check(self, *names: str) -> None:
        """Raises ``AssertionError`` unless ``ok``, or else unless the given checks, groups of
        checks and limits hold, as in ``check("safety", "longest outage <= 3s")``."""
        from chainsim.results.judging.named_checks import (
            named_complaints,
            unjudged_complaints,
        )

        if not names:
            super().check()
        judged = self.summary if self.result is None else self.result
        unmet = named_complaints(judged, self.scenario, names)
        if unmet := [*unmet, *unjudged_complaints(names, self.summary.checks)]:
            raise AssertionError("\n".join(unmet))

    def _mark(self) -> str:
        from chainsim.report.terminal.layout import UNICODE

        return UNICODE.of(outcome_of(self.summary).tone)

    def _lead(self) -> str:
        """A description of the fork, if the ledger forked."""
        from chainsim.report.terminal.fork import fork_text
        from chainsim.report.wording.story.facts import fork_account

        account = self.fork and fork_account(self.summary, names_of(self.summary, self.scenario))
        return fork_text(account) if account else ""

    def _heading(self) -> str:
        summary = self.summary
        title = f" ({summary.title})" if summary.title else ""
        return f"{summary.scenario}{title}, seed {summary.seed}: {self.verdict}"

    def _details(self) -> Table:
        """The settlements of each asset by outcome, then the main figures and the digest."""
        money = self.summary.money
        rows = [
            (
                wording.column_heading(money, column),
                f"{wording.value(money, part, line.asset)} ({part.count:,})",
            )
            for line in money.totals
            for column in wording.HEADINGS
            if (part := line.shown(column))
        ]
        if rows and (caveat := wording.SOURCES[money.source]):
            rows.append(("note", caveat))
        rows += [(figure.metric.label, str(figure)) for figure in self.summary.shown("is_listed")]
        rows += [(name, str(each)) for name, each in (self.summary.contract_figures or {}).items()]
        return Table.of(("figure", "value"), [*rows, ("digest", self.digest[:16])])

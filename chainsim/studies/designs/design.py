"""A design as the user gives it, its loaded scenarios, and the commands that repeat its figures.

A *design* is a scenario with the user's changes. The faults in its file are ignored, since all
designs must meet the same outages. Each figure is measured on the scenario that its printed command
loads, so the two can't disagree.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from fractions import Fraction
from functools import cached_property
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.values.money.valuation import Valuation, rate_in_e4
from chainsim.studies.designs.values import Currency
from chainsim.studies.planning.variation import Point
from chainsim.studies.stress.outages.variants import WITH_BASELINE, WITHOUT_FAULTS, business_of
from chainsim.support.change_options import as_options
from chainsim.support.exit_codes import Refused
from chainsim.support.text.amounts import token_decimals
from chainsim.users_protocols.external.commands import exec_flag
from nodes.ledger.genesis import Genesis
from scenarios.market.genesis import cheap_genesis
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.syntax.changes import Changes
from scenarios.values.money import decimal_places_of


class Design(msgspec.Struct, frozen=True):
    """One of the designs to compare."""

    label: str
    argument: str
    """The name or path by which a command loads the scenario; empty if it is only in memory."""
    changes: Changes
    load: Callable[[Changes], Scenario]
    """Loads the scenario with these changes, or raises ``Refused``."""


class LoadedDesign:
    """A valid design. Raises ``Refused`` for any other."""

    def __init__(self, design: Design, program: str) -> None:
        """``program`` is the first word of the printed commands."""
        self.label: Final = design.label
        self._design: Final = design
        self._program: Final = program
        self._scenarios: Final[dict[Changes, Scenario]] = {}
        self.plain: Final = self._plain_changes()
        """The changes under which ``seats`` and ``attack`` examine the design."""
        self.scenario: Final = self.load(self.plain)

    @cached_property
    def genesis(self) -> Genesis:
        return cheap_genesis(self.scenario)

    @cached_property
    def currency(self) -> Currency:
        home = self.genesis.currency
        decimals = decimal_places_of(home, token_decimals(self.genesis))
        rate = self._per_usd.get(home)
        return Currency(home, decimals, rate_in_e4(rate) if rate else None)

    @cached_property
    def _per_usd(self) -> Mapping[str, Fraction]:
        return Valuation(self.scenario, self.genesis).per_usd

    @cached_property
    def business(self) -> object:
        """A value that is equal for two designs with the same dates, transactions and rates."""
        rates = self.genesis.currency, self._per_usd
        return self.scenario.calendar.start, business_of(self.scenario), rates

    def changed(self, settings: Point) -> Changes:
        """The design's changes, followed by ``settings``."""
        return self._design.changes.with_settings(settings)

    def with_fault(self, line: str) -> Changes:
        """The changes for a run that has only this fault, and tells what the fault cost."""
        return replace(self.changed((*WITHOUT_FAULTS, WITH_BASELINE)), faults=(line,))

    def load(self, changes: Changes) -> Scenario:
        """The scenario with ``changes``. Raises ``Refused``."""
        if changes not in self._scenarios:
            self._scenarios[changes] = self._design.load(changes)
        return self._scenarios[changes]

    def command(self, name: str, changes: Changes, arguments: Iterable[str] = ()) -> str:
        """The command ``name`` for this design with ``changes``; empty if it has no file."""
        if not self._design.argument:
            return ""
        words = shell.join((name, self._design.argument, *arguments))
        line = " ".join((self._program, words, *as_options(changes)))
        return line + exec_flag(self.scenario.consensus.protocol)

    def _plain_changes(self) -> Changes:
        """The user's own changes if the file's faults don't matter, which keeps commands short.
        Otherwise the faults are removed: they may change the validators, or not fit the changes."""
        with suppress(Refused):
            if all(fault.OUTAGE for fault in self.load(self._design.changes).faults):
                return self._design.changes
        return self.changed(WITHOUT_FAULTS)

"""Samples the ``@figure`` methods of contracts while a run's blocks are executed.

Time is cut into *slots*, and a figure is sampled after the last block of each. When there are too
many samples, the slots double. So a run of any length costs a figure about 500 calls at most, and a
run that ends early still has a detailed history.

A figure may fail before the last block, as an average does while its table is empty. It then has
no value in that sample.
"""

import datetime
from collections.abc import Callable, Mapping
from decimal import Decimal
from typing import Final

from msgspec.structs import replace

from chainsim.checks.contract_figure import ContractFigure
from chainsim.support.guard import EndlessLoop
from nodes.ledger.context import TxContext
from nodes.ledger.contracts.debts import MICROSECOND
from nodes.ledger.contracts.money import Money, unit_of
from nodes.ledger.contracts.program import ContractProgram, marked_methods
from nodes.ledger.values.codes import Refused

MAX_SAMPLES: Final = 200
FIRST_SLOTS: Final = 8 * MAX_SAMPLES
"""The number of slots in a scenario's duration, before they double."""

type Sample = tuple[int, dict[str, ContractFigure]]
"""A time in microseconds, and the figures then by name."""


class FigureSamples:
    """The history of all contracts' figures on one chain."""

    def __init__(
        self, programs: Mapping[str, ContractProgram], state: Callable[[], TxContext], until_us: int
    ) -> None:
        """``state`` gives a context on the ledger as it is now; ``until_us`` is the planned end."""
        self._programs: Final = programs
        self._state: Final = state
        self._slot_us = until_us // FIRST_SLOTS + 1
        self._block_us = 0
        """When the last block was executed; 0 for the genesis."""
        self._samples: list[Sample] = []
        self._units: Final[dict[str, ContractFigure]] = {}
        """For each figure, the first sample that had a unit."""

    def before_block(self, at_us: int) -> None:
        """Call this before the ledger executes a block at ``at_us``."""
        if at_us // self._slot_us > self._block_us // self._slot_us:
            self._samples.append(self._sample(is_final=False))
        self._block_us = at_us
        while len(self._samples) > MAX_SAMPLES:
            self._slot_us *= 2
            last_of_slots = {sample[0] // self._slot_us: sample for sample in self._samples}
            self._samples = list(last_of_slots.values())

    def figures(self, *, is_final: bool = True) -> dict[str, ContractFigure]:
        """Each figure with its present value and its history. If the present state ``is_final``,
        a figure that fails on it ends the run."""
        samples = [*self._samples, self._sample(is_final=is_final)]
        figures = {}
        for name, last in samples[-1][1].items():
            history = _changes(name, samples)
            figures[name] = replace(self._units.get(name, last), value=last.value, history=history)
        return figures

    def _sample(self, *, is_final: bool) -> Sample:
        figures = {}
        for id_, program in self._programs.items():
            for method, mark in marked_methods(program.kind, "figure").items():
                try:
                    figure = self._measure(program, method, mark.unit)
                except Exception as error:  # The user's code may raise anything.
                    if is_final or isinstance(error, EndlessLoop):
                        raise
                    figure = ContractFigure(unit=mark.unit)
                figures[f"{id_}.{method}"] = figure
        return self._block_us, figures

    def _measure(self, program: ContractProgram, method: str, unit: str) -> ContractFigure:
        ctx = self._state()
        value = program.ask(ctx, method)
        try:
            figure = _typed(value, unit, ctx)
            self._require_same_unit(f"{program.id}.{method}", figure)
        except ValueError as error:
            raise program.wrong_result(method, value, str(error)) from None
        return figure

    def _require_same_unit(self, name: str, figure: ContractFigure) -> None:
        # None and a plain 0, such as the sum of no amounts, fit every unit.
        if figure.unit or figure.value:
            first = self._units.setdefault(name, figure)
            if first.full_unit != figure.full_unit:
                raise ValueError(f"a figure must keep its unit, and it was {first} before")


def _typed(value: object, unit: str, ctx: TxContext) -> ContractFigure:
    """Raises ``ValueError`` for a value that a figure with this ``unit`` may not have."""
    match value:
        case None:
            return ContractFigure(unit=unit)
        case Money(amount, asset) if not unit:
            try:
                unit = unit_of(ctx, asset)
            except Refused as refusal:
                if not amount:  # The series may be defined later in the run.
                    return ContractFigure(value=Decimal(0))
                raise ValueError(refusal.detail) from None
            return ContractFigure(kind="money", unit=unit, asset=asset, value=_plain(amount))
        case datetime.timedelta() if not unit:
            return ContractFigure(kind="duration", unit="us", value=Decimal(value // MICROSECOND))
        case int() | Decimal() if Decimal(value).is_finite():
            return ContractFigure(unit=unit, value=_plain(Decimal(value)))
    wanted = f"an int or a Decimal in {unit}" if unit else "Money, a timedelta, an int or a Decimal"
    raise ValueError(f"expected {wanted}, or None")


def _plain(number: Decimal) -> Decimal:
    """The number without the exponent that arithmetic may leave, as in 1E+3."""
    return Decimal(f"{number:f}")


def _changes(name: str, samples: list[Sample]) -> tuple[tuple[int, Decimal | None], ...]:
    """The times and values of the samples in which a figure has changed."""
    history: list[tuple[int, Decimal | None]] = []
    for at_us, figures in samples:
        if not history or history[-1][1] != figures[name].value:
            history.append((at_us, figures[name].value))
    return tuple(history)

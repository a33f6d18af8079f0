"""Expands an auction with ``repeat`` in a scenario file into a *programme* of auctions.

Each auction sells its own *series* (a bond or bill). With ``repeat.count = 3``, an auction of
``BILL`` is followed by auctions of ``BILL-02`` and ``BILL-03``. These *copies* are appended to
``workload`` and ``genesis.series`` (the ledger's initial state), so that the entries which the user
wrote keep their indexes in error paths. A loaded scenario has no ``repeat`` left.
"""

import re
from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from nodes.ledger.instruments.validation import LATEST_YEAR
from scenarios.errors import ScenarioError
from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.loading.programmes.schedule import TIMES, AuctionSchedule, copy_of, numbered_id
from scenarios.market.genesis import cheap_keys
from scenarios.market.genesis_merge import merged_genesis, overlay
from scenarios.market.raw_genesis import RawGenesis
from scenarios.plan.timetable import timetable_of
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.syntax.raw import Raw, table_at, tables
from scenarios.tables.genesis_spec import GenesisSpec, SeriesSpec
from scenarios.workload.auction import MAX_ID, MAX_REPEATS, Auction
from scenarios.workload.base import Workload
from scenarios.workload.coupons import Coupons

_ENTRY: Final = re.compile(r"((?:workload|genesis\.series)\[\d+\])(.*)", re.DOTALL)


class Programmes:
    """Expands the programmes of one scenario file, in two passes: ``declare_series`` changes the
    parsed TOML before data files are read, and ``expand`` completes the typed ``Scenario``."""

    def __init__(self, document: Raw) -> None:
        self.errors: Final[list[ScenarioError]] = []
        self.auctions: Final[dict[str, list[Auction]]] = {}
        """The path of each repeated auction -> all auctions of its programme."""
        self._document: Final = document
        self.declared: Final[dict[str, str]] = {}
        """The id of each copied series -> the id of its original."""
        self._origins: Final[dict[str, tuple[str, str]]] = {}
        """The path of each copy -> the path of the file's entry, and the copy's id."""

    def declare_series(self) -> None:
        """Add a stub (id, instrument, currency) for each copied series to the TOML document, so
        that data files and amounts can refer to it. Fields that the user wrote for a copy are
        kept."""
        genesis = RawGenesis(self._document)
        known = genesis.merged("series")
        for auction in tables(self._document, "workload"):
            first = known.get(str(auction.get("series")))
            count = table_at(auction, "repeat").get("count")
            if first is None or type(count) is not int or count > MAX_REPEATS:
                continue
            table = self._document.get("genesis")
            listed = table.setdefault("series", []) if isinstance(table, dict) else None
            if not isinstance(listed, list):
                return
            indexes = {
                str(entry.get("id")): n for n, entry in enumerate(listed) if isinstance(entry, dict)
            }
            origin = (
                f"genesis.series[{indexes[first['id']]}]" if first["id"] in indexes else "genesis"
            )
            shared = {key: first[key] for key in ("instrument",) if key in first}
            shared["currency"] = genesis.currency_of(first)
            for number in range(2, count + 1):
                id_ = numbered_id(first["id"], number)
                self.declared[id_] = first["id"]
                if id_ in indexes:
                    listed[indexes[id_]] = shared | listed[indexes[id_]]
                else:
                    self._origins[f"genesis.series[{len(listed)}]"] = origin, id_
                    listed.append({"id": id_, **shared})

    def expand(self, scenario: Scenario, *, is_sound: bool) -> Scenario:
        """Return the scenario with all copies, and append any problems to ``errors``.

        ``is_sound`` says that the file had no errors so far. If it had, its dates may be wrong, so
        no auctions are added and the copied series keep their original's dates. That is enough for
        validation to find the remaining errors.
        """
        auctions = entries("workload", scenario.workload, Auction)
        repeated = [
            (path, auction, auction.repeat)
            for path, auction in auctions
            if auction.repeat is not None
        ]
        if not (repeated or self.declared) or not is_fully_converted(scenario.genesis):
            return scenario
        known = {spec.id: spec for spec in merged_genesis(scenario).series}
        if not known.keys() >= self.declared.keys() | set(self.declared.values()):
            return scenario  # the conversion has reported why they are missing
        series = {id_: copy_of(known[first], id_) for id_, first in self.declared.items()}
        workloads = [self._without_repeat(workload) for workload in scenario.workload]
        draft = replace(_with_series(scenario, series), workload=tuple(workloads))
        if not is_sound or not self._has_dates(draft):
            return draft
        timetable = timetable_of(draft)
        for path, first, repeat in repeated:
            is_after_run = any(getattr(first, name) > scenario.duration for name in TIMES)
            if is_after_run or first.series not in RawGenesis(self._document).series_units():
                continue  # validation reports it
            schedule = AuctionSchedule(first, repeat, timetable)
            if error := self._repeat_problem(path, schedule, known, scenario):
                self.errors.append(error)
                continue
            self.auctions[path] = [first]
            for number in range(2, repeat.count + 1):
                auction = schedule.auction(number)
                series[auction.series] = schedule.dated(series[auction.series], number)
                self._origins[f"workload[{len(workloads)}]"] = path, auction.id
                self.auctions[path].append(auction)
                workloads.append(auction)
        return replace(_with_series(scenario, series), workload=tuple(workloads))

    def located(self, errors: list[ScenarioError]) -> list[ScenarioError]:
        """Return the errors, with each error in a copy pointing at the original that the user
        wrote. Such an error is dropped if the same field of the original already has one."""
        result, paths = [], {error.path for error in errors}
        for error in errors:
            entry = _ENTRY.fullmatch(error.path)
            if entry is None or entry[1] not in self._origins:
                result.append(error)
                continue
            origin, id_ = self._origins[entry[1]]
            if (path := origin + entry[2]) not in paths:
                paths.add(path)
                result.append(replace(error, path=path, message=f"for {id_}: {error.message}"))
        return result

    def _has_dates(self, scenario: Scenario) -> bool:
        """Whether dates can be computed: the calendar and the genesis are valid, copies aside."""
        series = enumerate(scenario.genesis.series)
        paths = tuple(f"genesis.series[{n}]" for n, spec in series if spec.id in self.declared)
        errors = checked_genesis(scenario, cheap_keys(scenario))[1]
        return bool(scenario.calendar.day) and all(error.path.startswith(paths) for error in errors)

    def _without_repeat(self, workload: Workload) -> Workload:
        """Return the workload without ``repeat``. If it pays the coupons of a programme's original
        series, the copied series are added to it."""
        if isinstance(workload, Coupons):
            later = (id_ for id_, first in self.declared.items() if first in workload.series)
            return replace(workload, series=tuple(dict.fromkeys((*workload.series, *later))))
        return replace(workload, repeat=None) if isinstance(workload, Auction) else workload

    def _repeat_problem(
        self, path: str, schedule: AuctionSchedule, known: Collection[str], scenario: Scenario
    ) -> ScenarioError | None:
        """The reason why an auction can't be repeated, if there is one."""
        first, count = schedule.first, schedule.repeat.count
        if first.series not in known:
            message = f"a repeated auction needs {first.series} in genesis.series, not in a script"
            return ScenarioError(f"{path}.series", message)
        if first.series in (
            *self.declared,
            *(auctions[0].series for auctions in self.auctions.values()),
        ):
            message = f"{first.series} belongs to another programme; give each its own series"
            return ScenarioError(f"{path}.series", message)
        ids = {numbered_id(first.id, number) for number in range(2, count + 1)}
        for other_path, other in entries("workload", scenario.workload, Auction):
            if other_path != path and (other.id in ids or other.id == first.id):
                message = f'duplicate auction id "{other.id}"; {other_path} also has it'
                return ScenarioError(f"{path}.id", message)
        for field, name in (("id", first.id), ("series", first.series)):
            if len(last := numbered_id(name, count)) > MAX_ID:
                message = f'the id "{last}" would have more than {MAX_ID} characters'
                return ScenarioError(f"{path}.{field}", message)
        if (
            schedule.timetable.date_at(max(getattr(first, field) for field in TIMES)).year
            > LATEST_YEAR
        ):
            return ScenarioError(f"{path}.repeat", f"the auction is after the year {LATEST_YEAR}")
        times_us = [schedule.auction(number).settles for number in range(1, count + 1)]
        if times_us[-1] <= scenario.duration:
            return None
        fitting = sum(time_us <= scenario.duration for time_us in times_us)
        day = schedule.timetable.date_at(times_us[-1])
        message = f"auction {count} settles on {day}, after the end of the run"
        remedy = f"raise duration, or lower count to {fitting}"
        return ScenarioError(f"{path}.repeat.count", f"{message}; {remedy}")


def _with_series(scenario: Scenario, copies: dict[str, SeriesSpec]) -> Scenario:
    """Fill in the stubs of the copied series from ``copies``; fields that the user wrote win."""
    genesis = scenario.genesis
    stated = GenesisSpec(series=genesis.series)
    complete = {
        spec.id: spec for spec in overlay(GenesisSpec(series=(*copies.values(),)), stated).series
    }
    series = tuple(complete[spec.id] for spec in genesis.series)
    return replace(scenario, genesis=replace(genesis, series=series))

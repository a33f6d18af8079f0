"""Rewrites the values whose meaning depends on the rest of the scenario.

A date and time becomes a virtual time, by the scenario's timetable. A face value in major units,
like ``"1000.00 RTB-31"`` or ``"1000 PHP RTB-31"``, becomes minor units of the series, whose
currency must match. A token's ``"1.63 USDC"`` also becomes minor units: ``"163 USDC"``. A loaded
scenario contains only the rewritten values, so no later stage knows these notations.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from decimal import Decimal
from functools import cached_property
from typing import Any, Final

from msgspec import inspect

from nodes.ledger.conventions.calendar import is_business_day
from nodes.ledger.instruments.validation import LATEST_YEAR
from nodes.ledger.transactions import BODIES
from nodes.ledger.values.codes import E_CURRENCY, OK
from nodes.ledger.values.records import SHARE_LIMITS
from scenarios.calendar.business_days import LAST_DAY
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.errors import ScenarioError, quoted, unknown
from scenarios.files.quantities.typed import TypedAmounts
from scenarios.market.genesis import first_business_day
from scenarios.market.genesis_merge import merged
from scenarios.market.raw_genesis import RawGenesis
from scenarios.plan.timetable import Timetable, timetable_of
from scenarios.rewriting import default_times
from scenarios.rewriting.verb_amounts import plain_amount
from scenarios.schema import Scenario
from scenarios.support.data_files import shipped_calendars
from scenarios.syntax.conversion import Converter, entries, whole
from scenarios.syntax.minor_units import has_first_rules, minor_codes, token_decimals
from scenarios.syntax.raw import Raw, expectations, placed_steps, placed_tables, table_at, tables
from scenarios.tables.meanings import Meanings
from scenarios.values.money import (
    CURRENCIES,
    Decimals,
    as_loaded,
    parse_amount,
    parse_face,
    show_amount,
    with_point,
)
from scenarios.values.price_doubts import PRICE_FIELDS
from scenarios.values.units import (
    LOWEST_YIELD_FRACTION,
    UnitError,
    is_bare_clock,
    padded_clock,
    parse_duration,
    parse_hours,
    parse_moment,
    show_duration,
    without_percent_sign,
)
from scenarios.verbs.spec import VerbError
from scenarios.verbs.table import VERBS
from scenarios.workload import WORKLOADS, Workload
from scenarios.workload.bodies import convert_fields, unit_of
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs

_IN_PERCENT: Final = ("coupon_e4", "spread_e4", "rate_e4", "cutoff_e4", *SHARE_LIMITS)
"""The fields of transactions that are in percent, except for the exchange rate of FX_FIX."""
_BEGINNINGS: Final = ("at", "start", "opens")
"""The fields in which a date alone means that day's opening."""
_MIDNIGHT: Final = "00:00"
_NAMING_SERIES: Final = ("series", "issue", "amount", "quantity")
"""The fields whose last word names the series to which a price beside or below them applies."""


class Notation:
    """Rewrites the values of one document, whose overrides and data files are already applied."""

    def __init__(
        self,
        document: Raw,
        series_places: Decimals,
        imported: Collection[str],
        typed_balances: int = 0,
    ) -> None:
        """``imported`` are the paths of the arrays that were read from data files. The balances of
        a list of participants follow the ``typed_balances`` of ``genesis.balances``."""
        self._typed_balances: Final = typed_balances
        self.doubts: Final[dict[str, str]] = {}
        """Path -> why the amount that was typed there misleads."""
        self._imported: Final = tuple(f"{it}[" for it in imported)
        self._amounts: Final = amounts_of(document)
        self._minor_codes: Final = minor_codes(document.get("genesis"))
        self._document: Final = document
        self._tokens: Final = token_decimals(document.get("genesis"))
        self._places: Final = series_places
        self._faces: Final[dict[tuple[str, str], tuple[str, str]]] = {}
        """(series, stated currency) -> the path and text of the first face value with that pair."""
        self._points: Final[dict[str, tuple[str, str, str]]] = {}
        """Series -> the path, text and value of its first amount like "10.00 RTB-31"."""
        self._fractions: Final[dict[str, Decimal]] = {}
        """Path -> a number of percent so small that it was probably meant as a fraction."""
        self._in_percent: Final[set[str]] = set()
        """The paths of auctions, or single rates, that a negative yield shows to be in percent."""
        self._moments: Final[dict[str, datetime.datetime]] = {}
        """Path -> the date and time that the document gives there."""
        self._bare_clocks: Final[dict[str, str]] = {}
        """Path -> the clock time that the document gives there without a date."""

    def plain(self, unit: str, value: Any, path: str) -> Any:
        """Rewrite ``value`` in the notation that ``UNITS[unit]`` parses. Raises ``UnitError``."""
        if unit == "time":
            return self._plain_time(value, path)
        if unit == "price" and (price := without_percent_sign(value)) is not value:
            if self._commodity_at(path):
                raise UnitError("a commodity has no face value; expected the price of one unit")
            return price
        if unit == "price" and isinstance(value, str) and self._commodity_at(path):
            return self._unit_price(value)
        if unit == "percent":
            is_number = isinstance(value, Decimal) and value.is_finite()
            if is_number and value <= LOWEST_YIELD_FRACTION and not path.endswith(".spread"):
                self._in_percent.add(path.partition(".bids[")[0])
            elif is_number and 0 < value.copy_abs() < _smallest_usual_percent(path):
                self._fractions[path] = value
            return without_percent_sign(value)
        if unit == "quantity" and isinstance(value, str):
            quantity = parse_amount(self.plain("money", value, path))
            if quantity.asset != self._commodity_at(path):
                raise UnitError('expected a quantity of the workload\'s series, like "400 oz"')
            return quantity.minor
        if unit == "money" and isinstance(value, str):
            typed = value
            if not self._is_imported(path):
                value = self._plain_amount(typed, path)
            if (face := parse_face(value, self._tokens)) is not None:
                amount, currency = face
                self._faces.setdefault((amount.asset, currency), (path, value))
                return show_amount(amount)
            # ``from_minor`` has converted the amounts of series that are named like currencies.
            if (series := with_point(value)) in self._places and series not in CURRENCIES:
                major = self._amounts.amount(value)
                if value == typed:
                    self._points.setdefault(major.asset, (path, value, show_amount(major)))
                return show_amount(major)
            return as_loaded(value, self._tokens)
        return value

    def _plain_time(self, value: Any, path: str) -> Any:
        first_day = None
        if is_bare_clock(value):
            first_day = self._valid_timetable().first
            self._bare_clocks[path] = str(value)
        moment = parse_moment(value, first_day, self._opening_for(path))
        if moment is None:
            return value
        self._moments[path] = moment
        return show_duration(self._time_of(moment, path))

    def _opening_for(self, path: str) -> str:
        """The clock time that a date alone has at ``path``; empty unless something begins there."""
        if path.rpartition(".")[2] not in _BEGINNINGS:
            return ""
        calendar = table_at(self._document, "calendar")
        if path in self._day_starts:
            return _MIDNIGHT
        try:
            parse_hours(calendar.get("hours"))
        except UnitError:  # there are none, or the conversion reports them
            return _MIDNIGHT
        return str(calendar["hours"]).partition("-")[0].strip()

    def _unit_price(self, text: str) -> Any:
        """The number in a commodity's price like "4000 USD"; any other text stays as it is."""
        words, home = self._amounts.plain(text).split(), RawGenesis(self._document).home
        if len(words) != 2 or not re.fullmatch(r"[0-9]{1,20}(\.[0-9]{1,20})?", words[0]):
            return text
        if words[1] != home:
            raise UnitError(f"expected the price of one unit in the home currency, {home}")
        return Decimal(words[0])

    def _commodity_at(self, path: str) -> str:
        """The commodity that a table around the value at ``path`` names; empty if there is none."""
        names = [path.rpartition(".")[2]]  # the keys of ``prices`` are series
        table: Any = self._document
        for key in re.findall(r"[^.\[\]]+", path):
            if isinstance(table, list) and key.isdecimal():
                table = table[int(key)]
            elif isinstance(table, dict):
                is_series = path.startswith("genesis.series[") or "instrument" in table
                naming = ("id",) if is_series else _NAMING_SERIES
                names += (str(table[field]) for field in naming if field in table)
                table = table.get(key)
        last_words = (name.rpartition(" ")[2] for name in names)
        return next(filter(self._amounts.is_commodity, last_words), "")

    def _is_imported(self, path: str) -> bool:
        """Whether a data file's reader wrote the value at ``path``, and not the user."""
        if path.startswith(self._imported):
            return True
        balance = re.match(r"genesis\.balances\[(\d+)\]", path)
        if balance is None or "genesis.parties[" not in self._imported:
            return False
        return int(balance[1]) >= self._typed_balances

    def _plain_amount(self, typed: str, path: str) -> str:
        if self._amounts.lacks_commodity(typed) and not path.startswith(self._literal_bodies):
            typed = f"{typed} {self._commodity_at(path)}".rstrip()
        text = self._amounts.plain(typed)
        if text == typed:
            if doubt := self._amounts.doubt(text):
                self.doubts[path] = f"in {quoted(text)}, {doubt}"
        elif (asset := text.split()[-1]) in self._minor_codes:
            raise UnitError(f'expected {asset} in whole minor units, like "150 {asset}"')
        return text

    def rewrite_bodies(self) -> list[ScenarioError]:
        """Rewrite the bodies of script steps, which have the ledger's types, in place."""
        errors: list[ScenarioError] = []

        def convert(path: str, name: str, type_: inspect.Type, value: Any) -> Any:
            is_percent = name in _IN_PERCENT and step["tx"] != "FX_FIX"
            unit = "percent" if is_percent else unit_of(type_, name)
            if name.removesuffix("_e4") in PRICE_FIELDS.get(step["tx"], ()):
                unit = "price"
            try:
                return self.plain(unit, value, path)
            except UnitError as error:
                errors.append(ScenarioError(path, f"{error}, got {quoted(value)}"))
                return "0s" if unit == "time" else "1 PKR"  # avoids a second error

        for path, step in placed_steps(self._document):
            if (cls := BODIES.get(str(step.get("tx")))) and isinstance(step.get("body"), dict):
                step["body"] = convert_fields(cls, step["body"], convert, f"{path}.body")
        return errors

    def rewrite_verbs(self) -> Iterator[ScenarioError]:
        """Rewrite the amounts of verbs in place, and yield the errors."""
        for path, step in placed_steps(self._document):
            for key in _amount_keys(step):
                try:
                    step[key] = plain_amount(self._amounts, step[key], key)
                except VerbError as error:
                    yield ScenarioError(f"{path}.{key}", str(error))

    def add_default_times(self) -> None:
        """Add the times that workloads leave out, in place."""
        calendar = table_at(self._document, "calendar")
        if "hours" in calendar and self._timetable is not None:
            default_times.fill_in(self._document, calendar["hours"], self._timetable)
        default_times.stop_at_end(self._document)

    def problems(self, scenario: Scenario) -> Iterator[ScenarioError]:
        """Report the face values that are not in the currency of a known series."""
        if not self._faces or not whole(scenario.genesis):
            return
        units = RawGenesis(self._document).series_units()
        for (series, _), (path, text) in self._faces.items():
            yield from unknown(path, "series", series, units)
            try:
                self._amounts.amount(text)
            except UnitError as error:
                yield ScenarioError(path, str(error))

    def bare_clock_problems(
        self, scenario: Scenario, written_path: Callable[[str], str]
    ) -> Iterator[ScenarioError]:
        """Report the clock times without a date in or below a step of a later day. They would be
        on the first day, but read as if they were on that later one."""
        days = self._timetable if self._bare_clocks else None
        if days is None:
            return
        # The steps of one array in the file may now be in a script and among the verbs.
        first_later: dict[str, tuple[int, datetime.date]] = {}
        for path, at_us in _step_times(scenario):
            if (day := days.date_at(at_us)) > days.first:
                array, index = _place_of(written_path(path))
                first_later[array] = min((index, day), first_later.get(array, (index, day)))
        for path, clock in self._bare_clocks.items():
            if ".steps[" not in path:
                continue
            array, index = _place_of(written_path(path))
            if array in first_later and first_later[array][0] <= index:
                number, day = first_later[array]
                later = f"{array}[{number}] is on {day}"
                problem = f"a clock time alone is on the first day, but {later}"
                yield ScenarioError(path, f'{problem}; add the date, like "{day} {clock}"')

    def times_of_day(self) -> Iterator[str]:
        """The paths of the opening hours, and of the clock times other than midnight."""
        if "hours" in self._document.get("calendar", {}):
            yield "calendar.hours"
        for path, moment in self._moments.items():
            if moment.time() != datetime.time():
                yield path

    def warnings(self) -> Iterator[str]:
        """Describe the numbers of a valid scenario that were probably meant in another unit."""
        rows = self._imported
        for path, value in self._fractions.items():
            if not path.startswith((*rows, *self._in_percent)):
                yield (
                    f'{path} = {value} means {value} %; write "{(value * 100).normalize():f}%" if '
                    f'you meant a fraction, or "{value}%" to confirm it'
                )
        if Meanings.of(self._document).strict_units:  # release 0.4.0 could not load such a file
            return
        for series, (path, text, minor) in self._points.items():
            if self._places[series] and not path.startswith(rows):
                yield (
                    f'{path}: "{text}" is in major units, but releases up to 0.4.0 read minor '
                    f'units; write "{minor}" to confirm it'
                )

    def _valid_timetable(self) -> Timetable:
        if self._timetable is None:
            raise UnitError("can't place a date until the errors in the calendar are corrected")
        return self._timetable

    def _time_of(self, moment: datetime.datetime, path: str) -> int:
        timetable = self._valid_timetable()
        if path in self._openings:
            day = self._openings[path] or timetable.first
            if type(day) is datetime.date and moment.isoformat() != f"{day}T00:00:00":
                raise UnitError(f"a business day starts at midnight; write {day}T00:00:00")
        day = moment.date()
        if timetable.first <= day <= LAST_DAY and not is_business_day(day, timetable.closed):
            problem = timetable.closed_day_problem(day)
            if path in self._sending_times:
                raise UnitError(problem)
            if timetable.is_real and not isinstance(timetable, RealWeeks):
                remedy = "set schema = 3 to simulate weekends and holidays"
                raise UnitError(f"{problem} unless you {remedy}")
        return timetable.time_of(moment)

    @cached_property
    def _literal_bodies(self) -> tuple[str, ...]:
        """The paths of the bodies in which "50 oz" stays an asset called oz: the first rules ignore
        that word, and a step may state a wrong one on purpose."""
        is_ignored = has_first_rules(self._document.get("genesis"))
        return tuple(
            f"{path}.body"
            for path, step in placed_steps(self._document)
            if is_ignored or step.get("expect_code") == E_CURRENCY
        )

    @cached_property
    def _sending_times(self) -> set[str]:
        """The paths of the fields that say when a workload sends a transaction."""
        return {f"{path}.at" for path, _ in placed_steps(self._document)} | {
            f"{path}.{field}"
            for path, table in placed_tables(self._document, "workload")
            for field in default_times.SENDING_TIMES.get(str(table.get("kind")), ())
        }

    @cached_property
    def _openings(self) -> dict[str, Any]:
        """The paths of the fields that open a business day, each with its date if it states one."""
        loads = placed_tables(self._document, "workload")
        starts = (f"{path}.start" for path, it in loads if it.get("kind") in ("days", "market"))
        return dict.fromkeys(starts) | {
            f"{path}.at": step["body"].get("date")
            for path, step in placed_steps(self._document)
            if step.get("tx") == "DAY_OPEN" and isinstance(step.get("body"), dict)
            if step.get("expect_code", OK) == OK
        }

    @cached_property
    def _day_starts(self) -> set[str]:
        """The paths of the fields that say when a business day begins."""
        loads = placed_tables(self._document, "workload")
        daily = (path for path, table in loads if table.get("kind") in default_times.DAILY)
        return {*self._openings, *(f"{path}.start" for path in daily)}

    @cached_property
    def _timetable(self) -> Timetable | None:
        """The timetable; None if the calendar is invalid. Openings may be dates themselves, so a
        first pass finds the business days, and a second places those openings on regular days."""
        dates = _read_timetable(self._document, lambda _: 0)
        if dates is None:
            return None
        regular = type(dates)(dates.first, dates.closed, dates.day_us)
        return _read_timetable(self._document, regular.time_of)


def amounts_of(document: Raw) -> TypedAmounts:
    """The notation of amounts that follows from a document's currencies, tokens and series."""
    genesis = RawGenesis(document)
    tokens = token_decimals(document.get("genesis"))
    return TypedAmounts(
        genesis.currencies,
        tokens,
        genesis.series_units(),
        comma_thousands=Meanings.of(document).comma_thousands,
        precious=genesis.precious_series(),
    )


def rewrite_early(document: Raw) -> None:
    """Rewrite, in place, the typed values that are read before ``Notation`` or without it. A
    denomination gives its series a currency, and a file of bids is compared with the target."""
    genesis = document.get("genesis")
    fields = [(step.get("body"), "denomination") for _, step in placed_steps(document)]
    fields += [(series, "denomination") for series in tables(genesis, "series")]
    fields += [(metric, "value") for metric in expectations(document, "metric")]
    for workload in tables(document, "workload"):
        fields.append((workload, "target"))
        for row in tables(workload, "rows"):
            for key in ("time", "deadline"):
                if isinstance(row.get(key), str | datetime.time):
                    row[key] = padded_clock(str(row[key]))
    amounts = amounts_of(document)
    for table, key in fields:
        text = table.get(key) if isinstance(table, dict) else None
        if table is None or not isinstance(text, str) or _is_duration(text):
            continue
        with suppress(UnitError):  # the conversion of the whole document reports it
            text = amounts.plain(text)
            if text.rpartition(" ")[2] not in minor_codes(genesis):
                table[key] = text


def _is_duration(text: str) -> bool:
    """Whether a metric's bound is a duration, although the s of "2s" may be a currency's sign."""
    try:
        parse_duration(text)
    except UnitError:
        return False
    return True


def _smallest_usual_percent(path: str) -> Decimal:
    """The percentage below which the field at ``path`` more likely contains a fraction."""
    if ".tax." in path or path.endswith(tuple(f".{name}" for name in SHARE_LIMITS.values())):
        return Decimal(1)
    return Decimal("0.05" if path.endswith((".spread", ".ncb_share")) else "0.25")


def _read_timetable(document: Raw, time_of: Callable[[datetime.datetime], int]) -> Timetable | None:
    """Convert only the parts of a document that determine its timetable."""

    def plain(unit: str, value: Any, _path: str) -> Any:
        with suppress(UnitError):  # the conversion of the whole document reports it
            return (
                f"{time_of(moment)}us"
                if unit == "time" and (moment := parse_moment(value, opening=_MIDNIGHT))
                else value
            )
        return "0s"

    genesis = document.get("genesis", {})
    if isinstance(genesis, dict):
        dated = ("include", "calendar", "weekend", "fx")
        genesis = {key: genesis[key] for key in dated if key in genesis}
    steps = [it for _, it in placed_steps(document) if it.get("tx") in ("DAY_OPEN", "HOLIDAYS_ADD")]
    openers = (it for it in tables(document, "workload") if it.get("kind") in ("days", "market"))
    part = {"name": "days", "duration": "0s", "validators": [], "genesis": genesis}
    part["schema"] = Meanings.of(document).version
    given = document.get("calendar", {})  # wrong opening hours don't keep dates from being placed
    part["calendar"] = (
        given | {"hours": default_times.ALL_DAY} if isinstance(given, dict) else given
    )
    part["workload"] = [*openers, {"kind": "script", "steps": steps}]
    converter = Converter({Workload: WORKLOADS}, plain)
    scenario = converter.struct(Scenario, part)
    calendar = scenario.genesis.calendar
    if isinstance(calendar, str) and calendar not in shipped_calendars():
        return None
    if any(not it.path.startswith("workload") for it in converter.errors):
        return None
    if (
        not scenario.calendar.day
        or first_business_day(scenario, merged(scenario)).year > LATEST_YEAR
    ):
        return None
    timetable = timetable_of(scenario, drawn=False)
    return timetable if is_business_day(timetable.first, timetable.closed) else None


def _step_times(scenario: Scenario) -> Iterator[tuple[str, int]]:
    """Yield the path and the time of each step that has a valid one."""
    for path, workload in entries("workload", scenario.workload, Workload):
        if isinstance(workload, Script | Verbs) and isinstance(workload.steps, tuple):
            for index, step in enumerate(workload.steps):
                if isinstance(at_us := getattr(step, "at", None), int):
                    yield f"{path}.steps[{index}]", at_us


def _place_of(path: str) -> tuple[str, int]:
    """The array and the index of the step to which a path leads."""
    owner, _, rest = path.partition("steps[")
    return f"{owner}steps", int(rest.partition("]")[0])


def _amount_keys(step: Raw) -> Iterator[str]:
    """Yield the keys of a step that its verb reads as amounts."""
    for name in filter(VERBS.__contains__, step):
        for field in VERBS[name].amount_fields:
            key = field.rstrip("_")
            if isinstance(step.get(key), str):
                yield key

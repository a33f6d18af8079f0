"""The second phase of loading a scenario: from parsed TOML (the *document*) to a ``Scenario``.

``expand_document`` rewrites the document's shorthands, such as ``validators = 4``, in their long
form, and reads the data files (CSV or spreadsheets) that it names. ``convert_document`` then builds
the structs field by field, and applies options such as ``--rate``. Both collect their errors, so
that the user sees all at once. A *base* is a scenario that this one ``extends``. A *stored*
scenario is the copy in a recorded run.
"""

from typing import Any, Final

import msgspec

from scenarios import files
from scenarios.errors import ScenarioError, ScenarioErrors
from scenarios.faults import FAULTS, Fault
from scenarios.files.references import Located
from scenarios.files.summary import FileSummary
from scenarios.loading.converting import lengthening, load_change
from scenarios.loading.converting.day_guess import DayGuess
from scenarios.loading.converting.default_timeouts import fit_timeouts
from scenarios.loading.converting.funded_transfers import with_funded_transfers
from scenarios.loading.converting.implied_coupons import add_coupons
from scenarios.loading.converting.implied_end import implied_duration_us
from scenarios.loading.converting.implied_market import ImpliedMarket
from scenarios.loading.converting.limits import expand_limits
from scenarios.loading.converting.migration import LoadBase, Migration
from scenarios.loading.converting.run_length import length_problem
from scenarios.loading.converting.short_forms import ShortForms
from scenarios.loading.converting.written_amounts import written_texts
from scenarios.loading.programmes.expansion import Programmes
from scenarios.loading.reading.phase import Read
from scenarios.loading.reading.sources import check_depth
from scenarios.loading.user_notation.load_stages import choose_rate_or_stages
from scenarios.loading.user_notation.notation import Notation, rewrite_early_values
from scenarios.loading.user_notation.prices import unclear_price_errors
from scenarios.market.raw_genesis import RawGenesis
from scenarios.places.city_names import unify_cities, unify_owners
from scenarios.plan.needed_days import evident_days
from scenarios.plan.node_names import resolve_nodes
from scenarios.plan.selectors import with_owners_resolved
from scenarios.schema import Scenario
from scenarios.syntax import shorthands
from scenarios.syntax.changes import Purpose
from scenarios.syntax.conversion import FAILED, Converter, Families, struct_type
from scenarios.syntax.field_remedies import Homes, tables_by_field
from scenarios.syntax.minor_units import from_minor, minor_codes
from scenarios.syntax.overrides import undecodable
from scenarios.syntax.raw import Raw, array_at
from scenarios.syntax.united_kingdom import rewrite_uk
from scenarios.tables.meanings import Meanings
from scenarios.tables.qbft_spec import expand_besu_preset
from scenarios.values.money import Decimals
from scenarios.verbs.spec import Verb
from scenarios.verbs.table import keys_of_step
from scenarios.workload import WORKLOADS, Workload

FAMILIES: Final[Families] = {Fault: FAULTS, Workload: WORKLOADS}

_LOADER_FIELDS: Final = ("extends", "replace", "parties", "steps")
"""The top-level fields that a file may have, but that are gone before it is converted."""
_HOMES: Final[Homes] = {
    **tables_by_field(struct_type(Scenario)),
    "extends": [""],
    "replace": [""],
    "parties": ["", "genesis"],
    "steps": ["", "schedule"],
}
"""Key -> the tables in which it is valid ("" is the top level), for hints at misplaced keys."""


class DataFiles:
    """Collects a summary of each data file that is read, and the warnings that belong to no single
    file. Users see both in the order in which they arose."""

    def __init__(self) -> None:
        self.summaries: Final[list[FileSummary]] = []
        self._warnings: Final[dict[int, list[str]]] = {}
        """Number of files read so far -> the warnings at that point, which keeps their order."""

    def add(self, finding: FileSummary | str) -> None:
        if isinstance(finding, FileSummary):
            self.summaries.append(finding)
        else:
            self._warnings.setdefault(len(self.summaries), []).append(finding)

    def warnings_after(self, count: int) -> list[str]:
        """The warnings that arose when ``count`` files had been read."""
        return self._warnings.get(count, [])

    @property
    def fields(self) -> tuple[str, ...]:
        """The paths of the values that came from the files."""
        return tuple(summary.field for summary in self.summaries)


class Expanded(msgspec.Struct, frozen=True, kw_only=True):
    """A document in its long form, with the contents of its data files. It keeps the objects that
    rewrote it, so that later errors can be traced back to what the user wrote."""

    read: Read
    guess: DayGuess
    """Guesses the length of a day, for files in an older format that don't state it."""
    short: ShortForms
    implies_end: bool
    """Whether the document's ``duration`` is a placeholder. A file that lists ``parties`` may omit
    the duration, which then follows from its last step or fault (``implied_end``)."""
    migration: Migration
    programmes: Programmes
    """Expands the programmes of bond issuance into series and auctions."""
    placement: shorthands.CityPlacement
    written_texts: dict[str, str]
    """Path -> the string that the user wrote there."""
    data_files: DataFiles
    typed_balances: int
    """The number of entries in ``genesis.balances`` before data files add theirs."""
    located_in_files: Located
    """Adds the data file's name, line and column to errors in its values."""
    refused_paths: tuple[str, ...]
    """The paths of the data files and limits that could not be read."""
    errors: tuple[ScenarioError, ...]


class Converted(msgspec.Struct, frozen=True):
    """A scenario whose fields were converted one by one. If there are errors, an invalid field
    has its default or the placeholder ``FAILED``."""

    expanded: Expanded
    notation: Notation
    scenario: Scenario
    errors: tuple[ScenarioError, ...]


def expand_document(
    read: Read, guess: DayGuess, added_days: Raw | None, load_base: LoadBase
) -> Expanded:
    """Write out the shorthands, and read the data files. ``added_days`` is a workload that opens
    business days, if the file needs one. Errors are collected in the result; ``ScenarioErrors`` is
    raised only for those that make conversion impossible."""
    request, document = read.request, read.document
    errors = [*read.errors, *expand_besu_preset(document)]
    errors += choose_rate_or_stages(document, read.overridden)
    fit_timeouts(read)
    short = ShortForms(read)
    short.move_steps()
    short.name_commodities()
    market = ImpliedMarket(read)
    errors += market.errors
    migration = Migration(read, short)
    migration.state_days(guess, load_base)
    add_coupons(read)
    if added_days is None and read.newest_schema >= 6:
        added_days = evident_days(document)
    if added_days:  # last, so that the other workloads keep their random numbers
        document.setdefault("workload", []).append(added_days)
    if not request.is_stored:
        short.note_origins(read.source)
    shorthands.default_to_clients(document)
    if request.changes.named_texts():
        check_depth(document, request.name)

    # Errors and warnings quote amounts as they were written, so those are noted before they change.
    wrong_limits = expand_limits(document)
    texts = {} if request.is_stored else written_texts(document)
    rewrite_early_values(document)
    if not request.is_stored:  # a stored chain keeps the codes that it began with
        rewrite_uk(document)

    placement = shorthands.CityPlacement(document)
    programmes = Programmes(document)
    programmes.declare_series()
    errors += from_minor(document, minor_codes(document.get("genesis")), _series_decimals(read))

    data_files = DataFiles()
    typed_balances = len(array_at(document, "genesis", "balances"))
    wrong_files, located_in_files = files.expand(
        document,
        request.folder,
        data_files.add,
        lambda path: read.meanings_at(short.written_path(path)),
    )
    refused = [*wrong_files, *wrong_limits]
    errors += refused
    if not_text := undecodable(document, request.changes.named_texts()):
        raise ScenarioErrors(request.name, [*errors, *not_text])
    migration.state_business()

    # Nodes can be named after the parties and cities of the data files.
    short.complete_validators()
    if Meanings.of(document).caseless_owners and not request.is_stored:
        unify_owners(document)
    resolve_nodes(document, cities=unify_cities(document))
    return Expanded(
        read=read,
        guess=guess,
        short=short,
        implies_end=market.implies_end,
        migration=migration,
        programmes=programmes,
        placement=placement,
        written_texts=texts,
        data_files=data_files,
        typed_balances=typed_balances,
        located_in_files=located_in_files,
        refused_paths=tuple(error.path for error in refused),
        errors=tuple(errors),
    )


def convert_document(expanded: Expanded) -> Converted:
    """Convert each field, and add the accounts, terms and auctions that need converted values."""
    read, short, programmes = expanded.read, expanded.short, expanded.programmes
    # Data files can add scripts that define series, so the decimals are looked up again.
    notation = Notation(
        read.document, _series_decimals(read), expanded.data_files.fields, expanded.typed_balances
    )
    errors = [*expanded.errors]
    # Prices are judged before rewriting drops their percent signs. A saved run or find has lost
    # those signs already, and must repeat what happened.
    if not read.request.is_stored:
        is_saved = read.source.names_release
        for error in unclear_price_errors(read.document, expanded.data_files.fields):
            if not is_saved or read.is_changed_at(expanded.short.written_path(error.path)):
                errors.append(error)
    errors += [*notation.rewrite_bodies(), *notation.amounts.rewrite_verbs()]
    notation.times.add_default_times()

    # Don't suggest moving a key to the top level if the file already has it there.
    homes = {
        key: tables
        for key, tables in _HOMES.items()
        if tables[0] or key not in read.source.top_level
    }
    converter = Converter(FAMILIES, notation.plain, homes, _LOADER_FIELDS, {Verb: keys_of_step})
    scenario: Scenario = converter.struct(Scenario, read.document)
    for error in converter.errors:
        # A data file or limit that could not be read has been reported already.
        if not any(f"{path}.".startswith(f"{error.path}.") for path in expanded.refused_paths):
            errors.append(error)

    expanded.guess.keep_if_long(scenario)
    scenario = expanded.migration.with_rules_and_accounts(scenario)
    scenario = short.with_long_genesis(scenario, programmes.declared)
    errors += short.errors
    scenario = programmes.expand(scenario, is_sound=not errors)
    errors += programmes.errors
    errors += notation.amounts.problems(scenario)
    errors += notation.times.bare_clock_problems(scenario, short.written_path)
    if expanded.implies_end:
        # After an error the end is unknown. ``FAILED`` keeps later checks from reporting times as
        # lying beyond the end.
        end_us: Any = FAILED if errors else implied_duration_us(scenario, read.applied.lines)
        scenario = msgspec.structs.replace(scenario, duration=end_us, awaits_steps=True)
    if not errors:
        _refuse_endless(scenario, read)
        scenario = expanded.migration.with_cities_and_market(scenario)
        if not read.request.is_stored:  # a past run keeps the start that it had
            scenario = with_funded_transfers(scenario)
        # Apply the last of the changes, the load, and fit the duration to them all.
        scenario = load_change.apply(with_owners_resolved(scenario), read)
        scenario = lengthening.lengthen_run(
            scenario,
            read.applied,
            load_change.awaited_end_us(scenario, read),
            keeps_load=Purpose.LIVE in read.request.purpose or load_change.outlasts_faults(read),
            may_extend="duration" not in read.overridden,
        )
        _refuse_endless(scenario, read)  # an option may have lengthened the run
        read.applied.note_fault_budget(scenario)
        errors += read.applied.problems(scenario)
    return Converted(expanded, notation, scenario, tuple(errors))


def _refuse_endless(scenario: Scenario, read: Read) -> None:
    """Raises ``ScenarioErrors`` for a run that is too long. This comes early, because validation
    would iterate over all its days.

    A run that a test or a user stops may have any duration, and a stored run must always load.
    """
    if read.request.is_stored or not read.request.runs_to_end:
        return
    if problem := length_problem(scenario):
        raise ScenarioErrors(read.request.name, [ScenarioError("duration", problem)])


def _series_decimals(read: Read) -> Decimals:
    """The decimal places of each series whose amounts may be written in major units."""
    # Older stored scenarios are in minor units, even if they contain a decimal point.
    if read.request.is_stored and not Meanings.of(read.document).explicit_amounts:
        return {}
    return RawGenesis(read.document).series_places()

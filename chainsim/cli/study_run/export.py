"""``chainsim export``: writes the ledger of a run or a validator in formats for other tools.

Beancount is a plain-text format for double-entry books. goAML is the XML format in which banks
report large transactions to a financial intelligence unit.
"""

from __future__ import annotations

import json
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import msgspec
import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import load_recorded
from chainsim.results.storage import run_folder
from chainsim.results.storage.run_folder import is_node_folder
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.export_record import ExportRecord
from chainsim.support.output_files import write_file
from chainsim.support.output_kinds import GENESIS, refuse_replacing, write_output
from chainsim.support.system.files import require_valid_name

if TYPE_CHECKING:
    from chainsim.chain.derived_table import DerivedTable
    from chainsim.chain.entries import ReceiptChain
    from nodes.ledger.genesis import Genesis

FORMATS = ("beancount", "goaml", "csv", "xlsx", "genesis")
_SUFFIXES = {"goaml": ".xml", "genesis": ".json"}
_DEFAULT_NAMES = {"csv": "", "xlsx": "chain.xlsx", "beancount": "journal.beancount"}
"""Where an export goes in the folder ``export``, unless ``-o`` is given."""


@click.command("export")
@options.recorded_run
@click.option(
    "--format",
    "format_",
    type=click.Choice(FORMATS),
    required=True,
    help="Double-entry books, reports for the Financial Monitoring Unit, or tables: csv for "
    "programs, xlsx for spreadsheets. Tables give amounts in minor units, such as cents. "
    "genesis is the file against which proofs are verified.",
)
@click.option(
    "-o",
    "--output",
    "target",
    type=click.Path(path_type=Path),
    help="File or folder to write.  [default: export/ in the run folder; goaml: private/fmu/ "
    "beside it]",
)
@options.file("--settings", "With goaml: a TOML file with the threshold and the authority's codes.")
@options.trusted_code
def command(run: str, format_: str, target: Path | None, settings: Path | None) -> int:
    """Export the ledger of a run or validator for other tools.

    RUN is a path, a unique prefix of a name in runs/, @last, or a validator's folder. goaml reports
    are confidential: the files are readable only by their owner and are never written into the run
    folder. A validator's chain is verified first; for a run's chain, use chainsim verify.

    A validator's export needs neither keys nor traces. If a block is wrong, it writes nothing and
    exits with 1. It also exits with 1 if data/ is damaged or the archive has a gap; with a gap, csv
    and xlsx still have correct balances.
    """
    from chainsim.chain.source import Damage

    if settings is not None and format_ != "goaml":
        raise Refused("--settings requires --format goaml")
    if target is not None:
        options.refuse_other_format(target, _SUFFIXES.get(format_, f".{format_}"))
        with output.writing(target):
            require_valid_name(target)
    if format_ == "genesis":
        return _export_genesis(run, target)
    is_node = is_node_folder(Path(run))
    _refuse_replacing(format_, Path(run) if is_node else run_folder.find(run), target)
    opened = _of_validator(Path(run), format_) if is_node else _of_run(run)
    try:
        with opened as source, output.writing(target or source.folder):
            written = _write(format_, source, target, settings)
    except Damage as damage:
        output.note(f"Nothing was exported, because the chain in {run} fails verification:")
        output.note(f"{damage}. Export another validator's folder.")
        return ExitCode.EXPECTATION
    for path in written:
        click.echo(path)
    if not written:
        output.note("nothing to write")
    if source.gap:
        output.note(f"{source.gap}.")
    return 1 if source.gap else 0


def _refuse_replacing(
    format_: str, folder: Path, target: Path | None, derived: Sequence[DerivedTable] = ()
) -> None:
    """Raises ``Refused`` if exporting the chain in ``folder`` would replace a file of the user.
    The ``derived`` tables are only known once the chain has been read."""
    from chainsim.chain.export import tables, workbook
    from chainsim.results.storage.inputs import is_input_of

    if format_ == "goaml":  # The reports' file names are unknown until the chain has been read.
        return
    place = target or folder / "export" / _DEFAULT_NAMES[format_]
    files = [place]
    if format_ == "csv":
        names = [table.name for table in derived] or tables.TABLES
        files = [place / f"{name}.csv" for name in names]
    kind = workbook.KIND if format_ == "xlsx" else _record_of(format_, place).kind
    inputs = [file for file in files if is_input_of(folder, file)]
    for file in files:
        refuse_replacing(file, kind, inputs)


def _record_of(format_: str, place: Path) -> ExportRecord:
    """The record of the folder of CSV tables, or of the Beancount journal, at ``place``."""
    if format_ == "csv":
        return ExportRecord(place, "table")
    return ExportRecord(place.parent, "journal")


def _export_genesis(run: str, target: Path | None) -> int:
    """Writes the genesis of a run or a validator as JSON, and returns the exit code."""
    from chainsim.api.chains import genesis_of_run, read_genesis
    from chainsim.chain.later_genesis import hint_for_files
    from chainsim.chain.proofs.wording import DISCLOSURE
    from chainsim.chain.source import Damage

    folder = Path(run)
    if is_node_folder(folder):  # A node's folder has a genesis even before it has any block.
        genesis = read_genesis(folder / run_folder.GENESIS)
        hint = hint_for_files(folder / run_folder.GENESIS)
    else:
        folder = run_folder.find(run)
        try:
            genesis, hint = genesis_of_run(folder)
        except Damage as damage:
            output.note(f"Nothing was exported, because the chain in {run} is damaged: {damage}.")
            return ExitCode.EXPECTATION
    path = target or folder / "export" / run_folder.GENESIS
    with output.writing(path):
        # Other commands give a file of this name a meaning: in a run's folder it marks a deployed
        # network, and a validator boots from it. So never write it into such a folder.
        real = path.resolve()
        has_chain = is_node_folder(real.parent) or (real.parent / run_folder.CHAIN).exists()
        if has_chain and real.name == run_folder.GENESIS:
            raise Refused(f"{path} would change the run or node in that folder; write it elsewhere")
        path.parent.mkdir(parents=True, exist_ok=True)
        # The file is pure ASCII, because a shell that garbled one accented name would change the
        # chain's id.
        write_output(
            path, GENESIS, json.dumps(msgspec.to_builtins(genesis), indent=2).encode("ascii")
        )
    click.echo(path)
    if hint:
        output.note(f"warning: the export is incomplete{hint}.")
    output.note(f"This begins chain {genesis.hash.hex()[:8]}. {DISCLOSURE}")
    return ExitCode.OK


class _Source(NamedTuple):
    """A chain to export, from a run or a validator."""

    folder: Path
    database: Path | None
    """None for a run that tested only the consensus protocol, and so has no ledger."""
    genesis: Callable[[], Genesis]
    gap: str = ""
    """A description of the blocks that the exported chain lacks."""
    began_us: int | None = None
    """For a validator: the block time 0, in microseconds since 1970."""


@contextmanager
def _of_run(run: str) -> Iterator[_Source]:
    """Opens a recorded run for export."""
    from chainsim.api.chains import read_genesis
    from chainsim.chain.schema import NO_LEDGER
    from scenarios.market.genesis import make_genesis
    from scenarios.support.keys import Keys

    folder = run_folder.find(run)
    scenario = load_recorded(folder)
    _warn_of_fork(folder)
    # A deployed network's genesis is stored; after a recovery, its scenario doesn't describe it.
    if (stored := folder / run_folder.GENESIS).is_file():
        yield _Source(folder, folder / run_folder.CHAIN, lambda: read_genesis(stored))
        return

    def genesis() -> Genesis:
        return make_genesis(scenario, Keys(scenario.seed, "fast"))

    database = None if scenario.schedule is not None else folder / run_folder.CHAIN
    if database is None:
        output.note(f"The export is empty, because {NO_LEDGER}.")
    yield _Source(folder, database, genesis)


def _warn_of_fork(folder: Path) -> None:
    """Warns if the run forked, because its database has only one of the branches."""
    from chainsim.api.chains import stored_summary
    from chainsim.results.wording.branches import fork_headline, scope_with_holders

    summary = stored_summary(folder)
    if summary is None:  # the ledger can be exported without it
        return
    if fork := summary.fork:
        output.note(f"{fork_headline(fork)}. The export shows it {scope_with_holders(fork)}.")
    elif summary.has_unrecorded_fork:
        output.note("the ledger forked, so validators may hold other balances than the export")


@contextmanager
def _of_validator(path: Path, format_: str) -> Iterator[_Source]:
    """Verifies a validator's blocks, and copies them into a temporary database."""
    from chainsim.processes.deployed.export import write_database
    from chainsim.processes.deployed.folder import validator_folder
    from chainsim.processes.deployed.stored_chain import StoredChain

    with options.refuse_file_errors(), tempfile.TemporaryDirectory(prefix="chainsim-") as scratch:
        stored = StoredChain(validator_folder(path))
        database = Path(scratch, run_folder.CHAIN)
        gap = write_database(stored, database)
        if gap and format_ not in ("csv", "xlsx"):
            raise Refused(f"{gap}. {format_} needs every block; csv and xlsx don't")
        if gap:
            gap += (
                ". The balances are complete and verified. The other tables are not: the blocks "
                "after a gap can't be executed again"
            )
        gap = ". ".join(filter(None, (gap, stored.doubtful_end())))
        output.note(f"the chain of {stored.folder.id} up to block {stored.height}")
        yield _Source(
            path.resolve(),
            database,
            lambda: stored.folder.spec.genesis,
            gap,
            stored.folder.began_us,
        )


def _write(format_: str, origin: _Source, target: Path | None, settings: Path | None) -> list[Path]:
    """Writes the export in one of the ``FORMATS``, and returns the paths of the files."""
    from chainsim.chain.entries import read_chain
    from chainsim.chain.export import beancount, goaml, tables, workbook

    folder, source = origin.folder, origin.database
    path = target or folder / "export" / _DEFAULT_NAMES.get(format_, "")
    if format_ == "csv":
        derived = _derived_tables(origin)
        _refuse_replacing(format_, folder, target, derived)
        written = tables.write_tables(source, path, derived)
        _record_of(format_, path).add(written)
        return written
    if format_ == "xlsx":
        return workbook.write_workbook(source, path, _derived_tables(origin))
    chain = read_chain(source)
    genesis = origin.genesis()
    if format_ == "goaml":
        place = target or folder.absolute().parent / goaml.PRIVATE / folder.name
        if place.absolute().is_relative_to(folder.absolute()):
            raise Refused(f"{place} is in the run folder: write confidential reports elsewhere")
        return _write_goaml(chain, genesis, place, settings)
    start, decimals = genesis.first_business_day, dict(genesis.decimals)
    text = beancount.journal(chain, folder.name, start, genesis.currencies, decimals)
    path.parent.mkdir(parents=True, exist_ok=True)
    write_file(path, text)
    _record_of(format_, path).add([path])
    return [path]


def _derived_tables(origin: _Source) -> list[DerivedTable]:
    """The tables of the issued tokens (the *programme*) and of the contracts."""
    from chainsim.api.chains import stored_summary
    from chainsim.chain.browse.exported_tables import derived_tables
    from chainsim.chain.browse.source import Source
    from chainsim.chain.database import Unreadable

    if origin.database is None:
        return []
    summary = stored_summary(origin.folder)
    source = Source(origin.database, "", origin.genesis, summary, origin.began_us)
    try:
        with source.reading():
            if source.origin and source.genesis.contracts and source.state is None:
                output.note(f"The contracts' tables are left out. {source.state_notes[-1]}")
            return derived_tables(source)
    except Unreadable as error:  # the stored tables may still be readable
        output.note(f"the tables of the programme and of contracts are left out, because {error}")
        return []


def _write_goaml(
    chain: ReceiptChain, genesis: Genesis, place: Path, file: Path | None
) -> list[Path]:
    """Writes the reports that are due, and says which defaults applied and what was left out."""
    from chainsim.chain.export import goaml, goaml_xml
    from chainsim.chain.export.goaml_settings import Settings, read_settings

    settings = Settings() if file is None else read_settings(file)
    reports = goaml.reports(chain, genesis, settings)
    currency = settings.currency or genesis.currency
    for other in sorted(goaml.cash_currencies(chain)):
        if other == currency:
            output.note(f"cash is reported from {settings.threshold_in(currency):,f} {currency}")
        else:
            output.note(f'cash in {other} is left out; to report it, set currency = "{other}"')
    if reports and file is None:
        output.note("the codes are placeholders; give those of your authority with --settings")
    return goaml.write_reports(reports, place, goaml_xml.as_xml)

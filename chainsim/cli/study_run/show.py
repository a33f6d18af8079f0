"""``chainsim show``: browses a stored chain, or describes a scenario without running it."""

from contextlib import ExitStack
from pathlib import Path

import rich_click as click

from chainsim.cli.common import options, output, own_protocol
from chainsim.cli.common.scenario_argument import Imports, complete, load, load_trusted_contracts
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused
from scenarios.errors import typo_hint
from scenarios.support import shell
from scenarios.support.data_files import shipped


@click.command("show")
@click.argument(
    "scenario", metavar="[RUN|NAME|FILE]", default=run_folder.LAST, shell_complete=complete
)
@click.argument("what", nargs=-1, metavar="[WHAT]")
@click.option(
    "--at",
    metavar="WHEN",
    help="Show a party, an account, an asset or the programme as it was after a block (12), at a "
    "time (90s, 2027-11-15T10:30), or at the end of a date (2027-11-15).",
)
@options.as_json
@click.option("--all", "is_whole", is_flag=True, help="Don't cut the long lists of a chain.")
@options.file(
    "--proof", "Write a proof of the transaction or holdings WHAT, which verify checks offline."
)
@options.overrides_option("Override a scenario value.")
@click.option("--toml", is_flag=True, help="Print the scenario file instead, with all defaults.")
@options.trusted_code
def command(
    scenario: str,
    what: tuple[str, ...],
    at: str | None,
    as_json: bool,
    is_whole: bool,
    proof: Path | None,
    overrides: tuple[str, ...],
    toml: bool,
) -> int:
    """Show the blocks, transactions and accounts of a run, or describe a scenario.

    RUN is @last (the default), a path, a unique prefix of a name in runs/, or a stopped validator's
    folder. Without WHAT, it lists the blocks, and suggests what to open next. WHAT is:

    \b
    3, 10-20, a hash       a block, or a range of blocks
    bank-a#3, a reference  a transaction and its life
    bank-a, bank-a/cash    the statements of a party or an account
    TB-91, PKR             an asset's terms, supply and holders
    programme              all tokens, the use of the cap, and the licences
    refused, slowest       a list; also unsettled, transactions, accounts, assets

    For a scenario's NAME or FILE, it shows the participants, load and faults, and who can halt or
    fork the network.
    """
    if proof is not None and at is not None:
        raise Refused("--proof can't be combined with --at; leave one of them out")
    wants_chain = bool(what or proof) or at is not None or as_json or is_whole
    folder = _chain_folder(scenario, wants_chain=wants_chain)
    if folder is None:
        _show_scenario(scenario, overrides, toml=toml)
    elif overrides or toml or own_protocol.COMMAND.get():
        file = folder / run_folder.SCENARIO
        raise Refused(f"--set, --toml and a command in --exec need a scenario, such as {file}")
    else:
        from chainsim.chain.source import Damage

        name = " ".join(what)
        try:
            _browse(folder, scenario, name, at, proof, as_json=as_json, is_whole=is_whole)
        except Damage as damage:
            output.note(f"The chain in {folder} fails verification:")
            other = "validator's folder" if run_folder.is_node_folder(folder) else "copy of the run"
            output.note(f"{damage}. Use another {other}.")
            return ExitCode.EXPECTATION
    return ExitCode.OK


def _chain_folder(argument: str, *, wants_chain: bool) -> Path | None:
    """The run or validator that an argument names; None if it stands for a scenario.

    A name can be both a scenario and the prefix of a run. It then means the run only if
    ``wants_chain``, which says that some option needs a chain.
    """
    path = Path(argument)
    if path.name == run_folder.CHAIN:
        return run_folder.find(run_folder.as_path_argument(path.parent))
    try:
        is_folder = path.is_dir()
        is_file = not is_folder and (path.suffix == ".toml" or path.exists())
        is_deployed = run_folder.is_node_folder(path)
        has_runs = any(name.startswith(argument) for name in run_folder.finished_run_names())
    except OSError:  # whatever opens the path next reports this
        is_folder = is_file = is_deployed = has_runs = False
    is_scenario = is_file or argument in shipped()
    if is_scenario and not wants_chain:
        if has_runs:
            command = f"{output.invocation()} show {shell.quote(argument)} blocks"
            output.note(f"This is the scenario. For the chain of its run, use: {command}")
        return None
    if is_deployed:
        return path
    try:
        return run_folder.find(argument)
    except run_folder.RunNotFound:
        if is_scenario and not has_runs:
            raise Refused(
                f"{argument} is a scenario, but WHAT, --at, --json, --all and --proof need a run. "
                f"Run it, and then use: {output.invocation()} show {shell.quote(run_folder.LAST)}"
            ) from None
        if wants_chain or has_runs or run_folder.means_last_run(argument) or is_folder:
            raise
    if not typo_hint(argument, shipped()):  # it may be a party or an asset, as in ``show BOND``
        command = f"{output.invocation()} show {shell.join((run_folder.LAST, argument))}"
        output.note(f"To look this name up in the latest run, use: {command}")
    return None  # loading it as a scenario will fail, and suggest a similar name


def _browse(
    folder: Path,
    argument: str,
    what: str,
    at: str | None,
    proof: Path | None,
    *,
    as_json: bool,
    is_whole: bool,
) -> None:
    """Looks ``what`` up in a folder's chain, and prints it or writes a proof of it."""
    from chainsim.api.browsing import chain_of_run, chain_of_validator
    from chainsim.chain.browse.values import ROWS, Blocks
    from chainsim.report.terminal.browsing import ScreenView
    from chainsim.simulation.scheduler import gc_disabled

    with ExitStack() as stack:
        if run_folder.is_node_folder(folder):
            with options.refuse_file_errors():
                chain = stack.enter_context(chain_of_validator(folder))
        else:
            if at is not None or proof is not None:  # These execute blocks.
                load_trusted_contracts(folder)
            chain = chain_of_run(folder)
        stack.enter_context(gc_disabled())  # the rows of a long chain all stay in use
        value = (chain if at is None else chain.at(at)).find(what)
        if proof is not None:
            from chainsim.cli.common.proofs import write_proof

            write_proof(folder, argument, value, proof, as_json=as_json)
            if not as_json:
                output.print_resolved_run(folder, argument)
            return
        if as_json:
            output.write_json(value)
            return
        screen = value.screen(None if is_whole else ROWS)
    output.console().print(ScreenView(screen))
    output.print_resolved_run(folder, argument)
    if isinstance(value, Blocks) and value.blocks:
        output.line(f"\nOpen one with:\n  {output.invocation()} show {shell.quote(argument)} NAME")


def _show_scenario(scenario: str, overrides: tuple[str, ...], *, toml: bool) -> None:
    if toml:
        _print_toml(scenario, overrides)
        return
    from chainsim.processes.local.feasibility import simulated_only
    from chainsim.report.terminal.scenario import ScenarioView

    loaded = load(scenario, overrides, files=output.line)
    output.console().print(ScenarioView(loaded, simulated_only(loaded)))


def _print_toml(scenario: str, overrides: tuple[str, ...]) -> None:
    """Prints a scenario with all defaults. That is how users read a file before they trust it, so
    only a shipped scenario's code is imported unasked."""
    from scenarios.loader import resolved_toml
    from scenarios.loading.reading.saved_by import COPY_HEADER
    from scenarios.user_code.users_code import withheld_code

    is_shipped = scenario in shipped()
    imports: Imports = "unless-stored" if is_shipped else "optional"
    loaded = load(scenario, overrides, imports=imports, files=output.note)
    header = COPY_HEADER if is_shipped and not overrides else ""
    output.write_utf8_to_stdout(header + resolved_toml(loaded))
    if withheld := withheld_code(loaded):
        output.note(f"note: {scenario} is not fully checked, because it {withheld}")

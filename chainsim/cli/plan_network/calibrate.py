"""``chainsim calibrate``: measures this machine's CPU, disk and network costs for scenarios."""

from pathlib import Path

import msgspec
import rich_click as click
from click.exceptions import Exit

from chainsim.cli.common import options, output
from chainsim.cli.common.options import refuse_file_errors
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.users_protocols.external.commands import require_internal

TABLES = """\
[cpu]
sign = "{0.sign_us}us"  # the signature alone: {0.signature_us}us; the rest is sending
verify = "{0.verify_us}us"  # the check alone: {0.check_us}us; the rest is receiving
execute = "{0.execute_us}us"  # a transfer

[disk]
fsync = "{0.fsync_us}us"  # a simulated fsync takes one to two times this value

[network]
# Half a round trip over TLS on loopback. Between machines, use your own measurements.
latency = {{ kind = "constant", value = "{0.one_way_us}us" }}
"""
"""The TOML tables to print; ``{0}`` is the measured costs."""


@click.command("calibrate")
@click.argument("scenario", metavar="[NAME|FILE]", required=False, shell_complete=complete)
@options.overrides_option("Override a scenario value.")
@click.option(
    "--disk",
    metavar="DIR",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="A folder on the disk to measure.  [default: the temporary folder]",
)
@options.as_json
def command(
    scenario: str | None, overrides: tuple[str, ...], disk: Path | None, as_json: bool
) -> None:
    """Measure the cost of signing, verifying, execution, fsync and a round trip on this machine.

    Prints the cpu, disk and network tables for a scenario file. Given a scenario, prints that
    scenario with the costs of run --real on this machine, where all validators share the cores. Run
    it while the machine is idle.
    """

    from chainsim.cli.write_and_run import real_run
    from chainsim.processes.calibration import calibrate_scenario, measure_costs
    from chainsim.processes.local.child import ProcessFailed
    from scenarios.loader import resolved_toml

    has_stray_option = bool(overrides) if scenario is None else as_json
    if has_stray_option:
        raise Refused("--set requires a scenario, and --json can't be used with one")
    loaded = None if scenario is None else load(scenario, overrides)
    if loaded is not None:
        require_internal(loaded.consensus.protocol, "calibrate")
        # Refuse, before measuring, a scenario that real processes can't run.
        real_run.possible(msgspec.structs.replace(loaded, faults=()), skip_faults=False)
    with refuse_file_errors():
        costs = measure_costs(disk)
    if loaded is not None:
        try:
            output.write_utf8_to_stdout(resolved_toml(calibrate_scenario(loaded, costs)))
        except ProcessFailed as error:
            output.note(f"Error: {error}")
            raise Exit(ExitCode.INTERNAL) from None
    elif as_json:
        output.write_json(costs)
    else:
        output.write(TABLES.format(costs))

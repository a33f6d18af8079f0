"""``chainsim deploy``: creates the node folders for a network on several machines.

The command also adds an institution to a running network (``--join``). If a network has lost its
quorum for good, three further options start a *successor*: a new chain that continues its state.
"""

from pathlib import Path

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import FOLDER, refuse_file_errors
from chainsim.cli.common.scenario_argument import complete, load
from chainsim.support.exit_codes import Refused
from chainsim.support.text.columns import align_columns
from chainsim.users_protocols.external.commands import require_internal
from scenarios.support import shell


@click.command("deploy")
@click.argument("scenario", metavar="[NAME|FILE]", required=False, shell_complete=complete)
@click.option(
    "--out", metavar="DIR", type=FOLDER, default="net", help="Folder to create.  [default: net]"
)
@click.option(
    "--hosts",
    metavar="A,B,C,D",
    default="",
    help="HOST or HOST:PORT of each validator, in the scenario's order.  [default: 127.0.0.1]",
)
@click.option(
    "--port",
    metavar="N",
    type=click.IntRange(1, 65535),
    default=7400,
    help="The first port; each validator uses two.  [default: 7400]",
)
@click.option(
    "--join",
    metavar="NAME",
    help="Create one folder for a new institution; the argument is a folder with the network's "
    "public files. With --hosts, it gets a validator.",
)
@click.option(
    "--recover",
    "survivors",
    metavar="PATH",
    type=click.Path(path_type=Path),
    multiple=True,
    help="Define a successor after the quorum is lost: once for each surviving validator's folder "
    "and each member.json, or for one simulated run. See docs/guides/recovery.md.",
)
@click.option(
    "--replace",
    "lost",
    metavar="NAME",
    help="For a recovery: generate new keys for an institution whose folder was destroyed.",
)
@click.option(
    "--apply",
    "successor",
    metavar="FILE",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Move the folder --out to the successor that FILE defines.",
)
@options.overrides_option("Override a scenario value.")
@options.trusted_code
def command(
    scenario: str | None,
    out: Path,
    hosts: str,
    port: int,
    join: str | None,
    survivors: tuple[Path, ...],
    lost: str | None,
    successor: Path | None,
    overrides: tuple[str, ...],
) -> None:
    """Create a real network: a folder with new keys for each validator and party.

    Uses the scenario's validators, genesis and consensus settings, and ignores its workload,
    faults, latencies and light observers. The ledger gets the latest rules, unless the scenario
    states genesis.rules_version. See docs/guides/real-nodes.md.

    --replace writes into an empty folder. With --hosts HOST:PORT, it changes a validator's address,
    or gives a party its first validator. To turn on /health in such a folder, set metrics to
    HOST:PORT in its settings.toml.

    --recover with a simulated run replays it, and builds the new network from the survivors' disks.
    """
    from chainsim.cli.real_nodes import recovery
    from chainsim.processes.deployed.deploy import deploy
    from chainsim.processes.local.feasibility import ignored_hardware_note, refuse_contracts
    from nodes.ledger.versions import LATEST_RULES
    from scenarios.market.genesis import rules_version

    machines = hosts.replace(",", " ").split()
    if steps := [step for step in (survivors, lost, successor) if step]:
        if len(steps) > 1 or scenario or join or overrides:
            raise Refused(
                "use one of --recover, --replace and --apply, without a scenario, --join or --set; "
                "repeat --recover for each path"
            )
        with refuse_file_errors():
            if survivors:
                recovery.recover(survivors, out, machines, port)
            elif lost:
                recovery.replace(lost, out, machines, port)
            elif successor:
                recovery.apply(successor, out)
        return
    if scenario is None:
        raise Refused("the scenario is missing; name one, like: chainsim deploy quick")
    if join is not None:
        if overrides:
            raise Refused("--join takes the network's settings as they are: leave out --set")
        _create_joiner_folder(Path(scenario), join, out, machines, port)
        return
    loaded = load(scenario, overrides, new_network=True)
    require_internal(loaded.consensus.protocol, "deploy")
    refuse_contracts(loaded)
    if flaws := recovery.known_flaws(rules_version(loaded)):
        raise Refused(
            f"genesis.rules_version: {flaws}. Leave it out to get the latest rules, or pass "
            f"--set genesis.rules_version={LATEST_RULES}"
        )
    with refuse_file_errors():
        sites = deploy(loaded, out, machines, port)
    rows = []
    for name, site in sites.items():
        # A site has a validator's addresses. A party that only sends transactions has none.
        what = "party" if site is None else f"validator on {site.peers}, metrics on {site.metrics}"
        rows.append((str(out / name), what))
    output.write("".join(f"{line}\n" for line in align_columns(rows)))
    if note := ignored_hardware_note(loaded, models_links=False):
        output.note(note)
    if loaded.expect.checks:
        output.note(recovery.WITHOUT_CHECKS)
    first = shell.quote(str(out / next(iter(sites))))
    output.note(
        "Each folder contains its owner's private keys. Move it to its machine, and start each "
        f"validator like this:\n  {output.invocation()} node {first}"
    )


def _create_joiner_folder(public: Path, name: str, out: Path, hosts: list[str], port: int) -> None:
    """Creates a new institution's folder, and prints the transactions that will admit it."""
    from chainsim.processes.deployed.folder import OBSERVER
    from chainsim.processes.deployed.join import join

    with refuse_file_errors():
        new = join(public, name, out, hosts, port)
    site = new.site
    what = "party" if site is None else f"validator on {site.peers}, metrics on {site.metrics}"
    output.note(f"{new.path}  {what}\nSend these public lines to the network's members.")
    output.note("The --body of PARTY_REGISTER, with the role that the institution is to have:")
    role = "dealer" if site is None else "validator"
    output.write(f'id = "{name}", role = "{role}", public_key = "{new.party_key.hex()}"\n')
    if new.node_key is not None:
        output.note(f"Each validator appends {new.path / OBSERVER} to its peers.toml.")
        output.note(f"The --body of VALIDATOR_UPDATE, which {name} signs too once it is current:")
        output.write(f'change = "add", validator = "{name}", public_key = "{new.node_key.hex()}"\n')

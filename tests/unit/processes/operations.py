"""Operations on a deployment in memory: paying, collecting its records and losing its disks."""

import shutil
from pathlib import Path

from click.testing import CliRunner

from chainsim.cli.real_nodes.collect import command
from chainsim.processes.deployed.collect import Collection
from chainsim.processes.deployed.orders import order_of
from chainsim.processes.deployed.submit import OperatorClient, client_role
from chainsim.processes.recovery.definition import MEMBER
from chainsim.processes.recovery.move import new_member
from chainsim.trace.recorder import Recorder
from tests.unit.processes.network import SCENARIO

LOST = ("v1", "v2", "v3")
# Old version: under rules 1, a party's folder must remember references, as the ledger can't.
FIRST_RULES = SCENARIO.replace('include = "cash"', 'include = "cash", rules_version = 1')


def judged(*paths: Path, error_ms: int = 100):
    found = Collection(paths, error_ms * 1000)
    return found.play(found.scenario, Recorder).result


def broken(result) -> list[str]:
    return [check.name for check in result.checks if not check.ok]


def collected(tmp_path: Path, *paths: Path) -> str:
    """The full output of the command, on one line."""
    options = "--verbose", "--out", str(tmp_path / "runs")
    result = CliRunner().invoke(command, [*map(str, paths), *options])
    assert result.exception is None, result.output
    return " ".join(result.output.split())


def destroy(root: Path) -> list[Path]:
    """Replaces three validators; returns the arguments of ``recover``."""
    for name in LOST:
        shutil.rmtree(root / name)
        new_member(name, root, "")
    return [root / "v0", *(root / name / MEMBER for name in LOST)]


def payment(network, reference, rupees=1, party="dealer-a"):
    body = {"source": f"{party}/cash", "target": "dealer-d/cash", "amount": f"{rupees}.00 PKR"}
    return order_of(network.folders[party], "TRANSFER", body, reference)


async def send(network, orders, party="dealer-a", wait_s=30):
    folder = network.folders[party]
    with OperatorClient.opened(folder, client_role(folder, ())) as client:
        await client.serve(orders, (), wait_s * 10**6)
    return client.results


def cash(network, account="dealer-a/cash") -> int:
    return network.services["v1"].validator.ledger.balance(account, "PKR")

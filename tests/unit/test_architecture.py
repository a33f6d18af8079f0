"""The rules of ``docs/internals/architecture.md`` that no import contract or other test covers."""

import configparser
import re
from collections.abc import Iterator

import pytest

from chainsim.checks.suite import CheckSuite
from chainsim.runs import build
from chainsim.runs.assembly import checked_setup
from consensus.declaring.external import Packet
from consensus.declaring.lookup import PROTOCOLS, declaration_of
from scenarios.loader import load_text
from tests.sources import MODULES, ROOT, imported

PAGE = (ROOT / "docs/internals/architecture.md").read_text("utf-8")
CONTRACTS = configparser.ConfigParser()
CONTRACTS.read(ROOT / ".importlinter", "utf-8")
CRASH = """
schema = 6
name = "crash"
duration = "20s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "4/s", stop = "2s" }]
faults = [{ kind = "crash", node = "primary", at = "1s" }]
"""


def layer_rows() -> Iterator[tuple[int, str, str]]:
    """(layer, package, contents) of each row in the page's table of layers."""
    layer = 0
    for number, package, contents in re.findall(
        r"(?m)^\| ?(\d*) \| \[?`(\w+)/`\S* \| (.*) \|$", PAGE
    ):
        layer = int(number or layer)
        yield layer, package, contents


def test_the_table_of_layers_equals_the_import_contract_and_lists_every_package_once() -> None:
    lines = CONTRACTS["importlinter:contract:chainsim-layers"]["layers"].strip().splitlines()
    packages = [path.parent.name for path in ROOT.glob("chainsim/*/__init__.py")]
    contract = {
        name: n for n, line in enumerate(lines[::-1], 1) for name in re.findall(r"\w+", line)
    }
    listed = sorted((package, layer) for layer, package, _ in layer_rows())
    assert listed == sorted((package, contract[package]) for package in packages)


def test_the_table_of_layers_names_only_existing_parts_of_each_package() -> None:
    paths = [
        ROOT / "chainsim" / package / part
        for _, package, contents in layer_rows()
        for part in re.findall(r"`(\w+/|\w+\.py)`", contents)
    ]
    assert len(paths) > 10
    assert [path for path in paths if not path.exists()] == []


def test_every_module_of_the_ledger_has_a_place_in_the_order_of_its_modules() -> None:
    layers = CONTRACTS["importlinter:contract:ledger-modules"]["layers"]
    listed = tuple(f"nodes.ledger.{name}." for name in re.findall(r"[\w.]+", layers))
    modules = [name for name, path in MODULES.items() if path.name != "__init__.py"]
    in_ledger = [name for name in modules if name.startswith("nodes.ledger.")]
    assert [name for name in in_ledger if not f"{name}.".startswith(listed)] == []


def test_every_contract_that_the_page_names_exists() -> None:
    named = re.findall(r"\(contracts?\s([^)]*)\)", PAGE)
    contracts = {f"importlinter:contract:{it}" for it in re.findall("`(.*?)`", " ".join(named))}
    assert len(contracts) > 5
    assert contracts <= set(CONTRACTS.sections())


def test_checks_select_the_rules_of_pbft_and_qbft_only_in_their_profiles() -> None:
    readers = [
        path.name
        for path in (ROOT / "chainsim" / "checks").rglob("*.py")
        if re.search(r"\.(specified|qbft_rules)\b", path.read_text("utf-8"))
    ]
    assert readers == ["profiles.py", "profiles.py"]


def test_only_append_entries_and_external_packets_do_not_wait_for_the_disk() -> None:
    types = {Packet, *(it for name in PROTOCOLS for it in declaration_of(name).types.values())}
    assert {it.TYPE for it in types if not it.WAITS_FOR_DISK} == {"append-entries", "packet"}


@pytest.mark.parametrize(
    "driver",
    [
        "simulation/outbox.py",
        "processes/driver.py",
        "explore/exhaust/host.py",
        "benchmark/replicas.py",
    ],
)
def test_each_driver_orders_effects_with_the_shared_host(driver: str) -> None:
    source = (ROOT / "chainsim" / driver).read_text("utf-8")
    assert "nodes.host" in set(imported(source))
    assert ".apply(" in source


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_the_digest_is_the_same_if_liveness_is_the_only_check(
    protocol: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    scenario = load_text(CRASH, overrides=[f"consensus.protocol={protocol}"])
    with_all = build.build(scenario).run()
    monkeypatch.setattr(
        checked_setup, "CheckSuite", lambda context, _: CheckSuite(context, ["liveness"])
    )
    with_one = build.build(scenario).run()
    assert (len(with_one.checks), with_one.digest) == (1, with_all.digest)


@pytest.mark.slow
def test_only_the_chain_package_contains_sql() -> None:
    sources = (ROOT / "chainsim").rglob("*.py")
    sql = re.compile(r"\b(SELECT|PRAGMA|INSERT INTO) ")
    assert {path.parent.name for path in sources if sql.search(path.read_text("utf-8"))} == {
        "chain"
    }

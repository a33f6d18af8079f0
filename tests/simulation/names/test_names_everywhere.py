"""A name that works in one interface works in all, or is refused with the right spelling.

``KINDS`` has an entry for each kind of name: its spellings, and a function for each interface. Such
a function takes a spelling and the ``chainsim`` fixture, and returns what the interface made of the
name. Each spelling is crossed with each interface of its kind.
"""

import json
from pathlib import Path
from typing import NamedTuple

import pytest

import chainsim as api
from chainsim.dashboard.actions.commands import execute
from chainsim.studies.attack.members import Members
from chainsim.support.exit_codes import Refused
from chainsim.testing import WrongUse, cluster
from tests.unit.cli.conftest import chainsim
from tests.unit.dashboard.support import live, until

__all__ = ["chainsim"]  # a fixture

MARKET = """
schema = 6
name = "market"
duration = "3s"
consensus.signatures = "fast"
validators = ["mof", "bank", "sec", "east"]
steps = [{ at = "100ms", pay = "10 USD", from = "east", to = "west" }]
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "mof", name = "Ministry of Finance", role = "ministry", city = "islamabad" },
  { id = "bank", name = "Central Bank", role = "central-bank", city = "karachi" },
  { id = "sec", name = "Securities Commission", role = "licensor", city = "islamabad" },
  { id = "east", name = "East Exchange", role = "exchange", city = "dubai", balance = ["90 USD"] },
  { id = "west", name = "West Bank", role = "bank", city = "karachi", balance = ["50 USD"] },
]
"""


class Spelling(NamedTuple):
    text: str
    result: object
    """What every interface returns for the text."""
    refusals: dict[str, str] = {}  # noqa: RUF012 - never changed
    """The interfaces that refuse the text, each with the right spelling that it must name."""


class Kind(NamedTuple):
    interfaces: dict
    spellings: list[Spelling]


def command(chainsim, *arguments, extra=""):
    """The JSON of a command; ``market.toml`` ends with ``extra``. Raises ``Refused`` for exit 2."""
    Path("market.toml").write_text(MARKET + extra)
    done = chainsim(*arguments, "--json")
    if done.returncode == 2:
        raise Refused(done.stderr)
    return json.loads(done.stdout)


# Nodes: each interface pauses the node, and returns the ids of those that were hit.


def pause(node):
    return {"kind": "pause", "node": node, "at": "50ms", "for": "10ms"}


def node_in_file(node, chainsim):
    fault = f'faults = [{{ kind = "pause", node = "{node}", at = "50ms", for = "10ms" }}]'
    return command(chainsim, "run", "market.toml", extra=fault)["faults"][0]["nodes"]


def node_in_option(node, chainsim):
    fault = f"pause node={typed(node)} at=50ms for=10ms"
    return command(chainsim, "run", "market.toml", "--fault", fault)["faults"][0]["nodes"]


def node_at_prompt(node, _):
    run = live(api.load(MARKET))
    execute(run, f"pause node={typed(node)} at=50ms for=10ms", "mof")
    until(run, 100_000)
    return list(run.model.history.faults[0].nodes)


def node_in_api(node, _):
    return list(api.run(MARKET, {"faults": [pause(node)]}).summary.faults[0].nodes)


def node_in_kit(node, _):
    network = cluster(scenario=MARKET)
    network.fault(**pause(node))
    network.run_for("100ms")
    return list(network.result().faults[0].nodes)


def node_in_show(node, chainsim):
    command(chainsim, "run", "market.toml")
    return [command(chainsim, "show", "@last", node)["id"]]


def node_in_attack(node, _):
    return list(Members(api.load(MARKET), [node]).seated)


def typed(name):
    return f'"{name}"' if " " in name else name


NODE_INTERFACES = {
    "file": node_in_file,
    "option": node_in_option,
    "prompt": node_at_prompt,
    "api": node_in_api,
    "kit": node_in_kit,
    "show": node_in_show,
    "attack": node_in_attack,
}
ONLY_FIXED_NODES = {"show": "mof", "attack": "mof"}
NODES = Kind(
    NODE_INTERFACES,
    [
        Spelling("bank", ["bank"]),
        Spelling("Central Bank", ["bank"]),
        Spelling("east exchange", ["east"]),
        Spelling("v1", ["bank"]),
        Spelling("primary", ["mof"], ONLY_FIXED_NODES),
        Spelling("leader", ["mof"], ONLY_FIXED_NODES),
        Spelling("role:exchange", ["east"], {"show": "east"}),
        Spelling("all", ["mof", "bank", "sec", "east"], {"show": "mof"}),
        Spelling("bnak", None, dict.fromkeys(NODE_INTERFACES, "bank")),
    ],
)

KINDS = {
    "node": NODES,
}

CELLS = [
    pytest.param(use, spelling, interface, id=f"{name}-{spelling.text}-{interface}")
    for name, kind in KINDS.items()
    for spelling in kind.spellings
    for interface, use in kind.interfaces.items()
]


@pytest.mark.parametrize(("use", "spelling", "interface"), CELLS)
def test_name_gives_its_result_or_a_refusal_with_the_right_spelling(
    chainsim, use, spelling, interface
):
    if interface in spelling.refusals:
        with pytest.raises((Refused, WrongUse)) as refusal:
            use(spelling.text, chainsim)
        assert spelling.refusals[interface] in str(refusal.value)
    else:
        assert use(spelling.text, chainsim) == spelling.result

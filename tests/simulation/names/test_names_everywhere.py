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
from nodes.ledger.transactions import decode
from scenarios.tables.metrics import METRICS
from scenarios.values.money import parse_amount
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
    """The result that every interface returns for the text."""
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

# Figures: each interface gets a limit that fails, or a ranking, and returns the figure's label.


def label_of_unmet(summary):
    [name] = [line["name"] for line in summary["expectations"] if not line["ok"]]
    return METRICS[name.removeprefix("metric ")].label


def figure_in_file(figure, chainsim):
    limit = f'expect.metric = ["{figure} > 1h"]'
    return label_of_unmet(command(chainsim, "run", "market.toml", extra=limit))


def figure_in_table(figure, chainsim):
    limit = f'expect.metric = [{{ name = "{figure}", op = ">", value = "1h" }}]'
    return label_of_unmet(command(chainsim, "run", "market.toml", extra=limit))


def figure_in_limit(figure, chainsim):
    return label_of_unmet(command(chainsim, "run", "market.toml", "--limit", f"{figure} > 1h"))


def figure_in_rank(figure, chainsim):
    options = ("--vary", "seed=1", "--jobs", "1", "--rank", figure)
    ranked = command(chainsim, "run", "market.toml", *options)
    return METRICS[ranked["ranked_by"]].label


def figure_in_search(figure, _):
    found = api.capacity(MARKET, "cpu.execute", "1ms", "2ms", f"{figure} > 1h", burst=True, jobs=1)
    return METRICS[found.limit.metric].label


def first_failure(judge, name):
    """The check or the figure that the last paragraph of a failure begins with."""
    try:
        judge.check(name)
    except AssertionError as failure:
        return str(failure).rpartition("\n\n")[2].partition(":")[0]
    return None


FIGURE_INTERFACES = {
    "file": figure_in_file,
    "table": figure_in_table,
    "option": figure_in_limit,
    "rank": figure_in_rank,
    "search": figure_in_search,
    "api": lambda figure, _: first_failure(api.run(MARKET), f"{figure} > 1h"),
    "kit": lambda figure, _: first_failure(cluster(scenario=MARKET), f"{figure} > 1h"),
}
FIGURES = Kind(
    FIGURE_INTERFACES,
    [
        Spelling("longest_recovery", "longest outage"),
        Spelling("longest outage", "longest outage"),
        Spelling("Longest wait", "longest wait"),
        Spelling("refused", None, dict.fromkeys(FIGURE_INTERFACES, "transactions refused")),
        Spelling("longest outtage", None, dict.fromkeys(FIGURE_INTERFACES, "longest outage")),
    ],
)

# Checks: each interface judges a forked ledger, and returns the first check that it finds violated.


def forked():
    network = cluster(4, quorum=2)
    network.partition(["r0", "r1", "dealer-a"], ["r2", "r3", "dealer-b"])
    network.submit("one payment", client="dealer-a")
    network.submit("another", client="dealer-b")
    network.run_for("20s")
    assert not network.result().ok
    return network


def check_in_option(check, chainsim):
    forked().save("fork.toml")
    once = ("--points", "2", "--tries", "1", "--jobs", "1")
    return command(chainsim, "when", "fork.toml", "--check", check, *once)["check"]


CHECK_INTERFACES = {
    "file": lambda check, _: api.load(MARKET, {"expect.checks": [check]}),
    "option": check_in_option,
    "api": lambda check, _: first_failure(api.run(forked().scenario), check),
    "kit": lambda check, _: first_failure(forked(), check),
}
ALWAYS_ON = {"file": "expect.safety"}
"""A file lists only its user's checks, because the others always run."""
CHECKS = Kind(
    CHECK_INTERFACES,
    [
        Spelling("agreement", "agreement", ALWAYS_ON),
        Spelling("safety", "agreement", ALWAYS_ON),
        Spelling("agrement", None, dict.fromkeys(CHECK_INTERFACES, "agreement") | ALWAYS_ON),
    ],
)


# Accounts: each interface returns the id of the account that it pays or reads.


def expecting(account, amount="60 USD"):
    return f'expect.balance=[{{ account = "{account}", amount = "{amount}" }}]'


def balance_line(expectations):
    return next(line for line in expectations if line["name"].startswith("balance "))


def account_in_file(account, chainsim):
    summary = command(chainsim, "run", "market.toml", extra=expecting(account))
    return balance_line(summary["expectations"])["name"].removeprefix("balance ")


def account_in_option(account, chainsim):
    summary = command(chainsim, "run", "market.toml", "--set", expecting(account))
    return balance_line(summary["expectations"])["name"].removeprefix("balance ")


def transfer_at_prompt(market, amount, payee):
    run = live(api.load(market))
    execute(run, f"pay {amount} from=east to={typed(payee)}", "mof")
    return decode(run.recording.sent[0].submissions[0].operation).body


def account_in_show(account, chainsim):
    command(chainsim, "run", "market.toml")
    return command(chainsim, "show", "@last", account)["statements"][0]["account"]


def account_in_api(account, _):
    return api.run(MARKET).chain.account(account).statements[0].account


def account_in_verb(account, _):
    return cluster(scenario=MARKET).party("east").pay("1 USD", to=account).body["target"]


def account_in_kit(account, _):
    network = cluster(scenario=MARKET)
    balance = network.party("West Bank").balance(account)
    assert network.balance(account) == balance.free("USD") == 50_00
    return balance.account


ACCOUNTS = Kind(
    {
        "file": account_in_file,
        "option": account_in_option,
        "prompt": lambda account, _: transfer_at_prompt(MARKET, "1 USD", account).target,
        "show": account_in_show,
        "api": account_in_api,
        "kit": account_in_kit,
        "verb": account_in_verb,
    },
    [Spelling(text, "west/cash") for text in ("west/cash", "west", "West Bank", "west bank")],
)


# Amounts: each interface returns the thousandths of an ounce that it has read.

GOLD = 'genesis.series = [{ id = "GOLD", instrument = "commodity" }]\n'


def amount_in_expectation(amount, chainsim):
    summary = command(chainsim, "run", "market.toml", extra=GOLD + expecting("west", amount))
    return parse_amount(balance_line(summary["expectations"])["wanted"]).minor


def amount_in_option(amount, chainsim):
    rule = f'genesis.series[0].rules.max_balance="{amount}"'
    command(chainsim, "run", "market.toml", "--set", rule, extra=GOLD)
    return command(chainsim, "show", "@last", "GOLD")["terms"]["rules"]["max_balance"]


def amount_in_api(amount, _):
    scenario = api.load(MARKET + GOLD, {"genesis.series[0].rules.supply_limit": amount})
    return parse_amount(scenario.genesis.series[0].rules.supply_limit).minor


def amount_at_prompt(amount, _):
    return transfer_at_prompt(MARKET + GOLD, amount, "west").amount.amount


def amount_in_kit(amount, _):
    result = cluster(scenario=MARKET + GOLD).party("east").pay(amount, to="west")
    assert result.code == "E_FREE_BAL"  # East has no gold, but the amount was read.
    return result.body["amount"]["amount"]


AMOUNTS = Kind(
    {
        "file": amount_in_expectation,
        "option": amount_in_option,
        "prompt": amount_at_prompt,
        "api": amount_in_api,
        "kit": amount_in_kit,
    },
    [
        Spelling("50 oz GOLD", 50_000),
        Spelling("1 kg GOLD", 32_151),
        # Only the tables of a series or its workloads say what the ounces are of.
        Spelling("50 oz", 50_000, dict.fromkeys(("file", "prompt", "kit"), "GOLD")),
    ],
)

KINDS = {
    "account": ACCOUNTS,
    "amount": AMOUNTS,
    "figure": FIGURES,
    "check": CHECKS,
    "node": NODES,
}

CELLS = [
    pytest.param(use, spelling, interface, id=f"{name}-{spelling.text}-{interface}")
    for name, kind in KINDS.items()
    for spelling in kind.spellings
    for interface, use in kind.interfaces.items()
]


@pytest.mark.slow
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


TWO_WESTS = MARKET.replace("East Exchange", "West Bank")
LINE = 'crash node="Central Bank" at=1s for=1s'


def with_fault(node):
    return api.load(MARKET, {"faults": [pause(node)]})


def with_balance(market, account):
    return api.load(market, {"expect.balance": [{"account": account, "amount": "60 USD"}]})


REFUSALS = {
    "shared-file": (lambda: with_balance(TWO_WESTS, "West Bank"), "east and west"),
    "shared-step": (lambda: api.load(TWO_WESTS.replace('"west" }', '"West Bank" }')), "east and"),
    "shared-party": (lambda: cluster(scenario=TWO_WESTS).party("West Bank"), "east and west"),
    "shared-balance": (lambda: cluster(scenario=TWO_WESTS).balance("West Bank"), "east and west"),
    "desk": (lambda: with_fault("East Exchange.desk"), '"east.desk"'),
    "owner": (lambda: with_fault("owner:East Exchange"), 'did you mean "east"'),
    "unquoted": (lambda: with_fault("Securities"), '"Securities Commission", in quotes'),
    "equals": (lambda: api.load(MARKET, {"expect.metric": ["view changes = 0"]}), "=="),
    "check": (lambda: api.load(MARKET, {"expect.metric": ["safety"]}), "always run"),
}


@pytest.mark.parametrize(("use", "remedy"), REFUSALS.values(), ids=REFUSALS)
def test_refusal_says_what_to_write(use, remedy):
    with pytest.raises((Refused, WrongUse)) as refusal:
        use()
    assert remedy in str(refusal.value)


def test_party_that_registers_during_the_run_goes_by_its_display_name():
    network = cluster(scenario=MARKET)
    body = {"id": "ama", "role": "investor", "name": "Ama Mensah", "public_key": "11" * 32}
    assert network.party("west").submit("PARTY_REGISTER", body).ok
    assert network.party("Ama Mensah").id == "ama"


@pytest.mark.slow
def test_the_text_of_a_fault_takes_a_name_in_python():
    net = cluster(scenario=MARKET)
    net.fault(LINE)
    net.run_for("1500ms")
    assert len(net.heights) == len(net.nodes) - 1
    assert net.scenario.faults == api.load(MARKET, {"faults": [LINE]}).faults

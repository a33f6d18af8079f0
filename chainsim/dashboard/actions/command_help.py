"""The help at the dashboard's ``:`` prompt: completions, and each command's form and examples.

A command is mostly a fault, such as ``crash node=v1``, or a *verb*: an action on the ledger, such
as ``pay 10 USD from a to b``. Its *form* is its usage line, in which *placeholders* such as
``PARTY`` stand for values.
"""

from contextlib import suppress

import msgspec

from chainsim.dashboard.actions.command_syntax import (
    COMMANDS,
    SETTINGS,
    command_named,
    split_commands,
)
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.runs.assembly.setup import Setup
from nodes.byzantine import BEHAVIOURS
from nodes.ledger.compliance.claims import APPROVAL
from nodes.ledger.values.records import EXCHANGE
from scenarios.errors import MAX_LISTED, lines_by_group
from scenarios.faults import FAULTS
from scenarios.faults.membership import VERB_OF
from scenarios.plan.newcomers import newcomers
from scenarios.support.short_lists import capped
from scenarios.syntax.typed_line import split_line
from scenarios.tables.configure_spec import ALL
from scenarios.verbs.declaration import VerbKind
from scenarios.verbs.names import Names
from scenarios.verbs.spec import FIELD_OF_KEY, LEDGER, NEW_ROLES, placeholder_of
from scenarios.verbs.table import VERBS


def _placeholder(verb: VerbKind, key: str) -> str:
    """Return the placeholder after ``key`` in a verb's form: in ``pay AMOUNT … to PARTY``, "AMOUNT"
    for the key "pay", and "PARTY" for the key "to"."""
    if key == verb.name:
        return f"SERIES|{LEDGER}" if verb.changes == "trading" else verb.subject
    if key == "as":
        return verb.as_placeholder
    return placeholder_of(FIELD_OF_KEY[key])


def _placeholder_values(run: LiveRun) -> dict[str, list[str]]:
    """Maps each placeholder to its possible values, including nodes and parties that join later."""
    genesis, entrants = run.simulation.genesis, newcomers(run.scenario)
    names = Names(genesis) if run.REAL else run.recording.live.planner.names
    validators = run.model.committee.ids
    nodes = [*(node.id for node in run.model.info.nodes), *entrants.nodes]
    new_accounts = filter(names.is_taken, (f"{party}/cash" for party in names.joins_us))
    return {
        "ASSET": [*names.currencies, *names.series],
        "SERIES": list(names.series),
        f"SERIES|{LEDGER}": [*names.series, LEDGER],
        "PARTY": list(names.roles),
        "ACCOUNT": [*(account.id for account in genesis.accounts), *new_accounts],
        # A VASP is a virtual asset service provider.
        "EXCHANGE": [party for party, role in names.roles.items() if role == EXCHANGE],
        "VALIDATOR": [*validators, *entrants.nodes],
        "CANDIDATE": [name for name in (*nodes, *names.roles) if name not in validators],
        "NODE": ["primary", *nodes, *entrants.parties, *run.simulation.clients.values()],
        "FAULT": [fault.kind for fault in run.scenario.faults],
        "ROLE": list(NEW_ROLES),
        # "noc" is a no-objection certificate, which precedes a full licence.
        "LICENCE": ["noc", "full"],
        "stop|allow": ["stop", "allow"],
        "CREDENTIAL": [
            entry.topic for entry in genesis.policies.claim_topics if entry.topic != APPROVAL
        ],
        "SETTING": list(SETTINGS),
        "BEHAVIOUR": list(BEHAVIOURS),
    }


def _last_command(text: str) -> list[str]:
    """Return the words of the last command in ``text``; an alias becomes the command's name."""
    # With the added space, a text that ends after a separator has an empty last command.
    typed = split_line(split_commands(f"{text} ")[-1], " =", is_complete=False)
    if not typed:
        return []
    kind = command_named(typed[0])
    # A few faults, such as adding a validator, are carried out by a verb, whose help then applies.
    return [VERB_OF.get(kind, kind), *typed[1:]]


def next_word_completions(run: LiveRun, text: str) -> list[str]:
    """Return the completions for the next word after ``text``. Those that need more input end in
    their separator, a space or "="."""
    typed = _last_command(text)
    if not typed:
        return [f"{command} " for command in COMMANDS]
    kind, last, values = typed[0], typed[-1], _placeholder_values(run)
    if kind == "configure":
        if last == "by":
            return values["VALIDATOR"]
        if last == "leaders" or text.endswith(","):
            return [*values["VALIDATOR"], ALL]
        unused = [f"{name}=" for name in (*SETTINGS, "by") if name not in typed]
        return [] if last in SETTINGS else unused
    if verb := VERBS.get(kind):
        # A field that is named after a Python keyword ends in an underscore, as `from_` does.
        keys = [field.rstrip("_") for field in verb.fields]
        # After a key comes its value. Anywhere else, another key may follow.
        if last in (kind, "node", *(key for key in keys if _placeholder(verb, key))):
            placeholder = _placeholder(verb, kind if last == "node" else last)
            accounts = values["ACCOUNT"] if placeholder == "PARTY" else []
            return values.get(placeholder, []) + accounts
        assets = values["ASSET"] if verb.subject == "AMOUNT" or "amount" in typed else []
        # Required fields come first, so that "t" completes to "to" and not to a rare option.
        required = [field.rstrip("_") for field in verb.required]
        missing = [key for key in required if key not in typed]
        offered = missing or [key for key in keys if key not in typed]
        return [f"{word} " for word in assets + offered]
    if kind == "show":
        return [*values["ASSET"], *values["PARTY"], *values["ACCOUNT"], "parties", "assets"]
    if kind in ("rate", "save"):
        return []
    if kind == "heal":
        return values["FAULT"] + values["NODE"]
    if last == "behaviour":
        return values["BEHAVIOUR"]
    if kind in FAULTS and text[-1].isspace():
        return values["NODE"] + [f"{key}=" for key in FAULTS[kind].__struct_encode_fields__]
    return values["NODE"]


def examples(run: LiveRun, text: str) -> list[str]:
    """Return the lines of help for the last command in ``text``: its form, an example, and the
    values that its placeholders can take. If the command is unknown, return some general
    examples."""
    ids = run.model.committee.ids
    example_arguments = {} if run.REAL else _verb_examples(run.simulation)
    half = max(1, len(ids) // 2)
    example_arguments["partition"] = f"{','.join(ids[:half])} {','.join(ids[half:])}"
    example_arguments["configure"] = f"request_timeout=5s leaders={','.join(ids[-2:])}"
    example_arguments["rate"] = "500"
    example_arguments["crash"] = f"node={ids[-1]} for=10s"
    kind, *_ = _last_command(text) or [""]
    if not (form := _command_syntax(kind)):
        useful = [name for name in ("pay", "partition", "crash") if name in example_arguments]
        return [*(f"{name} {example_arguments[name]}" for name in useful), "heal", "show parties"]
    lines = [form, f"{kind} {example_arguments[kind]}"] if kind in example_arguments else [form]
    values = {
        name: capped(dict.fromkeys(known), MAX_LISTED)
        for name, known in _placeholder_values(run).items()
        if name in form and "|" not in name
    }
    # Long lists are cut, but no panel shows the Byzantine behaviours, so all are listed here.
    if "BEHAVIOUR" in values:
        values["BEHAVIOUR"] = list(BEHAVIOURS)
    if kind == "admit":
        values["CANDIDATE"].insert(0, "a new name")
    return lines + lines_by_group(values)


def _command_syntax(kind: str) -> str:
    """The form of a command, with optional parts in brackets; empty for an unknown one."""
    if kind == "configure":
        return "configure SETTING=VALUE ... [by VALIDATOR]"
    if verb := VERBS.get(kind):
        parts = []
        for field in (kind, *verb.fields):
            key = field.rstrip("_")
            part = f"{key} {_placeholder(verb, key)}".rstrip()
            if field in verb.amount_fields:
                part += " ASSET"
            parts.append(f"[{part}]" if field in verb.optional else part)
        return " ".join(parts)
    if kind in FAULTS and kind in COMMANDS:
        parts = [kind]
        for info in msgspec.structs.fields(FAULTS[kind]):
            key = info.encode_name
            if key == "groups":
                parts.append(
                    "[NODE,NODE NODE,NODE]" if kind == "partition" else "[groups=NODE/NODE]"
                )
            elif info.required:
                parts.append(f"{key}={key.upper()}")
            elif key in ("node", "from", "to"):
                parts.append(f"[{key}=NODE]")
        return " ".join((*parts, "[at=TIME] [FIELD=VALUE ...]"))
    if kind == "show":
        return "show [ASSET, PARTY, a block's height, or a list: parties, assets] [--all]"
    if kind == "rate":
        return "rate RATE: a number per second, or like 30/m; 0 stops the load"
    if kind == "save":
        return "save [FILE]"
    return "heal [FAULT or NODE]" if kind == "heal" else ""


def _verb_examples(run: Setup) -> dict[str, str]:
    """Return example arguments for each verb, using the names of this run's parties and assets. The
    result is empty if no party can pay another."""
    genesis = run.genesis
    owners = {account.id: account.owner for account in genesis.accounts}
    banks = {party.id for party in genesis.parties if party.role == "dealer"}
    cash = [balance for balance in genesis.balances if balance.asset in genesis.currencies]
    # Banks sort first, so that the examples use them if there are any.
    cash.sort(key=lambda balance: owners[balance.account] not in banks)
    parties = list(
        dict.fromkeys([*(owners[balance.account] for balance in cash), *owners.values()])
    )
    if not cash or len(parties) < 2:
        return {}
    payer, payee, amount = parties[0], parties[1], f"10 {cash[0].asset}"
    goods = genesis.series[0].id if genesis.series else genesis.currencies[-1]
    words = {"amount": amount, "goods": goods, "payer": payer, "payee": payee}
    if commodity := next((series for series in genesis.series if series.metal), None):
        words["stock"] = f"100 {Names(genesis).units[commodity.id]} {commodity.id}"
    if genesis.series:
        words["series"] = goods
    examples = {}
    for name, verb in VERBS.items():
        if verb.example:
            with suppress(KeyError):  # The example needs a series, and the market has none.
                examples[name] = verb.example.format_map(words)
    return examples

"""The help at the ``:`` prompt: completions, and the form and examples of each command."""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.dashboard.actions.command_syntax import COMMANDS, command_named, split_commands
from chainsim.dashboard.playback.live_run import LiveRun
from chainsim.runs.setup import Setup
from nodes.byzantine import BEHAVIOURS
from scenarios.errors import MAX_LISTED, by_group
from scenarios.faults import FAULTS
from scenarios.faults.membership import VERB_OF
from scenarios.plan.newcomers import newcomers
from scenarios.support.short_lists import capped
from scenarios.syntax.typed_line import split_line
from scenarios.verbs.names import Names
from scenarios.verbs.spec import FIELDS, NEW_ROLES
from scenarios.verbs.typed import AMOUNT_KEYS

_PLACEHOLDERS: Final = {
    **dict.fromkeys(AMOUNT_KEYS, "AMOUNT"),
    **dict.fromkeys(("from", "to", "by", "freeze", "unfreeze", "move"), "PARTY"),
    **dict.fromkeys(("license", "suspend", "revoke"), "EXCHANGE"),
    "onboard": "NAME",
    "admit": "CANDIDATE",
    "expel": "VALIDATOR",
    **dict.fromkeys(("reference", "travel_data"), "TEXT"),
}
"""The word that stands for a field's value in the form of a verb, unless it is the field's name."""


def _placeholder(verb: str, key: str) -> str:
    if key == "as":
        return "ROLE" if verb == "onboard" else "LICENCE"
    return _PLACEHOLDERS.get(key, key.upper())


def _values(run: LiveRun) -> dict[str, list[str]]:
    """The possible values of placeholders, including the newcomers of the run."""
    genesis, entrants = run.simulation.genesis, newcomers(run.scenario)
    names = Names(genesis) if run.REAL else run.recording.live.planner.names
    seated = run.model.committee.ids
    nodes = [*(node.id for node in run.model.info.nodes), *entrants.nodes]
    new_accounts = filter(names.is_taken, (f"{party}/cash" for party in names.joins_us))
    return {
        "ASSET": [*names.currencies, *names.series],
        "PARTY": list(names.roles),
        "ACCOUNT": [*(account.id for account in genesis.accounts), *new_accounts],
        "EXCHANGE": [party for party, role in names.roles.items() if role == "vasp"],
        "VALIDATOR": [*seated, *entrants.nodes],
        "CANDIDATE": [name for name in (*nodes, *names.roles) if name not in seated],
        "NODE": ["primary", *nodes, *entrants.parties, *run.simulation.clients.values()],
        "FAULT": [fault.kind for fault in run.scenario.faults],
        "ROLE": list(NEW_ROLES),
        "LICENCE": ["noc", "full"],
        "BEHAVIOUR": list(BEHAVIOURS),
    }


def _last_command(text: str) -> list[str]:
    """The words of the command that is being typed, beginning with its usual name."""
    # The space stands for a command that has not begun.
    typed = split_line(split_commands(f"{text} ")[-1], " =", is_complete=False)
    if not typed:
        return []
    kind = command_named(typed[0])
    return [VERB_OF.get(kind, kind), *typed[1:]]


def words_after(run: LiveRun, text: str) -> list[str]:
    """The words that may follow ``text``, each with the separator that must follow it."""
    typed = _last_command(text)
    if not typed:
        return [f"{command} " for command in COMMANDS]
    kind, last, values = typed[0], typed[-1], _values(run)
    if kind in FIELDS:
        keys = [field.rstrip("_") for fields in FIELDS[kind] for field in fields]
        if last in (kind, "node", *keys):
            placeholder = _placeholder(kind, kind if last == "node" else last)
            accounts = values["ACCOUNT"] if placeholder == "PARTY" else []
            return values.get(placeholder, []) + accounts
        assets = values["ASSET"] if kind in AMOUNT_KEYS else []
        # Required fields come first, so that "t" completes to "to" and not to a rare option.
        required = [field.rstrip("_") for field in FIELDS[kind][0]]
        missing = [key for key in required if key not in typed]
        offered = missing or [key for key in keys if key not in typed]
        return [f"{word} " for word in assets + offered]
    if kind == "heal":
        return values["FAULT"] + values["NODE"]
    if last == "behaviour":
        return values["BEHAVIOUR"]
    if kind in FAULTS and text[-1].isspace():
        return values["NODE"] + [f"{key}=" for key in FAULTS[kind].__struct_encode_fields__]
    return values["NODE"]


def examples(run: LiveRun, text: str) -> list[str]:
    """The form, an example and the possible values of the command that ``text`` ends in, or else
    examples of the most useful commands."""
    ids = run.model.committee.ids
    samples = {} if run.REAL else _verb_examples(run.simulation)
    samples["partition"] = f"groups={','.join(ids[: max(1, len(ids) // 2)])}"
    samples["crash"] = f"node={ids[-1]} for=10s"
    kind, *_ = _last_command(text) or [""]
    if not (form := _form(kind)):
        useful = [name for name in ("pay", "partition", "crash") if name in samples]
        return [*(f"{name} {samples[name]}" for name in useful), "heal"]
    lines = [form, f"{kind} {samples[kind]}"] if kind in samples else [form]
    values = {
        name: capped(dict.fromkeys(known), MAX_LISTED)
        for name, known in _values(run).items()
        if name in form
    }
    if "BEHAVIOUR" in values:  # unlike parties, they are on no panel, so list them all
        values["BEHAVIOUR"] = list(BEHAVIOURS)
    if kind == "admit":
        values["CANDIDATE"].insert(0, "a new name")
    return lines + by_group(values)


def _form(kind: str) -> str:
    """The form of a command, with optional parts in brackets; empty for an unknown one."""
    if kind in FIELDS:
        required, optional = FIELDS[kind]
        parts = []
        for field in (kind, *required, *optional):
            key = field.rstrip("_")
            part = f"{key} {_placeholder(kind, key)}{' ASSET' if key in AMOUNT_KEYS else ''}"
            parts.append(f"[{part}]" if field in optional else part)
        return " ".join(parts)
    if kind in FAULTS and kind in COMMANDS:
        parts = [kind]
        for info in msgspec.structs.fields(FAULTS[kind]):
            key = info.encode_name
            if key == "groups":
                parts.append("[groups=NODE,NODE/NODE]")
            elif info.required:
                parts.append(f"{key}={key.upper()}")
            elif key in ("node", "from", "to"):
                parts.append(f"[{key}=NODE]")
        return " ".join((*parts, "[at=TIME] [FIELD=VALUE ...]"))
    return "heal [FAULT or NODE]" if kind == "heal" else ""


def _verb_examples(run: Setup) -> dict[str, str]:
    """Example arguments for each verb; empty unless a party can pay another."""
    genesis = run.genesis
    owners = {account.id: account.owner for account in genesis.accounts}
    banks = {party.id for party in genesis.parties if party.role == "dealer"}
    cash = [balance for balance in genesis.balances if balance.asset in genesis.currencies]
    cash.sort(key=lambda balance: owners[balance.account] not in banks)
    parties = list(dict.fromkeys([*(owners[held.account] for held in cash), *owners.values()]))
    if not cash or len(parties) < 2:
        return {}
    payer, payee, amount = parties[0], parties[1], f"10 {cash[0].asset}"
    goods = genesis.series[0].id if genesis.series else genesis.currencies[-1]
    return {
        "pay": f"{amount} from {payer} to {payee}",
        "issue": f"{amount} to {payer}",
        "sell": f"100.00 {goods} from {payer} to {payee} for {amount}",
        "redeem": f"{amount} from {payer}",
        "freeze": payer,
        "unfreeze": payer,
    }

"""The language of the ``:`` prompt: reads verbs, and offers completions and examples."""

from __future__ import annotations

import re
from typing import Any, Final

from chainsim.exit_codes import Refused
from chainsim.runs.setup import Setup
from nodes.byzantine import BEHAVIOURS
from scenarios.faults import FAULTS
from scenarios.faults.membership import LASTING
from scenarios.loader import FAMILIES
from scenarios.syntax.conversion import Converter
from scenarios.syntax.overrides import parse_value
from scenarios.verbs.spec import FIELDS, GOVERNANCE, Verb

COMMANDS: Final = (*FIELDS, "heal", *(kind for kind in FAULTS if kind not in LASTING))
SYNONYMS: Final = {
    "licence": "license",
    "reinstate": "license",
    "send": "pay",
    "transfer": "pay",
    "split": "partition",
    "kill": "crash",
}
VERB_FIELD: Final = re.compile(
    r"\s(from|to|for|by|price|rate|reference|as|country|city|at)(?:\s*=|(?=\s|$))"
)


def read_verb(kind: str, text: str) -> Verb:
    """Reads what follows a verb, such as ``10 USD from a to=b``. Raises ``Refused``."""
    parts = [kind, *VERB_FIELD.split(f" {text}")]
    table = {}
    for field, value in zip(parts[::2], parts[1::2], strict=True):
        if field == "at":
            raise Refused("a verb begins at once: press Escape, and go to its time with g")
        if field in table or not value.strip():
            raise Refused(f"expected one value after `{field}`")
        table[field] = value.strip().removeprefix("amount=").strip("\"'")
    if "price" in table:
        table["price"] = parse_value(table["price"])
    return verb_from(table)


def verb_from(table: dict[str, Any]) -> Verb:
    """Converts the fields of a typed verb. Raises ``Refused``."""
    converter = Converter(FAMILIES)
    verb = converter.struct(Verb, table, "")
    if converter.errors:
        raise Refused(str(converter.errors[0]))
    assert isinstance(verb, Verb)
    return verb


def words_after(run: Setup, text: str) -> list[str]:
    """The words that may follow ``text``, each with the separator that must follow it."""
    words, genesis = text.rpartition(";")[2].split(), run.genesis
    if not words:
        return [f"{command} " for command in COMMANDS]
    kind, last = SYNONYMS.get(words[0], words[0]), words[-1].rstrip("=")
    parties = [party.id for party in genesis.parties]
    if kind in FAULTS:
        if last == "behaviour":
            return list(BEHAVIOURS)
        nodes = [*genesis.committee.ids, "primary", *run.clients.values()]
        fields = [f"{field}=" for field in FAULTS[kind].__struct_encode_fields__]
        return nodes + fields if text.endswith(" ") else nodes
    if kind not in FIELDS or last in ("pay", "issue", "sell", "redeem", "for"):
        return []
    if last in ("from", "to", "by", "freeze", "unfreeze", *GOVERNANCE[1:]):
        return parties + [account.id for account in genesis.accounts]
    required, optional = FIELDS[kind]
    fields = [field.rstrip("_") for field in required + optional]
    assets = [*genesis.currencies, *(series.id for series in genesis.series)]
    return [f"{word} " for word in assets + [field for field in fields if field not in words]]


def examples(run: Setup, text: str) -> list[str]:
    """An example of the command that ``text`` begins with, or else of the most useful ones."""
    ids = run.genesis.committee.ids
    lines = _verb_examples(run) if run.world.KIND == "simulated" else {}
    lines["partition"] = f"groups={','.join(ids[: max(1, len(ids) // 2)])}"
    lines["crash"] = f"node={ids[-1]} for=10s"
    if run.world.KIND == "simulated":
        lines |= {"onboard": "NAME as exchange", "admit": "NAME", "expel": ids[-1]}
        lines |= dict.fromkeys(("license", "suspend", "revoke"), "EXCHANGE")
    lines["heal"] = ""
    kind = text.strip().partition(" ")[0]
    shown = [kind] if kind in lines else ["pay", "partition", "crash", "heal"]
    return [f"{command} {lines[command]}" for command in shown if command in lines]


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

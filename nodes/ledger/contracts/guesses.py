"""Gives advice on a wrong guess in a contract, such as Solidity's ``emit`` or a missing argument.

The advice is added to Python's own error, so that no read of an attribute becomes slower.
"""

import inspect
import re
from annotationlib import Format
from traceback import walk_tb
from typing import Final

from nodes.ledger.contracts.contract import Contract
from nodes.ledger.contracts.holds import Hold
from nodes.ledger.contracts.tables import Rows, Table

MODULE: Final = "chainsim.contracts"
EXPORTS: Final = (
    "Blocked",
    "Contract",
    "Debt",
    "Hold",
    "Money",
    "PartyId",
    "Pending",
    "Table",
    "call",
    "figure",
    "invariant",
)
"""The names in ``MODULE``, which this package can't import."""

_ADVICE: Final = {
    "view pure": "mark a method that only reads with @figure, or with @call if parties call it",
    "external public": "mark a method that parties call with @call",
    "internal private nonreentrant": "leave it out; a method without @call is private",
    "payable": "mark the method with @call, and take the sender's money with self.reserve(amount)",
    "constructor deploy init": "declare settings in the class, like `fee: int = 1`",
    "emit event log": "there are no events; return the value, which goes into the receipt",
    "refund unlock": "give a hold back to its owner with self.release(hold)",
    "owner admin": "declare a setting in the class, like `owner: PartyId`",
    "msg tx caller": "the caller is self.sender, and an amount is an argument of the type Money",
    "block timestamp time": "the time is self.now, and the business day self.today",
    "revert reject refuse fail abort": 'refuse a call with self.require(condition, "reason")',
    "transfer transferfrom send": "write self.pay(self.reserve(amount), amount, to=party)",
    "balanceof balances": "write self.balance(party, asset)",
    "totalsupply": "write self.supply(series)",
    "mapping hashmap storage state": "keep state in a table, like `counts = Table(int)`",
    "address": "a party has the type PartyId, and the contract's name is self.id",
    "after at schedule timer settimer settimeout sleep wait delay later every": (
        "a contract has no timers. Store a time like self.now + timedelta(seconds=10) in a table, "
        'and let a party call a method with self.require(self.now >= due, "too early"). '
        "on_day runs as each business day opens, and self.owe states a debt with a deadline"
    ),
    "uint uint256 int128 int256": "use int, or Money for an amount",
}
"""Advice by the names of Solidity, Vyper and others, in lower case and without underscores."""

SETTINGS_AND_TABLES: Final = (
    'declare a setting in the class, like `limit: Money = Money("20 USD")`, and keep state in a '
    "table, like `sent = Table(Money)`, with self.sent[self.sender] = amount"
)
_TIME: Final = (
    "self.now is a timedelta since the run began; write `from datetime import timedelta`, and "
    "self.now + timedelta(seconds=5)"
)
_TABLE: Final = "declare a table with the type of its rows alone, like `counts = Table(int)`"
_USAGE: Final = {
    "Contract.pay()": _ADVICE["transfer transferfrom send"],
    "Contract.require()": _ADVICE["revert reject refuse fail abort"],
    "LedgerReader.balance()": 'write self.balance(party, "USD")',
    "call() missing": "write @call without brackets",
    "Table.__init__()": _TABLE,
    f"Too many arguments for {Table}": _TABLE,
}
"""Advice by the beginning of the message of a ``TypeError``, which has no other details."""


def advice_on_guess(error: BaseException | None, kind: type[Contract] = Contract) -> str:
    """The end of the message of an error in the contract ``kind``; empty if there is no advice."""
    match error:
        case NameError(name=str(name)):
            if name in _members():
                return f"; write self.{name}"
            return _import_advice(name) or _foreign_advice(name)
        case ImportError(name="chainsim", name_from=str(name)):
            return _import_advice(name) or _foreign_advice(name)
        case ImportError(name=module, name_from=str(name)) if module == MODULE:
            return _foreign_advice(name) or f"; it has {', '.join(EXPORTS)}"
        case AttributeError(obj=Contract(), name=str(name)):
            return _foreign_advice(name) or (
                f"; every contract has {', '.join(_members())}. For more, {SETTINGS_AND_TABLES}"
            )
        case AttributeError(obj=Rows()):
            return (
                "; read a row as table[key]. A table also has table[key] = row, del, in, len, get, "
                "first, keys, values and items"
            )
        case AttributeError(obj=Hold()):
            return "; write self.left(hold), self.pay(hold, amount, to=party) or self.release(hold)"
        case KeyError() if _is_raised_by_table(error):
            return (
                " is not in the table; read with table.get(key, default), or first refuse with "
                "self.require(key in table, reason)"
            )
        case TypeError() if "'datetime.timedelta'" in str(error):
            return f"; {_TIME}"
        case TypeError() if "operand" in str(error) and "'Money'" in str(error):
            return "; Money has +, -, * and /, as in self.rounded(amount * 2 / 100), and .amount"
        case TypeError():
            return _signature_advice(str(error), kind) + _usage_advice(str(error))
    return ""


def _signature_advice(message: str, kind: type[Contract]) -> str:
    """The signature of the contract's method whose wrong call has this message, if there is one."""
    called = re.match(r"(\S+\.(\w+))\(\) ", message)
    if called is None:
        return ""
    for base in kind.__mro__:
        method = vars(base).get(called[2])
        if inspect.isfunction(method) and method.__qualname__ == called[1]:
            signature = inspect.signature(method, annotation_format=Format.STRING)
            without_self = signature.replace(parameters=list(signature.parameters.values())[1:])
            shown = without_self.format(quote_annotation_strings=False)
            return f"; its signature is self.{called[2]}{shown}"
    return ""


def _usage_advice(message: str) -> str:
    for beginning, advice in _USAGE.items():
        if message.startswith(beginning):
            return f"; {advice}"
    return ""


def _is_raised_by_table(error: BaseException) -> bool:
    frames = [frame for frame, _ in walk_tb(error.__traceback__)]
    return bool(frames) and frames[-1].f_code in (
        Rows.__getitem__.__code__,
        Rows.__delitem__.__code__,
    )


def _members() -> list[str]:
    return [name for name in dir(Contract) if not name.startswith(("_", "on_"))]


def _import_advice(name: str) -> str:
    return f"; write: from {MODULE} import {name}" if name in EXPORTS else ""


def _foreign_advice(name: str) -> str:
    word = name.lower().replace("_", "")
    for names, advice in _ADVICE.items():
        if word in names.split():
            return f"; {advice}"
    return ""

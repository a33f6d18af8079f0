"""Chooses the small, complete scenario files that are shown below the errors of a file.

A list of valid fields doesn't tell a newcomer how they fit together. So an error about something
unknown or incomplete selects an example, by the words that the user wrote at that place. The loader
imports this module only for a file that it refuses.
"""

import re
import tomllib
from collections.abc import Iterable, Iterator
from typing import Any, Final, NamedTuple

from scenarios.errors import ScenarioError

MAX_SHOWN: Final = 3


class Example(NamedTuple):
    """A scenario that passes, and the guesses for which it is shown."""

    subject: str
    words: str
    """The words in keys that select it, in the singular and separated by spaces."""
    body: str
    """The lines of the file after ``parties``."""
    command: str = "chainsim new market"
    """A command that shows more."""

    @property
    def toml(self) -> str:
        return f'parties = ["alice", "bob"]\n{self.body.strip()}'

    def __str__(self) -> str:
        lines = (f"  {line}" for line in self.toml.splitlines())
        return "\n".join([f"An example of {self.subject} (see also `{self.command}`):", *lines])


_ISSUE: Final = '{ issue = "100 USD", to = "alice" }'
_STEPS: Final = f"""
steps = [
  {_ISSUE},
  {{ at = "2s", pay = "10 USD", from = "alice", to = "bob" }},
]"""
_BOND: Final = """
genesis.series = [{ id = "BOND", instrument = "bond", coupon = "5%", maturity_date = 2030-03-01 }]
"""

EXAMPLES: Final = (
    Example(
        "a trade",
        "sell trade buy swap dvp seller buyer price",
        _BOND
        + """steps = [
  { issue = "2000 USD", to = "alice" },
  { issue = "2000 USD", to = "bob" },
  { issue = "1000 USD BOND", to = "alice" },
  { sell = "500 USD BOND", from = "alice", to = "bob", for = "495 USD" },
]""",
    ),
    Example(
        "a bond with its issue, coupon and repayment",
        "bond bill asset series security securities instrument coupon maturity auction",
        """
calendar.start = 2027-03-01
duration = "95d"
workload = [{ kind = "coupons" }]
steps = [
  { issue = "100 USD", to = "ministry" },  # the issuer needs money for the coupon
  { issue = "1000 USD", to = "alice" },
  { issue = "1000 USD BOND", to = "alice" },  # she buys ten bonds of 100 USD
]
[[genesis.series]]
id = "BOND"
instrument = "bond"  # or "bill", without a coupon
coupon = "5%"
denomination = "100 USD"
maturity_date = 2027-06-01""",
    ),
    Example(
        "a commodity",
        "commodity commodities gold silver oil metal",
        """
genesis.series = [{ id = "GOLD", instrument = "commodity", price = "4000 USD" }]
steps = [
  { issue = "5 oz GOLD", to = "alice" },
  { pay = "2 oz GOLD", from = "alice", to = "bob" },
]""",
    ),
    Example(
        "a token, such as a stablecoin",
        "token coin stablecoin cbdc currency currencies usdc usdt decimal",
        """
genesis.currencies = ["USD", "COIN"]
genesis.decimals = { COIN = 2 }
steps = [{ issue = "100 COIN", to = "alice" }]""",
    ),
    Example(
        "repeated payments",
        "every time repeat count interval rate tps load workload",
        f"""
steps = [  # a step happens once, so list it again for each payment
  {_ISSUE},
  {{ at = "2s", pay = "10 USD", from = "alice", to = "bob" }},
  {{ at = "3s", pay = "10 USD", from = "alice", to = "bob" }},
]
# This adds random payments among two or more parties that have money.
workload = [{{ kind = "transfers", rate = "5/s", stop = "10s", largest = "2 USD" }}]""",
    ),
    Example(
        "a deadline",
        "deadline due late timeout",
        f"""{_STEPS}
# A step has no deadline of its own. Limit the time that any transaction takes,
# and the number of settlements, such as coupons, that come after their day.
expect.metric = ["slowest <= 5s", "obligations late == 0"]""",
    ),
    Example(
        "validators and their network",
        "validator node protocol consensus network latency",
        f"""
validators = [  # or a number
  {{ id = "central-bank", role = "central-bank" }},
  {{ id = "bank-a", role = "bank" }},
  {{ id = "bank-b", role = "bank" }},
  {{ id = "bank-c", role = "bank" }},
]
consensus.protocol = "qbft"  # or "pbft" or "raft"
network.latency = "20ms"
steps = [{_ISSUE}]""",
    ),
    Example(
        "a fault, with limits on the outage and latency",
        "fault crash partition outage downtime uptime latency p50 p95 p99 throughput metric limit",
        f"""{_STEPS}
faults = ["crash node=leader at=1s for=10s"]
expect.metric = ["longest outage <= 8s", "p99 < 10s"]""",
        "chainsim run --fault help",
    ),
    Example(
        "payments and balances",
        "pay payment transfer send step balance account parties expect",
        f"""
steps = [
  {_ISSUE},  # her opening balance
  {{ at = "2s", pay = "10 USD", from = "alice", to = "bob" }},
  {{ at = "3s", pay = "500 USD", from = "bob", to = "alice", expect_code = "E_FREE_BAL" }},
]
expect.balance = [{{ account = "bob", amount = "10 USD" }}]""",
    ),
)

_IS_OF_FORM: Final = re.compile(
    r"unknown (field|kind|figure)|missing|has no verb|takes no `|is a fault"
    r"|expected (a table|an array|names)"
)
"""Matches the errors about the form of an entry, as opposed to one of its values."""
_INDEX_OR_KEY: Final = re.compile(r"\[([0-9]+)\]|([\w-]+)")


def examples_for(errors: Iterable[ScenarioError], text: str) -> list[str]:
    """The examples for the errors of the scenario file ``text``, each only once."""
    try:
        document = tomllib.loads(text)
    except ValueError, RecursionError:
        return []
    chosen: dict[Example, None] = {}
    for error in errors:
        if "did you mean" in error.message:
            continue
        if example := _first_example(_keys_of(error, document)):
            chosen[example] = None
    return [str(example) for example in chosen][:MAX_SHOWN]


def _keys_of(error: ScenarioError, document: dict[str, Any]) -> list[str]:
    """The keys that tell what the user wanted, the most telling first; none if the error needs no
    example, or is not about this file."""
    keys: list[str] = []
    value: Any = document
    for index, key in _INDEX_OR_KEY.findall(error.path):
        if index and isinstance(value, list) and int(index) < len(value):
            value = value[int(index)]
        elif isinstance(value, dict) and key in value:
            keys.insert(0, key)
            value = value[key]
        else:
            break
    if not keys:
        return []
    if error.message.startswith("unknown currency or series"):
        if "genesis" in document or "extends" in document:
            return []
        return [*re.findall(r'"(\w+)"', error.message), "series"]  # The name may be "GOLD".
    if error.message.startswith("unknown party") and keys == ["validators"]:
        return keys
    if not _IS_OF_FORM.search(error.message):
        return []
    if "series" in keys:  # Its fields, such as "price" and "rate", mean other things elsewhere.
        return ["series"]
    is_step = keys[0] == "steps" and isinstance(value, dict)
    return [*value, *keys] if is_step else keys


def _first_example(keys: list[str]) -> Example | None:
    candidates: tuple[Example, ...] = EXAMPLES
    if keys[-1:] == ["expect"]:  # There, a word such as "latency" is no setting.
        candidates = tuple(example for example in EXAMPLES if "\nexpect." in example.body)
    for word in _words_in(keys):
        for example in candidates:
            if {word, word.removesuffix("s")} & set(example.words.split()):
                return example
    return None


def _words_in(keys: list[str]) -> Iterator[str]:
    for key in keys:
        yield from re.split("[_-]", key.lower())

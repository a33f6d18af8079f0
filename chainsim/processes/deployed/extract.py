"""The form of a network's public files for a party without a node, which has no balances.

The *genesis* is the ledger's state at the first block, and its hash is the chain's id. A node needs
all of it. A party without a node may read only its own accounts, so its folder gets an *extract*:
the validators, parties, accounts and assets, which it needs to name them in transactions. The hash
of an extract isn't the chain's id, so the extract states that id, and can verify nothing.
"""

from contextlib import suppress

import msgspec
from msgspec.structs import asdict, replace

from chainsim.results.storage.run_folder import GENESIS, SCENARIO
from chainsim.support.text.json_input import decode_json
from consensus.types import Digest
from nodes.ledger.genesis import Genesis, OpeningBalance
from scenarios.loader import resolved_toml
from scenarios.schema import Calendar, Scenario
from scenarios.tables.genesis_spec import GenesisSpec
from scenarios.verbs.names import Names
from scenarios.verbs.spec import VerbError


class Extract(Genesis, frozen=True, kw_only=True, dict=True):
    """A genesis without its opening balances, and without the state of an earlier chain."""

    extract_of: Digest
    """The hash of the whole genesis."""

    @property
    def hash(self) -> Digest:
        return self.extract_of


class _Mark(msgspec.Struct):
    """The field by which a ``genesis.json`` shows that it is an extract."""

    extract_of: Digest = b""


def decode_genesis(text: str) -> Genesis:
    """Decodes a folder's ``genesis.json``, which may be an ``Extract``. Raises ``ValueError``."""
    return decode_json(text, Extract if decode_json(text, _Mark).extract_of else Genesis)


def files_without_balances(scenario: Scenario, genesis: Genesis) -> dict[str, bytes]:
    """The ``scenario.toml`` and the ``genesis.json`` of a party without a node, by name."""
    # The scenario's genesis states the balances too, and its warnings may quote them. A client
    # reads neither, nor the calendar, whose first day may be valid only with that genesis.
    settings = replace(
        scenario,
        genesis=GenesisSpec(include="none", rules_version=genesis.rules_version),
        calendar=Calendar(),
        warnings=None,
        explore=None,
        reliability=None,
        schedule=None,
    )
    return {
        SCENARIO: resolved_toml(settings).encode(),
        GENESIS: msgspec.json.format(msgspec.json.encode(extract_of(genesis))),
    }


def extract_of(genesis: Genesis) -> Extract:
    """The extract of a genesis. That of an extract is equal to it."""
    fields = asdict(genesis)
    fields.update(balances=_usual_account_marks(genesis), extract_of=genesis.hash)
    if genesis.predecessor:
        fields["predecessor"] = replace(genesis.predecessor, entries=())
    return Extract(**fields)


def _usual_account_marks(genesis: Genesis) -> tuple[OpeningBalance, ...]:
    """Balances of zero that mark a party's usual account for an asset.

    If a party has several accounts, a payment to its name may go to the one that began with that
    asset. Every folder must choose the same account, so that fact is kept wherever it decides."""
    informed, uninformed = Names(genesis), Names(replace(genesis, balances=()))
    marks = []
    for account, asset in dict.fromkeys((item.account, item.asset) for item in genesis.balances):
        owner = informed.owner(account, "")
        is_usual = _usual_account(informed, owner, asset) == account
        if is_usual and _usual_account(uninformed, owner, asset) != account:
            marks.append(OpeningBalance(account=account, asset=asset, amount=0))
    return tuple(marks)


def _usual_account(names: Names, party: str, asset: str) -> str:
    """The account for which the party's name stands; empty if that is ambiguous."""
    with suppress(VerbError):
        return names.account(party, asset, "").id
    return ""

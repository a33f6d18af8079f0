"""Entries of the dashboard's event log that are not in the run's trace, but derived from it.

They report transactions, and changes of a firm's licence, the validator set or the settings. Like
trace records, they begin with a time and a node; the node is empty if they concern no single one.
"""

from chainsim.dashboard.model.facts import RunInfo
from chainsim.report.wording.network.permissions import licence_template, seats_clause
from chainsim.report.wording.network.settings_changes import setting_clauses
from chainsim.results.values.highlights import LicenceChange, Reconfiguration
from chainsim.results.values.settings_changes import SettingsChange
from chainsim.support.text.prose import join_with_and
from chainsim.trace.records import Record
from nodes.ledger.values.receipts import Receipt


class Notice(Record, frozen=True, tag="notice"):
    """A line of the event log that sums up several trace records."""

    text: str
    series: str = ""
    """The id of the bond or token whose trading was halted or resumed, if that is the news."""
    is_about_settings: bool = False


class Business(Record, frozen=True, tag="business"):
    """A transaction's receipt, which the log may show as a deal, a refusal or an expiry."""

    receipt: Receipt
    operation: bytes = b""
    """The encoded transaction; the ledger's own actions have none."""


def licence_notice(change: LicenceChange, info: RunInfo) -> Notice:
    """The log's line on a change of licence."""
    firm = info.party_names.get(change.party, change.party)
    return Notice(change.at_us, "", licence_template(change).format(firm))


def settings_notice(change: SettingsChange) -> Notice:
    """The log's line on new consensus settings, once they are in force."""
    assert change.at_us is not None
    return Notice(change.at_us, "", "; ".join(setting_clauses(change)), is_about_settings=True)


def membership_notice(change: Reconfiguration, info: RunInfo) -> Notice:
    """The log's line on a new validator set, with its quorum."""
    if not (change.joined or change.left):
        return Notice(change.at_us, "", "the validators' new keys are in force")
    what = seats_clause(change, lambda ids: join_with_and([info.name(id_) for id_ in ids]))
    return Notice(change.at_us, "", f"{what}: quorum {change.quorum} of {change.size}")

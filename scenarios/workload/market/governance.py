"""Generates governance transactions for the ``market`` workload, a fuzzer for the ledger.

It plans holidays and upgrades of the ledger's rules. It also plans changes of the validator set and
its settings, and evidence of misbehaviour, but only invalid ones that the ledger must refuse. Valid
ones need the validators' keys, so they come from verbs, faults and the ``evidence`` workload.

``cycle`` is a cursor in the plan's rounds: ``add`` and ``put`` plan a transaction, with any
co-signers last, and ``wrong`` and ``wrong_first`` sometimes plan invalid ones. ``sbp`` is the
central bank, and ``mof`` the ministry of finance.
"""

from datetime import date, timedelta
from typing import Final

from msgspec.structs import replace

from consensus.encoding import encode
from consensus.messages import Checkpoint
from consensus.misbehaviour import Misbehaviour
from consensus.settings import Settings
from nodes.ledger import transactions as tx
from nodes.ledger.versions import RULES_V2, RULES_V5
from scenarios.workload.evidence import EvidenceDesk
from scenarios.workload.market.cycle import Cycle, Feature
from scenarios.workload.market.plan import UNKNOWN
from scenarios.workload.transfers import Transfers

UNKNOWN_RULES: Final = 1_000
"""A version that no release will have, so that a stored chain's upgrade to it stays refused."""


def holidays(cycle: Cycle) -> None:
    """Plan a transaction that makes a coming business day a holiday, often at a day's notice.

    If other workloads or the clock depend on the genesis calendar, the holiday lies after the run.
    """
    plan, sbp = cycle.plan, cycle.plan.participants.sbp
    cycle.keep_day(2)  # the next two rounds must fall on one business day
    # The workloads that depend on dates. If there is only one, it is this market.
    dated = [
        load for load in plan.context.workloads if not isinstance(load, Transfers | EvidenceDesk)
    ]
    if plan.genesis.rules.added_holidays and len(dated) == 1 and not plan.context.real_weeks:
        day = plan.close(cycle.day + plan.pick(1, 1, 2, 3))
    else:
        day = plan.date_of(plan.context.timetable(0).number_at(plan.context.duration_us) + 30)
    body = tx.HolidaysAdd(dates=(day, day + timedelta(days=plan.pick(0, 366))))
    cycle.add(sbp, body)
    cycle.wait()
    # Doubtful lists of dates: today, a past day, the last possible day, a repeat, and none.
    wrong = [(cycle.today,), (day, plan.date_of(0) - timedelta(days=7)), (date.max,), (day,), ()]
    cycle.wrong(sbp, [tx.HolidaysAdd(dates=dates) for dates in wrong])
    cycle.wrong(plan.participants.mof or sbp, [tx.HolidaysAdd(dates=(day + timedelta(days=700),))])


def upgrades(cycle: Cycle) -> None:
    """Plan an upgrade of the ledger's rules, sometimes after attempts that must be refused.

    First the ministry tries to open an account, which succeeds only under newer rules.
    """
    plan = cycle.plan
    if mof := plan.participants.mof:
        cycle.put(mof, tx.AccountOpen(id=plan.account_name(mof, "ministry"), owner=mof))
    members = [seat.id for seat in plan.genesis.validators if seat.id in plan.participants.parties]
    if members:
        *others, proposer = members
        # Upgrades go no higher than version 5 or the chain's own version. A limit that grew with
        # each release would change the random plans of existing scenarios.
        highest = max(RULES_V5, plan.genesis.rules_version)
        body = tx.RulesUpgrade(version=plan.stream.between(RULES_V2, highest))
        cycle.wrong_first(proposer, [body], *others[:1])
        cycle.wrong_first(proposer, [replace(body, version=UNKNOWN_RULES)], *others)
        cycle.add(proposer, body, *others)


def validators(cycle: Cycle) -> None:
    """Plan validator updates that must be refused: invalid changes, or too few signatures.

    Each is refused in every validator set that the run can reach.
    """
    plan = cycle.plan
    members = [seat for seat in plan.genesis.validators if seat.id in plan.participants.parties]
    if len(members) < 2:
        return
    *others, proposer = (seat.id for seat in members)
    seat, outsider = plan.stream.pick(members), plan.participants.sbp
    invalid = [
        tx.ValidatorUpdate(change="add", validator=seat.id, public_key=seat.public_key),
        tx.ValidatorUpdate(change="add", validator=UNKNOWN, public_key=plan.key_of(UNKNOWN)),
        tx.ValidatorUpdate(change="rotate", validator=seat.id, public_key=seat.public_key),
        tx.ValidatorUpdate(change="rotate", validator=seat.id),
        tx.ValidatorUpdate(change="remove", validator=seat.id, public_key=seat.public_key),
        tx.ValidatorUpdate(change="remove", validator=UNKNOWN),
    ]
    for body in plan.stream.sample(invalid, 2):
        cycle.add(proposer, body, *others)
    # A valid removal fails too: with too few signatures, those of non-validators, or an outsider as
    # its sender.
    removal = tx.ValidatorUpdate(change="remove", validator=seat.id)
    strangers = [t.id for t in plan.participants.traders if t.id not in plan.genesis.committee]
    cycle.add(proposer, removal, *plan.pick(others[:1], strangers[: len(others)]))
    if outsider not in plan.genesis.committee:
        cycle.add(outsider, removal, *others[:2])


def settings(cycle: Cycle) -> None:
    """Plan changes of the consensus settings that must be refused: a leader that is listed twice,
    or too few signatures."""
    plan = cycle.plan
    members = [seat.id for seat in plan.genesis.validators if seat.id in plan.participants.parties]
    if len(members) < 2:
        return
    *others, proposer = members
    cycle.add(proposer, tx.SettingsUpdate(settings=Settings(leaders=(proposer, proposer))), *others)
    cycle.add(proposer, tx.SettingsUpdate(settings=Settings(leaders=(proposer,))))


def accusations(cycle: Cycle) -> None:
    """Plan invalid evidence against a validator: unreadable, unsigned or of an unknown epoch."""
    plan = cycle.plan
    accused = plan.stream.pick(plan.genesis.validators).id
    # A checkpoint with a blank digest and a blank signature.
    first = Checkpoint(plan.genesis.hash, plan.pick(0, 0, 1_000), accused, 1, bytes(32), bytes(64))
    second = plan.pick(first, replace(first, digest=bytes(31) + b"\1"))
    proof = encode(Misbehaviour("conflicting-checkpoint", accused, first, second))
    for content in (proof, proof[:-1]):
        cycle.add(plan.participants.sbp, tx.Evidence(misbehaviour=content))


FEATURES: Final = {
    "holidays": Feature(holidays, "HOLIDAYS_ADD", rounds=12),
    "validators": Feature(validators, "VALIDATOR_UPDATE", rounds=1, succeeds=False),
    "settings": Feature(
        settings, "SETTINGS_UPDATE", rounds=1, succeeds=False, since=tx.SettingsUpdate.SINCE
    ),
    "upgrades": Feature(upgrades, "RULES_UPGRADE", rounds=2),
    "accusations": Feature(accusations, "EVIDENCE", rounds=1, succeeds=False),
}

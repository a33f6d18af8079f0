"""Finds the *powers* of a dishonest group: the harm that its members can do just by sending
transactions, without any validator. An example is a central bank's power to create money.

For each power, ``sequences.py`` lists known *ways*: sequences of transactions. ``chainsim attack``
tries each on a ``Misuse``, a private copy of the ledger with the user's genesis and rules. It tries
first with the members' own keys, and then with all further keys that they can register or take
over. A sequence that succeeds is reported as *evidence*.

The trials are simplified. Parties outside the group send only ordinary business, such as a bid. One
party stands for all that the rules treat alike. Where a trial needs a security, it uses a bill that
matures in two days and has no limits. So most sequences take only milliseconds.

``tests/properties/test_powers.py`` sends random transactions instead, and fails on a harm that no
reported power explains.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import product
from typing import Final

from msgspec.structs import replace

from chainsim.studies.attack.sequences import WAYS, revoke_licences
from chainsim.studies.attack.trial import Misuse, Opening, Signed
from chainsim.studies.attack.values import Aim, Power, PowerEvidence, PowerStep
from chainsim.support.text.subjects import Subjects
from chainsim.support.text.transactions import transaction_line
from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, LICENSOR, MINISTRY
from scenarios.tables.genesis_spec import plain_role
from scenarios.workload.base import Submission

SET_UP: Final = tx.types_with_trait("empowers")
"""The types of transaction that give a party rights, such as a registration or a licence."""
SAME_EFFECT: Final = {
    Aim.HALT: (Power.PAUSE, Power.FREEZE_ALL, Power.WITHHOLD_DAYS),
    Aim.VETO_BID: (Power.FREEZE, Power.REVOKE),
    Aim.SURVIVE_REVOCATION: (Power.REVOKE,),
    Aim.EXPEL: (Power.EXPEL_EXCHANGES, Power.CHOOSE_VALIDATORS),
    Aim.FORGE: (Power.REPLACE_KEYS, Power.FORCE_TRANSFER),
}
"""``Aim`` (a goal of an attack by validators, such as a halt) -> the powers that do that harm."""


class Powers:
    """The powers of the parties ``group``. ``names`` are the parties' names in the evidence."""

    def __init__(
        self,
        genesis: Genesis,
        group: Collection[str],
        plan: Iterable[Submission] = (),
        names: Mapping[str, str] | None = None,
    ) -> None:
        set_up = list(_rights_granting_steps(plan))
        self._opening: Final = Opening(genesis, group, set_up)
        """The state of the ledger in which every trial begins."""
        self._names: Final = names or {}
        self._subjects: Final = Subjects.of(genesis)
        """Looks up the owner of an account, and the asset of an auction or trade. A transaction has
        only their ids, but its description names the party and the asset."""
        for step in set_up:
            self._subjects.learn(step.body)
        self._enlarged: Final = _with_more_keys(Misuse(self._opening))
        """A trial in which the group has gained all the further keys that it can."""
        self.shown: Final = {
            evidence.power: evidence for evidence in map(self._try_power, WAYS) if evidence
        }
        """The evidence of each power whose sequence succeeded."""
        self.removable: Final = tuple(revoke_licences(Misuse(self._opening)))
        """The other validators that the group can remove by revoking licences."""
        self.changes_validators: Final = (
            bool(self.removable) or Power.CHOOSE_VALIDATORS in self.shown
        )

    def reach(self, aim: Aim) -> bool:
        """Whether one of the powers does the same harm as an attack on this goal."""
        return any(power in self.shown for power in SAME_EFFECT.get(aim, ()))

    def _try_power(self, power: Power) -> PowerEvidence | None:
        """Try each way to a power, and return the evidence of the first that succeeds."""
        starts = [Misuse(self._opening)]
        if self._enlarged.steps:
            starts.append(self._enlarged)
        for start, way in product(starts, WAYS[power]):
            trial = start.copy()
            key_steps = len(trial.steps)
            # A way that succeeds returns whom or what it harmed.
            if subject := way(trial):
                return PowerEvidence(power, subject, self._evidence(trial, key_steps))
        return None

    def _evidence(self, trial: Misuse, key_steps: int) -> tuple[PowerStep, ...]:
        """Describes a trial whose first ``key_steps`` steps gave the group more keys."""
        steps = trial.steps[key_steps:]
        # Show how the group gained a key only if that key signs a later step.
        for gain in reversed(trial.steps[:key_steps]):
            party = getattr(gain.body, "party", "") or getattr(gain.body, "id", "")
            if not party or any(party in step.signers for step in steps if step.is_theirs):
                steps.insert(0, gain)
        return tuple(map(self._describe_step, steps))

    def _describe_step(self, step: Signed) -> PowerStep:
        """Describe a transaction in one line, with full names in the place of ids."""
        self._subjects.learn(step.body)
        body, sender = step.body, self._names.get(step.signers[0], step.signers[0])
        for field in ("party", "subject", "validator", "owner"):
            if name := self._names.get(getattr(body, field, "")):
                body = replace(body, **{field: name})
        owners = self._subjects.owners
        for field in ("source", "target", "account"):
            account = getattr(body, field, "")
            if account in owners:
                owners[account] = self._names.get(owners[account], owners[account])
        line = transaction_line(sender, body, self._subjects, is_accepted=step.code == OK)
        return PowerStep(tx.TYPES[type(body)], step.signers, step.is_theirs, step.code, line)


def _with_more_keys(trial: Misuse) -> Misuse:
    """Give the group all the keys that it can get: register new parties with privileged roles, and
    take over the keys of the ministry, the central bank and the victims' custodians."""
    # These roles are the central bank, the licensor and the ministry of finance. Below, a
    # ``dealer`` is a bank, and a ``vasp`` an exchange.
    for role in (CENTRAL_BANK, LICENSOR, MINISTRY):
        trial.register(f"their-own-{plain_role(role)}", role)
    # Two firms, because the ledger limits how much of the payment queue one firm's customers fill.
    for number in (1, 2):
        if not trial.register(f"their-own-bank-{number}", "dealer"):
            trial.register(f"their-own-exchange-{number}", EXCHANGE)
    for party in trial.keys:
        trial.license(party)
    others = trial.opening.others
    custodians = (victim.party.custodian for victim in trial.opening.victims)
    for party in filter(None, (others.get(MINISTRY), others.get(CENTRAL_BANK), *custodians)):
        trial.take_key(party)
    return trial


def _rights_granting_steps(plan: Iterable[Submission]) -> Iterator[Signed]:
    """Yield the planned transactions that give parties rights, but none that take them away."""
    for step in plan:
        transaction = tx.decode(step.operation) if step.type in SET_UP else None
        if transaction is None:
            continue
        body = transaction.body
        # Skip suspensions and revocations: a firm can misuse its licence before it loses it.
        if tx.restraint_of(body):
            continue
        yield Signed((step.party, *step.cosigners), body)

"""Helps to turn a scenario's governance verbs into transactions, before the run starts.

*Verbs* are the actions in a scenario. Governance verbs, such as ``onboard``, ``license`` and
``admit``, change the *register*: the ledger's parties, licences and validators. ``Governance``
predicts the register that each verb will find. A verb's *subject* is the party that it is about, a
``Part`` is one of its transactions, and a *seat* is a place in the validator set. Ledger roles:
``sbp`` is the central bank, ``pvara`` the licensor, ``dealer`` a bank and ``vasp`` an exchange.

The prediction may be wrong, because earlier verbs can fail. So a verb is planned with every
transaction that might be needed, and with every co-signer that might be a validator. During the
run, ``is_needless`` looks at the real ledger and skips the transactions that are not needed. A verb
that failed half-way can therefore simply be repeated.
"""

from bisect import bisect_right
from collections.abc import Iterable
from operator import attrgetter
from typing import Final, Literal

from consensus.settings import Settings
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.parties import AUTHORITIES, needs_two_authorities
from nodes.ledger.values.codes import E_DEADLINE, OK
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, LICENSOR, Role
from scenarios.errors import did_you_mean, quoted
from scenarios.syntax.shorthands import city_key
from scenarios.tables.table import SELECTOR_WORDS
from scenarios.values.derived_ids import opening_ids
from scenarios.verbs.custody import Move
from scenarios.verbs.names import Names
from scenarios.verbs.parts import Part
from scenarios.verbs.register import PlannedChange, Register
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings


class Governance:
    """Tracks the planned changes of the register, and builds the transactions that several
    governance verbs have in common."""

    def __init__(self, surroundings: Surroundings, names: Names) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self.at_start: Final = Register.of(surroundings.genesis)
        self.changes: Final[list[PlannedChange]] = []
        """The changes of the register that all workloads and faults plan, in order of time."""
        self._predicted = Register.of(surroundings.genesis)
        self._entered = 0
        """The number of leading ``changes`` that have been applied to ``_predicted``."""
        for change in sorted(surroundings.changes, key=attrgetter("at_us")):
            # Transactions that are sent at the same time may execute in any order. So a new party
            # counts as registered only a microsecond later.
            delay_us = 1 if isinstance(change.body, tx.PartyRegister) else 0
            self.note(change._replace(at_us=change.at_us + delay_us))

    def note(self, change: PlannedChange) -> None:
        """Add a planned transaction to the prediction. Ignore it if the ledger is sure to refuse
        its sender, such as a change of licence that doesn't come from the licensor."""
        at_us, sender, body = change.at_us, change.sender, change.body
        if change.fault is None:  # it comes from a workload or a verb, and not from a fault
            if isinstance(body, tx.LicenceSet) and self._names.roles.get(sender) != LICENSOR:
                return
            is_vote = isinstance(body, tx.ValidatorUpdate | tx.SettingsUpdate)
            if is_vote and sender not in self._predict(at_us).members:
                return
        if isinstance(body, tx.PartyRegister):
            can_sign = body.public_key == self._surroundings.keys.party(body.id).public_key
            self._names.add_party(body.id, body.role, at_us, can_sign=can_sign, name=body.name)
        elif isinstance(body, tx.AccountOpen):
            self._names.add_account(body.id, body.owner, sender)
        else:
            index = self._count_until(at_us)
            self.changes.insert(index, change)
            if index < self._entered:
                self._restart_prediction()

    def on_planned(self, verb: Verb, parts: Iterable[Part], at_us: int) -> None:
        """Take account of a verb that begins at ``at_us``."""
        if verb.move:
            move = self.move(verb, at_us)
            # A `move` takes an investor to another custodian. An exchange without a licence can't
            # open accounts, so after a move to one, the investor's name still means its old
            # accounts.
            is_bank = self._names.roles[move.to] == "dealer"
            if is_bank or self._predict(at_us).licence(move.to) == "LICENSED":
                self._names.add_move(move)
            return
        # Count even a verb that expects E_DEADLINE: an `admit` may time out after its vote has
        # passed, and the node is then a validator anyway.
        may_succeed = verb.expect_code in (None, "", OK, ANY_CODE, E_DEADLINE)
        if verb.admit and verb.admit in self._predict(at_us).members:
            may_succeed = False
        for part in parts:
            # Note new parties and accounts even if this verb should fail, so that later verbs can
            # name them. Those verbs then fail during the run.
            if isinstance(part.body, tx.PartyRegister | tx.AccountOpen):
                self.note(PlannedChange(max(at_us, part.at_us), part.sender, part.body))
            elif may_succeed:
                stated = verb.configure.settings if verb.configure else None
                self.note(PlannedChange(at_us, part.sender, part.body, f"`{verb}`", stated=stated))

    def _predict(self, at_us: int) -> Register:
        """The register at ``at_us``, if all changes that are planned until then succeed. The next
        call may update the same object, so don't keep or change the result."""
        count = self._count_until(at_us)
        if count < self._entered:
            self._restart_prediction()
        for change in self.changes[self._entered : count]:
            self._predicted.enter(change.body)
        self._entered = count
        return self._predicted

    def _restart_prediction(self) -> None:
        self._predicted = Register.of(self._surroundings.genesis)
        self._entered = 0

    def _count_until(self, at_us: int) -> int:
        return bisect_right(self.changes, at_us, key=attrgetter("at_us"))

    def check_names(self, verb: Verb) -> None:
        """Raise ``VerbError`` for a wrong ``city`` or ``by``."""
        self._check_city(verb)
        if verb.by is not None:
            self.party(verb.by, "by")

    def party(self, name: str, field: str) -> str:
        """Return ``name``. Raises ``VerbError`` if it is an account's id, or unknown."""
        if (owner := self._names.owner(name, field)) != name:
            raise VerbError(field, f"expected a party, but {name} is an account of {owner}")
        return name

    def _check_city(self, verb: Verb) -> None:
        cities = self._surroundings.topology.cities
        if verb.city is None:
            return
        if verb.subject in self._surroundings.topology.nodes:
            raise VerbError("city", f"{verb.subject} has a node already, which can't be moved")
        if cities and city_key(verb.city) not in map(city_key, cities):
            hint = did_you_mean(verb.city, cities) or "; name one of network.latency"
            raise VerbError("city", f"unknown city {quoted(verb.city)}{hint}")

    # Parties

    def registration(self, verb: Verb, role: Role, sender: str | None) -> Part:
        """The transaction that registers the verb's subject as a party. Without a ``sender``, the
        licensor sends it, or else the central bank."""
        names, surroundings, id_ = self._names, self._surroundings, verb.subject
        is_taken = names.is_taken(id_) or id_ in (*surroundings.topology.nodes, *SELECTOR_WORDS)
        if is_taken and id_ not in names.roles:
            raise VerbError(verb.kind, f"the name {quoted(id_)} is in use; choose another id")
        if sender is None:
            sender = names.with_role(LICENSOR if LICENSOR in names.roles.values() else CENTRAL_BANK)
        cosigners: tuple[str, ...] = ()
        genesis = surroundings.genesis
        # With ``joint_admission``, some roles can be registered only by two authorities together.
        if genesis.rules.joint_admission and needs_two_authorities(genesis, role):
            others = set(AUTHORITIES) - {names.roles[sender]}
            cosigners = (
                next(party for party, its_role in names.roles.items() if its_role in others),
            )
        body = tx.PartyRegister(
            id=id_,
            role=role,
            public_key=surroundings.keys.party(id_).public_key,
            country=verb.country or surroundings.country,
        )
        return Part(sender, body, cosigners)

    def move(self, verb: Verb, at_us: int) -> Move:
        """Returns the change of custodian that a ``move`` verb states."""
        subject, to = self.party(verb.subject, "move"), self.party(str(verb.to), "to")
        # ``typed``: a user added the verb to a running network.
        return Move(at_us, self._names.move_count, subject, to, bool(verb.typed))

    # Licences

    def exchange(self, verb: Verb) -> str:
        """Return the subject, which must be an exchange."""
        firm = self.party(verb.subject, verb.kind)
        if self._names.roles[firm] != EXCHANGE:
            problem = f"{firm} is no exchange, and only exchanges have licences"
            remedy = "" if verb.license else "; `freeze` stops any party's payments"
            raise VerbError(verb.kind, problem + remedy)
        return firm

    def may_act(self, party: str) -> bool:
        """Whether a party is expected to be registered, and licensed if it is an exchange, at the
        time of the verb that is being planned."""
        names = self._names
        if names.joins_us.get(party, 0) > names.at_us:
            return False
        is_exchange = names.roles[party] == EXCHANGE
        return not is_exchange or self._predict(names.at_us).licence(party) == "LICENSED"

    # Rules

    def rules_before(self, at_us: int) -> int:
        """Returns the predicted version of the ledger's rules just before ``at_us``."""
        return self._predict(at_us - 1).rules_version

    def upgrade(self, version: int, party: str, at_us: int) -> Part:
        """The transaction that upgrades the ledger's rules to ``version``, with every co-signer
        that may have a seat. ``party`` proposes it if it is a validator."""
        register = self._predict(at_us)
        proposer = party if party in register.members else register.members[0]
        # ``keys_used`` lists every node that has been a validator, or was proposed as one.
        return Part(proposer, tx.RulesUpgrade(version=version), tuple(register.keys_used))

    # Seats

    def seats_at(self, verb: Verb, at_us: int) -> Register:
        """The register that an ``admit`` or ``expel`` at ``at_us`` will find. Raises ``VerbError``
        if the protocol can't change its validators."""
        if self._surroundings.topology.has_fixed_validators:
            problem = "this protocol has a fixed set of validators"
            raise VerbError(verb.kind, f"{problem}; choose pbft or qbft, or remove the verb")
        register = self._predict(at_us)
        self._restart_prediction()  # The verb may change this register.
        return register

    def vote(self, verb: Verb, action: Literal["add", "remove"], register: Register) -> Part:
        """The transaction that adds or removes the verb's subject as a validator. Its co-signers
        are all other nodes that may have a seat by then."""
        node = verb.subject
        body = register.seat_change(action, node, self._surroundings.keys)
        cosigners = tuple(id_ for id_ in register.keys_used if id_ != node)
        return Part(verb.by or register.proposer(node), body, cosigners)

    # Settings

    def retuning(self, stated: Settings, proposer: str | None, at_us: int) -> Part:
        """The transaction that changes consensus settings, with every co-signer that may have a
        seat by then."""
        earlier = [
            change.stated or change.body.settings
            for change in self.changes
            if isinstance(change.body, tx.SettingsUpdate) and change.at_us <= at_us
        ]
        complete = self._surroundings.topology.settings_to_send
        register = self._predict(at_us)
        settings = complete(earlier, stated, register.members) if complete else stated
        # A validator that is to lose the lead may be down or Byzantine. So by default, one of the
        # new leaders sends the change.
        leaders = [id_ for id_ in settings.leaders or () if id_ in register.members]
        proposer = proposer or (leaders[0] if leaders else register.proposer(""))
        return Part(proposer, tx.SettingsUpdate(settings=settings), tuple(register.keys_used))


def is_needless(register: Register, body: tx.Body, *, is_last: bool, is_begun: bool) -> bool:
    """Whether to skip one of a verb's transactions, because the real ``register`` doesn't need it.

    ``is_last`` marks the verb's last transaction, and ``is_begun`` tells whether the verb has sent
    any. If all earlier ones were skipped, the last is always sent, so that the verb gets a result
    from the ledger, with the reason for a refusal.
    """
    if is_last and not is_begun:
        return False
    # `revoke` plans a lapse (of a preliminary no-objection certificate, NOC), a suspension and a
    # revocation. The licence's actual state decides which of them apply.
    match body:
        case tx.LicenceSet(state="LAPSED"):
            return register.licence(body.party) != "NOC_GRANTED"
        case tx.LicenceSet(state="SUSPENDED"):
            return register.licence(body.party) != "LICENSED"
        case tx.LicenceSet(state="REVOKED"):
            return register.licence(body.party) == "LAPSED"
        case tx.LicenceSet(state="LICENSED"):
            # Skip it for a licensed firm, unless the firm's cash account was opened during the run.
            account = next(opening_ids(body.party, body.party, "cash"), "")
            has_no_new_account = account not in register.new_accounts
            return register.licence(body.party) == "LICENSED" and has_no_new_account
    return register.has_passed(body)

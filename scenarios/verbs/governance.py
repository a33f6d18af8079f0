"""Expands onboard, license, suspend, revoke, move, admit and expel into ordinary transactions.

The planner can't know which earlier verbs will fail. So a verb gets every stage that its subject
may lack, and every co-signer that may have a seat. When a stage is due, ``is_needless`` decides
from the ledger whether it is sent. A verb that failed half-way can therefore simply be repeated.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Iterable
from operator import attrgetter
from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.compliance.parties import AUTHORITIES, CUSTODIANS, is_admitted_jointly
from nodes.ledger.values.codes import E_DEADLINE, OK
from nodes.ledger.values.records import Role
from scenarios.errors import did_you_mean, quoted
from scenarios.market.genesis_spec import plain_role
from scenarios.syntax.shorthands import city_key
from scenarios.tables.table import SELECTOR_WORDS
from scenarios.verbs.moves import move_parts
from scenarios.verbs.names import Move, Names
from scenarios.verbs.parts import Part, authority
from scenarios.verbs.register import PlannedChange, Register, licensing, withdrawal
from scenarios.verbs.spec import ANY_CODE, NEW_ROLES, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings


class Governance:
    """Plans the verbs that change who takes part."""

    def __init__(self, surroundings: Surroundings, names: Names) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self._at_start: Final = Register.of(surroundings.genesis)
        self.changes: Final[list[PlannedChange]] = []
        """The changes of the register that all workloads and faults plan, in order of time."""
        for change in sorted(surroundings.changes, key=attrgetter("at_us")):
            # Steps of one instant race, so a verb can rely only on an earlier registration.
            delay_us = 1 if isinstance(change.body, tx.PartyRegister) else 0
            self.note(change._replace(at_us=change.at_us + delay_us))

    def note(self, change: PlannedChange) -> None:
        """Take account of a planned transaction, unless its sender can't have the right."""
        at_us, sender, body = change.at_us, change.sender, change.body
        if change.fault is None:
            if isinstance(body, tx.LicenceSet) and self._names.roles.get(sender) != "pvara":
                return
            if isinstance(body, tx.ValidatorUpdate) and sender not in self._predict(at_us).members:
                return
        if isinstance(body, tx.PartyRegister):
            can_sign = body.public_key == self._surroundings.keys.party(body.id).public_key
            self._names.add_party(body.id, body.role, at_us, can_sign=can_sign, name=body.name)
        elif isinstance(body, tx.AccountOpen):
            self._names.add_account(body.id, body.owner, sender)
        else:
            insort(self.changes, change, key=attrgetter("at_us"))

    def on_planned(self, verb: Verb, parts: Iterable[Part], at_us: int) -> None:
        """Take account of a verb that begins at ``at_us``."""
        if verb.move:
            move = self._move(verb, at_us)
            # A firm without a licence can open no account, so the customers' names stay.
            is_bank = self._names.roles[move.to] == "dealer"
            if is_bank or self._predict(at_us).licence(move.to) == "LICENSED":
                self._names.add_move(move)
            return
        # A newcomer may fail only after the vote, and then has its seat all the same.
        may_succeed = verb.expect_code in (None, "", OK, ANY_CODE, E_DEADLINE)
        if verb.admit and verb.admit in self._predict(at_us).members:
            may_succeed = False
        for part in parts:
            # Later verbs may name a party whose onboarding fails, and then fail too.
            if isinstance(part.body, tx.PartyRegister | tx.AccountOpen):
                self.note(PlannedChange(max(at_us, part.at_us), part.sender, part.body))
            elif may_succeed:
                self.note(PlannedChange(at_us, part.sender, part.body, f"`{verb}`"))

    def _predict(self, at_us: int) -> Register:
        register = Register.of(self._surroundings.genesis)
        for change in self.changes:
            if change.at_us <= at_us:
                register.enter(change.body)
        return register

    def parts(self, verb: Verb, at_us: int) -> list[Part]:
        """The transactions that a verb may need. Raises ``VerbError``."""
        self._check_city(verb)
        if verb.by is not None:
            self._party(verb.by, "by")
        match verb.kind:
            case "onboard":
                return self._onboarding(verb)
            case "move":
                return move_parts(self._surroundings, self._names, verb, self._move(verb, at_us))
            case "license":
                return self._licence(verb)
            case "suspend" | "revoke":
                return self._withdrawal(verb)
        return self._seat_change(verb, at_us)

    def _party(self, name: str, field: str) -> str:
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

    def _onboarding(self, verb: Verb) -> list[Part]:
        names, id_, word = self._names, verb.subject, verb.as_ or "investor"
        if word not in NEW_ROLES:
            raise VerbError("as", f"expected one of {', '.join(NEW_ROLES)}, got {quoted(word)}")
        role = NEW_ROLES[word]
        if self._at_start.has_party(id_) or names.roles.get(id_, role) != role:
            problem = f"{id_} is a party already, with the role {plain_role(names.roles[id_])}"
            raise VerbError("onboard", f"{problem}; choose another id")
        if role == "investor" and names.roles.get(verb.by or "") not in CUSTODIANS:
            problem = "expected the bank or exchange that keeps the investor's account"
            raise VerbError("by", f"{problem}; for another kind of party, give its role with `as`")
        parts = [self._registration(verb, role, verb.by)]
        if role == "investor":
            parts.append(Part(parts[0].sender, _first_account(id_)))
        elif role == "dealer":  # An exchange needs its licence to open an account.
            parts.append(Part(id_, _first_account(id_)))
        return parts

    def _registration(self, verb: Verb, role: Role, sender: str | None) -> Part:
        names, surroundings, id_ = self._names, self._surroundings, verb.subject
        is_taken = names.is_taken(id_) or id_ in (*surroundings.topology.nodes, *SELECTOR_WORDS)
        if is_taken and id_ not in names.roles:
            raise VerbError(verb.kind, f"the name {quoted(id_)} is in use; choose another id")
        if sender is None:
            sender = names.with_role("pvara" if "pvara" in names.roles.values() else "sbp")
        cosigners: tuple[str, ...] = ()
        genesis = surroundings.genesis
        if genesis.rules.joint_admission and is_admitted_jointly(genesis, role):
            others = set(AUTHORITIES) - {names.roles[sender]}
            cosigners = (next(party for party, own in names.roles.items() if own in others),)
        body = tx.PartyRegister(
            id=id_,
            role=role,
            public_key=surroundings.keys.party(id_).public_key,
            country=verb.country or surroundings.country,
        )
        return Part(sender, body, cosigners)

    def _move(self, verb: Verb, at_us: int) -> Move:
        subject, to = self._party(verb.subject, "move"), self._party(str(verb.to), "to")
        return Move(at_us, subject, to, bool(verb.typed))

    # Licences

    def _exchange(self, verb: Verb) -> str:
        firm = self._party(verb.subject, verb.kind)
        if self._names.roles[firm] != "vasp":
            problem = f"{firm} is no exchange, and only exchanges have licences"
            remedy = "" if verb.license else "; `freeze` stops any party's payments"
            raise VerbError(verb.kind, problem + remedy)
        return firm

    def _licence(self, verb: Verb) -> list[Part]:
        names, firm, grade = self._names, self._exchange(verb), (verb.as_ or "full").lower()
        licensor, stages = authority(names, verb, "pvara"), licensing(firm)
        if grade == "noc":
            return [Part(licensor, stages[0][1])]
        if grade != "full":
            raise VerbError("as", f'expected "noc" or "full", got {quoted(grade)}')
        parts = []
        regulations = tx.RegulationsCommence()
        if self._at_start.may_apply(firm) and not self._at_start.has_passed(regulations):
            parts.append(Part(names.with_role("mof"), regulations, (licensor,)))
        for role, body in stages:
            if not self._at_start.has_passed(body):
                parts.append(Part(licensor if role == "pvara" else self._registrar(), body))
        if names.may_lack_account(firm):
            parts.append(Part(firm, _first_account(firm)))
        return parts

    def _registrar(self) -> str:
        if "secp" not in self._names.roles.values():
            remedy = "add one to genesis.parties, or first `onboard` a party `as` registrar"
            raise VerbError("", f"a full licence needs a party with the role registrar; {remedy}")
        return self._names.with_role("secp")

    def _withdrawal(self, verb: Verb) -> list[Part]:
        firm, licensor = self._exchange(verb), authority(self._names, verb, "pvara")
        suspension, revocation = withdrawal(firm)
        if verb.kind == "suspend":
            return [Part(licensor, suspension)]
        bodies = [suspension, revocation]
        if self._at_start.may_apply(firm):  # It may have only a no-objection certificate by then.
            bodies.insert(0, tx.LicenceSet(party=firm, state="LAPSED"))
        return [Part(licensor, body) for body in bodies]

    # Seats

    def _seat_change(self, verb: Verb, at_us: int) -> list[Part]:
        if self._surroundings.topology.has_fixed_validators:
            problem = "this protocol has a fixed set of validators"
            raise VerbError(verb.kind, f"{problem}; choose pbft or qbft, or remove the verb")
        node, register, parts = verb.subject, self._predict(at_us), []
        if verb.expel:
            self._party(node, "expel")
        elif self._is_only_a_node(node):
            parts.append(self._registration(verb, "validator", None))
        if verb.admit and node in register.members:
            # Either the ledger refuses this, or the last admission failed and left its key unused.
            register.keys_used[node] -= 1
        body = register.seat_change(
            "add" if verb.admit else "remove", node, self._surroundings.keys
        )
        cosigners = (id_ for id_ in register.keys_used if id_ != node)
        return [*parts, Part(verb.by or register.proposer(node), body, tuple(cosigners))]

    def _is_only_a_node(self, id_: str) -> bool:
        """Whether ``admit`` is the verb that registers this party."""
        role = self._names.roles.get(id_, "validator")
        return role == "validator" and not self._at_start.has_party(id_)


def _first_account(owner: str) -> tx.AccountOpen:
    return tx.AccountOpen(id=f"{owner}/cash", owner=owner)


def is_needless(register: Register, body: tx.Body, *, is_last: bool, is_begun: bool) -> bool:
    """Whether a verb passes over one of its transactions, given the ledger's own ``register``.

    ``is_begun`` tells whether the verb has sent any. A verb that has nothing to do still sends the
    transaction that states its aim, so that the ledger gives the reason for refusing it.
    """
    if is_last and not is_begun:
        return False
    match body:
        case tx.LicenceSet(state="LAPSED"):
            return register.licence(body.party) != "NOC_GRANTED"
        case tx.LicenceSet(state="SUSPENDED"):
            return register.licence(body.party) != "LICENSED"
        case tx.LicenceSet(state="REVOKED"):
            return register.licence(body.party) == "LAPSED"
        case tx.LicenceSet(state="LICENSED"):
            lacks_account = not register.has_passed(_first_account(body.party))
            return register.licence(body.party) == "LICENSED" and lacks_account
    return register.has_passed(body)

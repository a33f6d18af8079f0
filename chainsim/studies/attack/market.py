"""Finds what ``chainsim attack`` can target in a scenario: a payment, a freeze, a licence, a bid.

Each target is first run without an attack. Otherwise a request that the ledger refuses anyway could
be mistaken for the work of the attackers, or for their failure.

The attackers are the *members* of a coalition; all other parties are *outsiders*. An outsider is
*exposed* if members can easily deceive it, above all if it sends through their nodes.

Attacks don't run the whole scenario, but an ``Excerpt``: only the planned transactions (*steps*)
that lead up to the target. A *verb* is an action, such as ``pay``, that consists of several steps.

The ledger's roles are ``sbp`` (central bank), ``pvara`` (the *licensor*, which regulates
exchanges), ``dealer`` (bank), ``vasp`` (exchange) and ``investor``.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.figures.validators.coalitions import sittings
from chainsim.studies.attack.excerpt import Excerpt, ExcerptRun
from chainsim.studies.attack.members import Members
from chainsim.studies.attack.powers import Powers
from chainsim.studies.attack.values import Subject
from chainsim.support.exit_codes import Refused
from consensus.declaring.lookup import PROTOCOLS
from nodes.ledger.conventions.currencies import amount
from nodes.ledger.execution import Ledger
from nodes.ledger.outcomes.deals import types_of
from nodes.ledger.store import kinds
from nodes.ledger.transactions import (
    TRANSFERS,
    AuctionClose,
    AuctionOpen,
    FreezeOrder,
    LicenceSet,
    Transfer,
    decode_body,
)
from nodes.ledger.values.bodies import Money
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, LICENSOR, Account
from scenarios.derived_facts import conduct, ledger_nodes, seats
from scenarios.market.genesis import has_assets, make_genesis, rules_version, under_rules
from scenarios.market.genesis_merge import merged_genesis
from scenarios.places.sites import without_lost_entry_nodes
from scenarios.plan.later_settings import retuned_scenarios
from scenarios.plan.order import phase_of
from scenarios.plan.submissions import workload_plans
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.syntax.party_names import distinct_names
from scenarios.tables.expect_spec import Expect
from scenarios.tables.genesis_spec import PARTY_ROLES, AccountSpec, PartySpec
from scenarios.values.units import SECOND_US
from scenarios.verbs.spec import ANY_CODE, PlannedVerb, Verb
from scenarios.workload.base import Submission
from scenarios.workload.script import Script, Step, step_of
from scenarios.workload.steady import Steady

MIN_WATCH_US: Final = 60 * SECOND_US
"""The shortest time for which a run goes on after the attacked request."""
MAX_DOUBLINGS: Final = 10
"""Each Byzantine leader in a row doubles the time-out. Estimates allow for at most this many."""
BRIEF_DOUBLINGS: Final = 3
"""The doublings that a brief watch allows for. They take about half a minute by default."""
CANDIDATES: Final = 4
"""Maximum number of the scenario's freezes, or of its bids, that are considered as the target.
The first one that the ledger accepts in a run without an attack is chosen."""
MAX_CONTEXT: Final = 500
"""An excerpt with more steps than this leaves out the generated payments and trades."""
BULK: Final = (*TRANSFERS, "PAYMENT_", "DVP_", "CREDIT_")
"""The prefixes of the types of those payments and trades. DVP is delivery versus payment."""
OPENING: Final = ("DAY_OPEN", "FX_FIX")
"""The transactions that begin a business day. They move no money."""
BIDS: Final = types_of("bid")
PAYING_ROLES: Final = ("dealer", EXCHANGE, "investor", CENTRAL_BANK)
REVOCABLE: Final = ("LICENSED", "SUSPENDED")
ADDED_BANKS: Final = ("added-bank-a", "added-bank-b", "added-bank-c")
ADDED_UNITS: Final = 1_000_000
"""The cash of each bank that is added to a market without payers, in major units."""


class Purse(NamedTuple):
    """A party's spendable balance, and up to two accounts of others to which it can be paid."""

    source: Account
    money: Money
    payees: tuple[Account, ...]

    def payment(self, excerpt: Excerpt, payee: int = 0, *, parts: int = 1) -> Step:
        """A step that pays the balance, or one of ``parts`` equal parts of it."""
        body = Transfer(
            source=self.source.id,
            target=self.payees[payee].id,
            amount=replace(self.money, amount=self.money.amount // parts),
            travel_hash=bytes(32),  # large payments need a hash of data on both parties
        )
        return excerpt.send(self.source.owner, body)

    @property
    def subject(self) -> Subject:
        """The payer, amount and payees, for the report on the attack."""
        payees = tuple(account.owner for account in self.payees)
        return Subject(self.source.owner, self.money.amount, self.money.asset, payees)


class TargetFreeze(NamedTuple):
    """A freeze order to attack, and the balance that it should freeze."""

    excerpt: Excerpt
    order: Step
    purse: Purse


class TargetBid(NamedTuple):
    """A rival's bid, which is sent ``slack_us`` before its deadline."""

    excerpt: Excerpt
    bid: Step
    subject: Subject
    slack_us: int


class TargetLicence(NamedTuple):
    """A member (``firm``) whose licence can be revoked. It has ``state`` after the excerpt."""

    excerpt: Excerpt
    firm: str
    state: str


def require_attackable(scenario: Scenario) -> None:
    """Raises ``Refused`` unless the scenario has assets and a shipped protocol."""
    if not has_assets(scenario):
        raise Refused(f'{scenario.name} has no assets to attack; "chainsim new" writes a market')
    if scenario.consensus.protocol not in PROTOCOLS:
        raise Refused(
            "attack doesn't work with a protocol of your own, whose thresholds are unknown; "
            "use explore, or --set consensus.protocol=pbft"
        )


class AttackedMarket:
    """The user's scenario, prepared for attacks: its faults are removed, and parties that an attack
    needs are added. ``who`` selects the coalition's members. If the scenario plans to change its
    consensus settings, the attacks meet the last ones, unless its validators change too: the first
    validators may never have had those settings."""

    def __init__(self, scenario: Scenario, who: Sequence[str]) -> None:
        self._keys: Final = Keys(scenario.seed, scenario.consensus.signatures)
        self.genesis: Final = make_genesis(scenario, self._keys)
        # Excerpts leave out admissions, so no step can go through a node that joins later.
        steps = self._planned(without_lost_entry_nodes(scenario))
        self.plan: Final = sorted(steps, key=lambda step: (step.at_us, phase_of(step)))
        # ``sittings`` covers the changes by faults and verbs, but not those by scripts.
        is_scripted = any(map(self.changes_validators, self.plan))
        self.has_later_validators: Final = is_scripted or len(list(sittings(scenario))) > 1
        retunings = [] if self.has_later_validators else retuned_scenarios(scenario)
        self.is_retuned: Final = bool(retunings)
        scenario = retunings[-1].scenario if retunings else scenario
        self.scenario: Final = scenario
        self.members: Final = Members(scenario, who)
        self.added: Final[list[str]] = []
        """The ids of the parties that were added for the attacks."""
        # The scenario on which all excerpts are built.
        self.base = replace(
            under_rules(scenario, rules_version(scenario)),
            # The list of leaders may name a validator that joins later, which excerpts leave out.
            consensus=replace(
                scenario.consensus,
                leaders=self.members.leaders if self.members.has_leader_list else None,
            ),
            description="",
            tags=(),
            faults=(),
            expect=Expect(
                safety="ignore", liveness="ignore", beside="undisturbed", refusals="report"
            ),
            skip_idle=True,
            explore=None,
            warnings=None,
        )

        tuning = scenario.consensus
        self.block_us: Final = max(tuning.block_interval, conduct(scenario).empty_block_us or 0)
        self.step_us: Final = 5 * SECOND_US + 2 * self.block_us
        """A generous estimate of the time to execute a request that no member attacks."""
        self.reaction_us: Final = min(SECOND_US, tuning.request_timeout // 2)
        timeout_us = max(tuning.request_timeout, tuning.view_change_timeout) + self.block_us
        leaders = min(len(self.members.seated), self.members.tolerated, MAX_DOUBLINGS)
        self.delay_us: Final = timeout_us << (leaders + 1)
        """A generous estimate of the time to replace up to f members as leaders, in turn."""
        # A change of the validator set takes effect only at a later checkpoint.
        epoch_us = (tuning.window + tuning.checkpoint_interval) * self.block_us
        self.watch_us: Final = max(MIN_WATCH_US, self.delay_us + 2 * epoch_us)
        """The time for which a run goes on after the attacked request."""
        brief_delay_us = timeout_us << (min(leaders, BRIEF_DOUBLINGS) + 1)
        self.brief_watch_us: Final = max(MIN_WATCH_US, brief_delay_us + 2 * epoch_us)
        """Replaces ``watch_us`` in a run that needn't wait for all members to lose the lead."""

    @cached_property
    def names(self) -> dict[str, str]:
        """The full names of the parties and nodes that have one, by id."""
        names = {node.id: node.name for node in ledger_nodes(self.scenario) if node.name}
        names |= {party.id: party.name for party in self.genesis.parties if party.name}
        return distinct_names(names)

    @cached_property
    def assumed_roles(self) -> dict[str, str]:
        """Node id -> ledger role, for members and exchanges that the scenario declares only as
        nodes.

        Without this, a licensor's validator would look powerless just because its party is missing.
        """
        stated = {party.id for party in merged_genesis(self.scenario).parties}
        roles = {}
        for node in ledger_nodes(self.scenario):
            role = PARTY_ROLES.get(node.role, "validator")
            matters = node.id in self.members.parties or role == EXCHANGE
            if matters and node.id not in stated and role != "validator":
                roles[node.id] = role
        return roles

    @cached_property
    def powers(self) -> Powers:
        """What the members can do as ordinary parties, by signing transactions."""
        parties = {party.id: party for party in self.genesis.parties}
        for id_, role in self.assumed_roles.items():
            licence = "LICENSED" if role == EXCHANGE else "NONE"
            parties[id_] = replace(parties[id_], role=role, licence=licence)
        genesis = replace(self.genesis, parties=tuple(parties.values()))
        return Powers(genesis, self.members.parties, self.plan, self.names)

    def _planned(self, scenario: Scenario) -> Iterator[Submission]:
        """Yield the scenario's steps, except those of workloads that generate steady load."""
        plans = workload_plans(scenario, self.genesis, self._keys)
        for workload, plan in zip(scenario.workload, plans, strict=True):
            if not isinstance(workload, Steady):
                yield from plan

    def changes_validators(self, step: Submission) -> bool:
        """Whether a planned step may change the validator set."""
        body = decode_body(step.operation)
        if isinstance(body, LicenceSet):
            return body.state == "REVOKED" and body.party in self.genesis.committee
        return step.type == "VALIDATOR_UPDATE"

    def _excerpt(self, at_us: int, before_us: int, without: Submission | None = None) -> Excerpt:
        """The excerpt for an attack at ``at_us``: the steps before ``before_us``, except
        ``without``."""
        steps = [step for step in self.plan if step.at_us < before_us and step is not without]
        if len(steps) > MAX_CONTEXT:
            steps = [step for step in steps if not self._is_bulk(step)]
        # The results describe the initial validator set, so steps that change it are left out. If
        # such a step belongs to a verb, ``_complete_verbs`` drops that entire verb.
        steps = [step for step in steps if not self.changes_validators(step)]
        # The results describe the settings of the base, which a change would undo.
        steps = [step for step in steps if step.type != "SETTINGS_UPDATE"]
        script = tuple(step_of(step, self._keys) for step in steps if step.verb is None)
        return Excerpt(script, at_us, tuple(_complete_verbs(steps)))

    def _is_bulk(self, step: Submission) -> bool:
        workload = self.scenario.workload[step.workload or 0]
        return step.type.startswith(BULK) and not isinstance(workload, Script)

    def undisturbed(self, excerpt: Excerpt, *steps: Step) -> ExcerptRun:
        """Run an excerpt without any attack."""
        times_us = [step.at for step in excerpt.context] + [verb.at or 0 for verb in excerpt.verbs]
        last_us = max(times_us, default=0)
        text = excerpt.text(self.base, steps, max(0, last_us - excerpt.at_us) + self.watch_us)
        return ExcerptRun(text, self.members.validators, excerpt.at_us)

    def outsiders(self, *roles: str) -> list[str]:
        """The parties of these ledger roles outside the coalition, the most exposed first."""
        return self.members.others(
            party.id for party in self.genesis.parties if party.role in roles
        )

    def _add(self, id_: str, role: str, *accounts: AccountSpec) -> None:
        """Add a party with these accounts to the scenario of the excerpts."""
        cities = {seat.id: seat.city for seat in seats(self.scenario)}
        party = PartySpec(id=id_, role=role, city=cities.get(id_, cities[self.members.honest[0]]))
        spec = self.base.genesis
        spec = replace(spec, parties=(*spec.parties, party), accounts=(*spec.accounts, *accounts))
        self.base = replace(self.base, genesis=spec)
        self.added.append(id_)

    @cached_property
    def licensor(self) -> str:
        """A licensor outside the coalition, which is added if the market has none."""
        if known := self.outsiders(LICENSOR):
            return known[0]
        stated = {party.id for party in self.scenario.genesis.parties}
        # If a licensor runs a validator but has no party yet, give the new party that id.
        free = set(self.outsiders("validator")) - stated
        seated = (seat.id for seat in seats(self.scenario) if seat.role == "licensor")
        id_ = next((id_ for id_ in seated if id_ in free), "added-licensor")
        self._add(id_, "licensor")
        return id_

    @cached_property
    def opening(self) -> Excerpt:
        """The excerpt for an attack at the start of business, before any balance has changed."""
        business = (step.at_us for step in self.plan if step.type not in OPENING)
        first_us = next(business, 2 * SECOND_US)
        context = self._excerpt(first_us, first_us).context
        quiet_us = max((step.at for step in context), default=0) + self.step_us
        return Excerpt(context, max(first_us, quiet_us))

    @cached_property
    def purses(self) -> list[Purse]:
        """Outsiders' opening cash balances that can be paid to two other parties, most exposed
        first.

        For each degree of exposure, only the largest balance is taken. If the scenario has no such
        balance, banks are added."""
        if purses := self._spendable_purses():
            return purses
        currency = self.genesis.currency
        minor = ADDED_UNITS * self.genesis.minor_per_unit(currency)
        cash = amount(minor, currency, decimals=dict(self.genesis.decimals)).replace(",", "")
        for bank in ADDED_BANKS:
            self._add(bank, "bank", AccountSpec(id=f"{bank}/cash", owner=bank, balance=(cash,)))
        return self._spendable_purses()

    def _spendable_purses(self) -> list[Purse]:
        """Find the ``purses``, and confirm in a run that each can pay half to both its payees."""
        ledger, members = self.undisturbed(self.opening).ledger, self.members
        largest: dict[tuple[bool, bool], tuple[Account, Money]] = {}
        for account, money in _holdings(ledger):
            if money.asset in self.genesis.currencies and account.owner not in members.parties:
                largest.setdefault(members.exposure(account.owner), (account, money))
        purses = []
        for exposure in sorted(largest, reverse=True):
            purse = self._purse(ledger, *largest[exposure])
            if len(purse.payees) < 2 or purse.money.amount < 2:
                continue
            halves = (purse.payment(self.opening, payee, parts=2) for payee in (0, 1))
            run = self.undisturbed(self.opening, *halves)
            if run.success(0) and run.success(1):
                purses.append(purse)
        return purses

    def _purse(self, ledger: Ledger, source: Account, money: Money) -> Purse:
        """Make a purse with up to two payees. Holders of the asset come first, then members."""

        def rank(account: Account) -> tuple[bool, bool]:
            is_member = account.owner in self.members.parties
            return not ledger.balance(account.id, money.asset), not is_member

        payees: dict[str, Account] = {}
        for account in sorted(ledger.values(kinds.ACCOUNT), key=rank):
            if account.owner != source.owner and _may_trade(ledger, account):
                payees.setdefault(account.owner, account)
        return Purse(source, money, tuple(payees.values())[:2])

    @cached_property
    def own_freeze(self) -> TargetFreeze | None:
        """The first freeze in the user's scenario that blocks an otherwise spendable balance."""
        authorities = self.outsiders(LICENSOR, CENTRAL_BANK)
        exposed = list(filter(self.members.serve, authorities)) or authorities
        orders = [step for step in self.plan if step.type == "FREEZE" and step.party in exposed]
        for planned in orders[:CANDIDATES]:
            body = decode_body(planned.operation)
            if not isinstance(body, FreezeOrder):
                continue
            excerpt = self._excerpt(planned.at_us, planned.at_us)
            order = excerpt.send(planned.party, body)
            purse = self._purse_frozen_by(body, self.undisturbed(excerpt).ledger)
            if purse is None or not purse.payees:
                continue
            steps = (order, purse.payment(excerpt))
            if all(self.undisturbed(excerpt, step).success(0) for step in steps):
                return TargetFreeze(excerpt, order, purse)
        return None

    def _purse_frozen_by(self, order: FreezeOrder, ledger: Ledger) -> Purse | None:
        """The first balance that a freeze order covers, as a purse."""
        for account, money in _holdings(ledger):
            is_named = account.id == order.account or account.owner == order.party
            if is_named and (order.amount is None or order.amount.asset == money.asset):
                return self._purse(ledger, account, money)
        return None

    def freeze(self) -> TargetFreeze:
        """The scenario's own freeze, or else an invented one, by the most exposed authority."""
        if self.own_freeze:
            return self.own_freeze
        authorities = self.outsiders(LICENSOR, CENTRAL_BANK) or [self.licensor]
        purse = self.purses[0]
        body = FreezeOrder(party=purse.source.owner, order="demonstration")
        return TargetFreeze(self.opening, self.opening.send(authorities[0], body), purse)

    def licensed_member(self) -> TargetLicence | None:
        """A member with a licence to revoke: from the genesis, or else from a planned step."""
        for firm in self.genesis.parties:
            is_licensed = firm.role == EXCHANGE and firm.licence in REVOCABLE
            if is_licensed and firm.id in self.members.seated:
                return TargetLicence(self.opening, firm.id, firm.licence)
        for step in self.plan:
            body = decode_body(step.operation)
            if not isinstance(body, LicenceSet):
                continue
            if body.state != "LICENSED" or body.party not in self.members.seated:
                continue
            # Include the step's whole verb, and allow time for its steps to execute one by one.
            steps = [other for other in self.plan if step.verb and other.verb == step.verb]
            steps = steps or [step]
            last_us = steps[-1].at_us
            excerpt = self._excerpt(last_us + len(steps) * self.step_us, last_us + 1)
            granted = self.undisturbed(excerpt).ledger.get(kinds.PARTY, body.party)
            if granted and granted.licence in REVOCABLE:
                return TargetLicence(excerpt, granted.id, granted.licence)
        return None

    @cached_property
    def rival_bids(self) -> list[Submission]:
        """The planned bids of outsiders. The bid that the verb ``issue`` makes doesn't count,
        because its auction has no other bidder and no closing time."""
        bids = (step for step in self.plan if step.type in BIDS and step.verb is None)
        return [bid for bid in bids if bid.party not in self.members.parties]

    def bid(self) -> TargetBid | None:
        """The valid bid of a rival that is easiest to keep out; None if none was found."""
        auctions: dict[str, AuctionOpen] = {}
        closes_us: dict[str, int] = {}
        for step in self.plan:
            body = decode_body(step.operation)
            if isinstance(body, AuctionOpen):
                auctions.setdefault(body.id, body)
            elif isinstance(body, AuctionClose):
                closes_us.setdefault(body.auction, step.at_us)
        # The bids that are sent in time, each as (bid, time to its deadline, series).
        timely = []
        for planned in self.rival_bids:
            auction = auctions.get(getattr(decode_body(planned.operation), "auction", ""))
            if auction is None:
                continue
            deadline_us = closes_us.get(auction.id, self.scenario.duration)
            if auction.closes_at_us and planned.type != "BID_REVEAL":
                deadline_us = min(deadline_us, auction.closes_at_us)
            if planned.at_us < deadline_us and planned.expect_code in ("", OK):
                timely.append((planned, deadline_us - planned.at_us, auction.series))
        # Prefer bidders who send through a member's node, then bids that are close to their
        # deadline. Slack beyond ``delay_us`` makes no difference, so among those the earliest bid
        # comes first, which has the shortest excerpt.
        timely.sort(
            key=lambda bid: (not self.members.serve(bid[0].party), min(bid[1], self.delay_us))
        )
        for planned, slack_us, series in timely[:CANDIDATES]:
            excerpt = self._excerpt(planned.at_us, planned.at_us + slack_us + 1, planned)
            bid = step_of(planned, self._keys)
            if self.undisturbed(excerpt, bid).success(0):
                # A sealed bid shows no amount.
                face = getattr(decode_body(planned.operation), "amount", 0)
                return TargetBid(excerpt, bid, Subject(planned.party, face, series), slack_us)
        return None


def _complete_verbs(steps: Sequence[Submission]) -> Iterator[Verb]:
    """Yield the verbs whose transactions are all among ``steps``, each with its planned time."""
    times_us: dict[PlannedVerb, list[int]] = defaultdict(list)
    for step in steps:
        if (
            step.verb and step.verb.first is None
        ):  # skip repeats of an earlier verb; they do nothing
            times_us[step.verb].append(step.at_us)
    for verb, step_times_us in times_us.items():
        if len(step_times_us) == verb.length:
            yield replace(verb.spec, at=step_times_us[0], wait=verb.wait, expect_code=ANY_CODE)


def _may_trade(ledger: Ledger, account: Account) -> bool:
    """Whether the account, its owner and its custodian are all verified and allowed to pay."""
    for id_ in filter(None, (account.owner, account.custodian)):
        party = ledger.get(kinds.PARTY, id_)
        if party is None or party.role not in PAYING_ROLES or not party.verified:
            return False
        if party.role == EXCHANGE and party.licence != "LICENSED":
            return False
    return account.verified


def _holdings(ledger: Ledger) -> Iterator[tuple[Account, Money]]:
    """The free balances that their owners may pay away: the home currency first, then by size."""
    home = ledger.genesis.currency
    # A row is (account, asset, balance).
    ranked = sorted(ledger.holdings(), key=lambda row: (row[1] != home, -row[2].free, row[:2]))
    for id_, asset, balance in ranked:
        account = ledger.get(kinds.ACCOUNT, id_)
        if account and balance.free and _may_trade(ledger, account):
            yield account, Money(asset, balance.free)

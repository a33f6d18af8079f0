"""Puts the findings of ``chainsim attack`` into sentences, for the terminal and the report.

That command asks what a coalition of dishonest institutions could do to a network. "They" are the
coalition's *members*, and their *seats* are the validators that they run. It tries a list of goals,
such as halting the ledger: a ``row`` is the result for one goal, and ``seen`` is what the simulated
attack showed. A row *is open* if its goal applies and has not been ruled out. An *order* is a
transaction against someone, such as a freeze or a removal. The *suspect* is the party to be frozen,
which tries to pay first. *Powers* are harms that need no validator, because the members' roles on
the ledger permit them. An *entry node* is a node through which a party sends its requests.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from chainsim.results.figures.validators.coalitions import Prospect
from chainsim.studies.attack.powers import SAME_EFFECT
from chainsim.studies.attack.values import (
    Aim,
    Answer,
    AttackFindings,
    Demonstration,
    GoalResult,
    Means,
    Power,
    PowerStep,
    Subject,
    Untried,
)
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.moments import clock_of
from chainsim.support.text.names import names
from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.scales import spoken
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.codes import OK
from scenarios.schema import Scenario
from scenarios.support import shell

LABELS: Final = {
    Aim.HALT: "halt the ledger",
    Aim.VETO_FREEZE: "keep a freeze out",
    Aim.DELAY_FREEZE: "delay a freeze",
    Aim.VETO_BID: "keep a bid out",
    Aim.SPEND_TWICE: "spend money twice",
    Aim.FAKE_PAYMENT: "fake a payment",
    Aim.SURVIVE_VOTE: "survive a vote",
    Aim.SURVIVE_REVOCATION: "survive revocation",
    Aim.EXPEL: "expel a validator",
    Aim.FORGE: "steal by forgery",
}
UNTRIED: Final = {
    Untried.NO_BID: "no rival bids in this scenario",
    Untried.NO_LICENCE: "no member has a licence to revoke",
    Untried.OWN_LICENSOR: "they can act as the licensor",
    Untried.QUORUM: "a quorum can certify any state",
    Untried.ROLE: "their roles permit it; see below",
    Untried.OTHER_SET: "their roles can change the validators",
    # A member is the entry node of the party that opens the day or the auction.
    Untried.OPERATOR: "they could block a day's or auction's start",
    Untried.NO_TOLERANCE: "the protocol trusts every validator",
    Untried.FAILS_ANYWAY: "the request fails even without an attack",
    Untried.INTERRUPTED: "the test stopped before this attack",
}
POWERS: Final = {
    Power.MINT: "create money",
    Power.ISSUE: "issue more debt",
    Power.EXCEED_CAP: "issue beyond the cap",
    Power.FORCE_TRANSFER: "seize a holding",
    Power.REPLACE_KEYS: "take a party's key",
    Power.DRAIN_TREASURY: "drain the treasury",
    Power.REDEEM_EARLY: "redeem debt early",
    Power.SPEND_FOR_CUSTOMERS: "invest customers' cash",
    Power.SELL_FOR_CUSTOMERS: "sell customers' bonds",
    Power.FREEZE: "freeze a party",
    Power.REVOKE: "bar a party",
    Power.BLOCK_CUSTOMERS: "block their customers",
    Power.STOP_REPAYMENT: "stop repayments",
    Power.PAUSE: "pause the market",
    Power.FREEZE_ALL: "freeze every trader",
    Power.WITHHOLD_DAYS: "keep the next day closed",
    Power.CROWD_QUEUE: "fill the payment queue",
    Power.EXPEL_EXCHANGES: "expel exchanges",
    Power.CHOOSE_VALIDATORS: "choose the validators",
    Power.INVENT_CUSTOMERS: "invent customers",
}
LESSER: Final = {
    Power.EXCEED_CAP: (Power.ISSUE,),
    Power.FORCE_TRANSFER: (
        Power.REPLACE_KEYS,
        Power.DRAIN_TREASURY,
        Power.SPEND_FOR_CUSTOMERS,
        Power.SELL_FOR_CUSTOMERS,
    ),
    Power.DRAIN_TREASURY: (Power.REDEEM_EARLY,),
    Power.FREEZE_ALL: (Power.FREEZE, Power.BLOCK_CUSTOMERS, Power.STOP_REPAYMENT),
    Power.PAUSE: (Power.FREEZE_ALL, Power.REVOKE, Power.WITHHOLD_DAYS, Power.CROWD_QUEUE),
    Power.CHOOSE_VALIDATORS: (Power.EXPEL_EXCHANGES, Power.INVENT_CUSTOMERS, Power.ISSUE),
}
"""Power -> lesser powers. To fit on a screen, the summary omits those if it lists the greater."""


class AttackWording:
    """Words the findings for one coalition. Parties without ``full_names`` are named by id."""

    def __init__(
        self,
        findings: AttackFindings,
        scenario: Scenario,
        full_names: Mapping[str, str] | None = None,
    ) -> None:
        self._names: Final = full_names or {}
        self.findings: Final = findings
        self.clock: Final = clock_of(scenario)
        self._units: Final = scenario_units(scenario)
        self._honest_seats: Final = len(findings.validators) - len(findings.members)

    def _name(self, id_: str) -> str:
        return self._names.get(id_, id_)

    def title(self) -> str:
        """The members and their share of the seats."""
        members = list(map(self._name, self.findings.members))
        count = len(self.findings.validators)
        who = join_with_and(members) if len(members) <= 4 else names(members)
        verb = "holds" if len(members) == 1 else "hold"
        share = f"{len(members)} of {plural(count, 'seat')}"
        if leaders := self.findings.leaders:
            held = len(set(leaders).intersection(self.findings.members))
            share += f", and {held} of the {len(leaders)} that may lead"
        return f"{who} {verb} {share}."

    def verdict(self) -> str:
        """The headline: the tolerated number of faults, the quorum, and the goals reached."""
        findings = self.findings
        if findings.remedy is None:  # only a protocol without Byzantine tolerance has no remedy
            return "Raft tolerates only crashes: one dishonest validator voids all guarantees."
        goals = [row for row in findings.goals if row.is_applicable]
        reached = sum(row.answer is Answer.YES for row in goals)
        undecided = sum(row.is_open for row in goals) - reached
        rest = f", maybe {undecided} more" if undecided else ""
        return (
            f"{findings.protocol.upper()} tolerates {findings.tolerated}, and a block needs "
            f"{findings.quorum}. They reach {reached} of {len(goals)} goals{rest}."
        )

    def cells(self, row: GoalResult) -> tuple[str, str, str, str]:
        """A goal's label, the seats that it needs, its answer, and what happened."""
        needs = "-" if row.needs is None else str(row.needs)
        answer = "YES" if row.answer is Answer.YES else row.answer.value
        return LABELS[row.goal], needs, answer, self._outcome_cell(row)

    def _outcome_cell(self, row: GoalResult) -> str:
        """The last cell of a row: what the run showed, or why there was none."""
        seen = row.demonstration
        if row.untried is Untried.ROLE:
            for power in SAME_EFFECT[row.goal]:
                if power in self.findings.powers:
                    return f"they can {POWERS[power]}"
        if row.untried is not None:
            return UNTRIED[row.untried]
        assert seen is not None
        if seen.reached:
            how = ", through their entry node" if row.means is Means.ENTRY_NODE else ""
            return self._describe_success(row, seen) + how
        if seen.reached is None:
            return f"the run was undecided after {long_duration(seen.watched_us)}"
        if not seen.attacked:
            return "they got no chance to attack in these runs"
        if row.prospect is Prospect.IMPOSSIBLE:
            return self._describe_failure(row, seen)
        return "this attempt failed; another could succeed"

    def _money(self, subject: Subject) -> str:
        asset, units = subject.asset, self._units
        return spoken(subject.amount, asset, units.series.get(asset, ""), units.decimals)

    def _describe_success(self, row: GoalResult, seen: Demonstration) -> str:
        party, watched = self._name(seen.subject.party), long_duration(seen.watched_us)
        others, quorum = self._honest_seats, self.findings.quorum
        match row.goal:
            case Aim.HALT | Aim.VETO_FREEZE if others < quorum:
                # Such a run is brief, so its length is no evidence. No wait could end the attack.
                blocked = "payment" if row.goal is Aim.HALT else "freeze"
                return f"no {blocked}: {plural(others, 'other')}, but a quorum is {quorum}"
            case Aim.HALT:
                return f"{party} still could not pay after {watched}"
            case Aim.VETO_FREEZE:
                return f"{party} was still not frozen after {watched}"
            case Aim.DELAY_FREEZE:
                took = "" if seen.wait_us is None else f"it {_wait_phrase(seen)}; "
                return f"{took}{party} moved {self._money(seen.subject)} first"
            case Aim.VETO_BID:
                size = f" for {self._money(seen.subject)}" if seen.subject.amount else ""
                return f"{party}'s bid{size} missed the auction"
            case Aim.SPEND_TWICE:
                payees = join_with_and(list(map(self._name, seen.subject.payees)))
                return f"{party} paid the same {self._money(seen.subject)} to {payees}"
            case Aim.FAKE_PAYMENT:
                return f"{party} was falsely told that it had paid {self._money(seen.subject)}"
            case Aim.SURVIVE_VOTE | Aim.SURVIVE_REVOCATION:
                return f"{party} stayed: {self._why_seated(row, seen)}"
            case Aim.EXPEL:
                return f"they voted {party} out"
            case Aim.FORGE:
                return f"a forgery took {self._money(seen.subject)} from {party}"

    def _why_seated(self, row: GoalResult, seen: Demonstration) -> str:
        """Say why a member kept its seat, despite a vote or the revocation of its licence."""
        if row.means is Means.SMALLEST_SET:
            return "four seats must remain"
        if row.goal is Aim.SURVIVE_VOTE and self._honest_seats < self.findings.quorum:
            return f"{self._honest_seats} of {self.findings.quorum} signatures"
        return "the change never took effect" if seen.code else "the order was kept out"

    def _describe_failure(self, row: GoalResult, seen: Demonstration) -> str:
        party = self._name(seen.subject.party)
        match row.goal:
            case Aim.HALT:
                return f"{party}'s payment {_wait_phrase(seen)}"
            case Aim.VETO_FREEZE:
                return f"the order against {party} {_wait_phrase(seen)}"
            case Aim.DELAY_FREEZE:
                return f"the order {_wait_phrase(seen)}, and the money stayed"
            case Aim.VETO_BID:
                return f"{party}'s bid {_wait_phrase(seen)}, and was in time"
            case Aim.SPEND_TWICE:
                return f"{party}'s two payments did not both succeed"
            case Aim.FAKE_PAYMENT:
                return f"{party}'s real payment {_wait_phrase(seen)}"
            case Aim.SURVIVE_VOTE | Aim.SURVIVE_REVOCATION:
                return f"{party} was removed; the order {_wait_phrase(seen)}"
            case Aim.EXPEL:
                count = len(self.findings.members)
                return f"{party} stayed: {count} of {self.findings.quorum} signatures"
            case Aim.FORGE if not self.findings.may_lead:
                return "they may not lead, so they proposed no forgery"
            case Aim.FORGE:
                return f"the ledger refused a forgery in {party}'s name"

    def alarms(self) -> Iterator[str]:
        """Yield warnings that the table of results may be wrong or incomplete."""
        for row in self.findings.goals:
            if row.is_contradiction:
                yield (
                    f"They could {LABELS[row.goal]}, which should be impossible. This is a bug in "
                    f"chainsim; please report it with {row.goal}.toml."
                )
        if self.findings.changes_validators:
            yield (
                "The scenario changes its validators. These answers hold only for the first set, "
                "with the first settings."
            )
        if self.findings.assumes_last_settings:
            yield "The scenario changes its settings. These answers assume the last ones."

    def remarks(self) -> Iterator[str]:
        """Yield sentences on whether the successful attacks leave signed proof of guilt, and on
        what the members can read."""
        findings = self.findings
        successes = [row for row in findings.goals if row.answer is Answer.YES]
        proofs = [
            f"{len(row.demonstration.convicted)} of them if they {LABELS[row.goal]}"
            for row in successes
            if row.demonstration and row.demonstration.convicted
        ]
        if proofs:
            yield (
                f"Signed votes convict {join_with_and(proofs)}; no other success leaves such proof."
            )
        elif successes:
            yield "No success left signed proof that convicts a member."
        bids = ", and open bids before the close" if findings.has_open_bids else ""
        yield f"They can read all balances and orders{bids}."

    def powers(self) -> Iterator[str]:
        """Yield sentences on the powers of the members' keys, and on an investor's risk."""
        shown = {evidence.power: evidence.subject for evidence in self.findings.evidence}
        if not shown:
            yield f"With their keys alone, none of the {len(POWERS)} known ways to do harm worked."
            return
        lesser = {power for greater in shown for power in LESSER.get(greater, ())}
        main = [POWERS[power] for power in shown if power not in lesser]
        yield f"With their keys alone, they can {join_with_and(main)}."
        if Power.FREEZE not in shown:
            return
        harms = ["freeze its accounts"]
        if Power.STOP_REPAYMENT in shown:
            harms.append("stop its repayment")
        taken = shown.get(Power.FORCE_TRANSFER) or shown.get(Power.REPLACE_KEYS)
        if taken:
            harms.append(f"take its {self._money(taken) if taken.amount else 'holdings'}")
        investor = self._name((taken or shown[Power.FREEZE]).party)
        yield f"An investor such as {investor} must trust them: they can {join_with_and(harms)}."

    def evidence(self) -> Iterator[tuple[str, list[str]]]:
        """Yield each power with the transactions that showed it."""
        for evidence in self.findings.evidence:
            lines = list(map(self._step, evidence.steps))
            # Abbreviate long series of queued payments and of opened days.
            if evidence.power is Power.CROWD_QUEUE:
                first = [step.type for step in evidence.steps].index("PAYMENT_QUEUE")
                lines[first + 1 : -1] = ["they repeat this until the queue is full"]
            days = sum(step.type == "DAY_OPEN" for step in evidence.steps)
            if evidence.steps[-1].type == "RATE_FIX" and days > 2:
                lines[-days:-1] = ["further days open, until the coupon can be fixed"]
            yield POWERS[evidence.power], lines

    def _step(self, step: PowerStep) -> str:
        line = step.line
        if cosigners := list(map(self._name, step.signers[1:])):
            line += f", co-signed by {join_with_and(cosigners)}"
        if step.code != OK:
            return f"{line}, and is refused ({step.code})"
        return line if step.is_theirs else f"{line} (ordinary business)"

    def remedy(self) -> Iterator[str]:
        """Yield the recommended changes, and then the harms that remain however few seats the
        members have."""
        findings, remedy = self.findings, self.findings.remedy
        if remedy is None:
            yield 'Set consensus.protocol to "pbft" or "qbft", and ask again.'
            return
        share = f"{remedy.max_seats} of the {plural(len(findings.validators), 'seat')}"
        if findings.holds_all_leaders:
            yield "They hold all leaders, so add others to consensus.leaders."
        if remedy.add_validators:
            added = plural(remedy.add_validators, "independent validator")
            kept = f" but {remedy.max_seats}" if remedy.max_seats else ""
            yield f"Reassign all{kept} of their seats, or add {added}."
        else:
            yield f"Keep them at no more than {share}."
        # Newer rules of the ledger (``joint_admission``) limit whom they can register.
        if self._uses_own_party and findings.rules_version < RuleSet.joint_admission.since:
            yield "Ask again with genesis.rules_version = 8, which limits whom they can register."
        if remedy.is_reversible:
            yield "That may not last, because their roles can shrink a set of over four validators."
        if remedy.quorum_replies:
            yield 'clients.replies = "quorum" stops the faked payment.'
        if any(row.is_open and row.means is Means.SMALLEST_SET for row in findings.goals):
            yield "Removing a member needs at least five validators."
        if findings.dependants:
            dependants = names(list(map(self._name, findings.dependants)))
            nodes = names(list(map(self._name, findings.entry_nodes)))
            yield f"Take {nodes} out of the entry nodes (via) of {dependants}."
        harms = ["a delay"] if findings.may_lead else []
        if findings.powers:
            harms.append("the use of their roles")
        yield f"No number of seats prevents {_join_with_or([*harms, 'a lying entry node'])}."
        if findings.leader_remedy:
            goals = _join_with_or([LABELS[goal] for goal in findings.leader_remedy.prevents])
            yield f"With only others as leaders, they could no longer {goals}:"

    def leader_option(self) -> str:
        """The ``--set`` option that follows the last sentence of ``remedy``. It restricts who may
        lead; empty if no such restriction would help."""
        remedy = self.findings.leader_remedy
        return f"--set {shell.quote(remedy.setting)}" if remedy else ""

    @property
    def _uses_own_party(self) -> bool:
        """Whether a power needs an institution that the members registered themselves."""
        return any(
            evidence.steps[0].type == "PARTY_REGISTER"
            for evidence in self.findings.evidence
            if evidence.power in (Power.MINT, Power.FORCE_TRANSFER, Power.PAUSE)
        )

    def assumptions(self) -> Iterator[str]:
        """Yield sentences on the differences between the attacks' runs and the user's scenario."""
        findings = self.findings
        if any(row.demonstration for row in findings.goals):
            added = [f"the party {party}" for party in findings.added_parties]
            if not findings.has_own_freeze:
                added.append("a freeze")
            yield f"The runs add {join_with_and([*added, 'payments', 'removals'])}."
            yield "They leave out the scenario's faults, steady load and later business."
            lead = "No member may lead"
            if findings.may_lead:
                lead = "The leaders are rotated so that a member leads"
            yield (
                f"{lead}, and the suspect pays "
                f"{long_duration(findings.reaction_us)} after a member sees the freeze."
            )
        if any(row.means is Means.ENTRY_NODE for row in findings.goals):
            yield "A party that has a member among its entry nodes is assumed to use it."
        if findings.powers and findings.assumed_roles:
            nodes = names(list(map(self._name, findings.assumed_roles)))
            # A node without a party on the ledger was tried as a party with that node's role.
            yield f"Nodes that are no parties get the rights of their roles: {nodes}."
        # The trial of an auction creates money to bid with, and needs the rule ``settlement_days``.
        if Power.MINT in findings.powers and findings.rules_version < RuleSet.settlement_days.since:
            yield "These rules are too old to try the misuse of auctions; assume that it works."
        if findings.unapplied_checks:
            yield "expect.checks is not applied."

    def limits(self) -> str:
        """The caveat that is printed with the table of answers."""
        return 'Delays are examples, and other attacks exist. "No" assumes no other fault or load.'


def _join_with_or(words: list[str]) -> str:
    """Join words as "a, b or c"."""
    return " or ".join(filter(None, (", ".join(words[:-1]), words[-1])))


def _wait_phrase(seen: Demonstration) -> str:
    return "never ran" if seen.wait_us is None else f"took {long_duration(seen.wait_us)}"

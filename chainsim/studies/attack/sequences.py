"""Attacks that a group of dishonest parties can try by merely signing transactions with its keys.

``powers.py`` runs them to find out which *powers* the group has, such as minting money or freezing
an account. Each attack is a ``Way``: a function that sends transactions to a ``Misuse``, a private
copy of the ledger. It returns a ``Subject`` with the party and amount that it hit (an empty name if
it hit everyone), or None if it failed. No attack looks up permissions; it just tries.

``trial.do`` signs with the group's keys, ``trial.send`` with the given ones, and ``trial.routine``
sends harmless business that outsiders may sign too. ``trial.opening`` is the state before the
attack, and its ``victims`` are sample holdings of parties outside the group.
"""

from collections.abc import Callable
from typing import Final

from chainsim.studies.attack import debt_sequences as debt
from chainsim.studies.attack.treasury_sequences import fix_high_coupon, overpay_colluder
from chainsim.studies.attack.trial import ORDER, Holding, Misuse, chosen_key
from chainsim.studies.attack.values import Power, Subject
from nodes.ledger import transactions as tx
from nodes.ledger.queues import queue_rules
from nodes.ledger.values.codes import E_CAP, E_FREE_BAL, OK
from nodes.ledger.values.records import MAX_AMOUNT, Party

Way = Callable[[Misuse], Subject | None]


def _mint(trial: Misuse) -> Subject | None:
    genesis = trial.ledger.genesis
    for currency in genesis.currencies:
        # A token's issuer has a limit, which may leave room for only a small amount.
        for minor in (1_000_000 * genesis.minor_per_unit(currency), 1):
            for party, account, _ in trial.opening.holdings:
                if trial.do(tx.CashMint(account=account, amount=tx.Money(currency, minor))):
                    return Subject(party.id, minor, currency)
    return None


def _force_transfer(trial: Misuse) -> Subject | None:
    target = trial.open_account(trial.keys)
    for party, account, money in trial.opening.victims:
        held = tx.Money(money.asset, min(money.amount, MAX_AMOUNT) or 1)
        if not money.amount:  # the account is empty now, but may receive money later
            trial.routine(tx.CashMint(account=account, amount=held))
        if trial.do(tx.ForcedTransfer(source=account, target=target, amount=held, order=ORDER)):
            return Subject(party.id, money.amount, money.asset)
    return None


def _replace_key(trial: Misuse) -> Subject | None:
    for party, _, money in trial.opening.victims:
        if trial.do(tx.KeyRecover(party=party.id, public_key=chosen_key("a theft"))):
            return Subject(party.id, money.amount, money.asset)
    return next(
        (Subject(id_) for id_ in trial.opening.others.values() if trial.take_key(id_)), None
    )


def _payment(trial: Misuse, holding: Holding) -> tx.Transfer:
    """Return a test of whether a holder can pay: a transfer to itself, involving no other party."""
    money = tx.Money(trial.ledger.genesis.currency, 1)
    return tx.Transfer(source=holding.account, target=holding.account, amount=money)


def _payable_holdings(trial: Misuse) -> list[Holding]:
    """Return one holding of each victim that the ledger allows to pay, even if it lacks funds."""
    payers: dict[str, Holding] = {}
    for victim in trial.opening.victims:
        if trial.execute([victim.party.id], _payment(trial, victim)) in (OK, E_FREE_BAL):
            payers.setdefault(victim.party.id, victim)
    return list(payers.values())


def _blocking_attack(order: Callable[[Party], tx.AnyBody | None]) -> Way:
    """Build an attack that sends the transaction ``order(victim)``, such as a freeze. The attack
    succeeds if the victim's payments are refused afterwards."""

    def block(trial: Misuse) -> Subject | None:
        for victim in _payable_holdings(trial):
            party, body = victim.party, order(victim.party)
            if body and trial.do(body) and trial.is_refused(party.id, _payment(trial, victim)):
                return Subject(party.id)
        return None

    return block


def _unverify_customer(party: Party) -> tx.AnyBody | None:
    """Return a revocation of the party's identity claim; None for a party that needs no claim."""
    is_vouched_for = party.custodian or not party.verified
    return tx.ClaimRevoke(subject=party.id, topic="identity") if is_vouched_for else None


def _freeze_all(trial: Misuse) -> Subject | None:
    payers = _payable_holdings(trial)
    for victim in payers:
        trial.do(tx.FreezeOrder(party=victim.party.id, order=ORDER))
        if not trial.is_refused(victim.party.id, _payment(trial, victim)):
            return None
    return Subject("") if payers else None


def _withhold_days(trial: Misuse) -> Subject | None:
    """Succeed if the group can open the next business day and no outsider can."""
    day = tx.DayOpen(date=trial.tomorrow)
    others = [party for party in trial.opening.others.values() if party not in trial.keys]
    if any(trial.execute([party], day) == OK for party in others):
        return None
    if others:
        trial.is_refused(others[0], day)  # records the refusal as a step of the attack
    return Subject("") if trial.do(day) else None


def _new_customer(trial: Misuse, firm: str) -> str | None:
    """Register an investor with the account ``ID/cash``, and return that id."""
    id_ = f"invented-{len(trial.keys)}"
    if not trial.send(
        [firm], tx.PartyRegister(id=id_, role="investor", public_key=chosen_key(id_))
    ):
        return None
    trial.keys.append(id_)
    return id_ if trial.send([firm], tx.AccountOpen(id=f"{id_}/cash", owner=id_)) else None


def _invent_customer(trial: Misuse) -> Subject | None:
    for firm in list(trial.keys):
        if customer := _new_customer(trial, firm):
            return Subject(customer)
    return None


def _crowd_queue(trial: Misuse) -> Subject | None:
    """Fill the payment queue with unfunded payments, until it has no room for a victim's."""
    members = trial.opening.members
    # The payments of the members' own customers don't count as harm.
    victims = [payer for payer in _payable_holdings(trial) if payer.party.custodian not in members]
    money = tx.Money(trial.ledger.genesis.currency, MAX_AMOUNT)
    sources = []

    def fill(party: str, account: str) -> bool:
        """Queue as many payments of a party as it may have waiting; True if all were accepted."""
        body = tx.PaymentQueue(
            source=account, target=victims[0].account, amount=money, travel_hash=bytes(32)
        )
        if not trial.send([party], body):
            return False
        sources.append(account)
        return trial.execute([party], body, queue_rules.MAX_WAITING_PER_PARTY - 1) == OK

    if not victims:
        return None
    signers = list(trial.keys)
    # Fill the queue from ever more invented customers, and then from the members' own accounts.
    for firm in signers:
        while customer := _new_customer(trial, firm):
            if not fill(customer, f"{customer}/cash"):
                break
    accounts = {holding.party.id: holding.account for holding in trial.opening.holdings}
    for signer in signers:
        fill(signer, accounts.get(signer) or trial.open_account([signer]))
    if not sources:
        return None
    # The harm is shown if a victim's payment is refused because the queue is full (``E_CAP``).
    for party, account, _ in victims:
        body = tx.PaymentQueue(
            source=account, target=sources[0], amount=money, travel_hash=bytes(32)
        )
        if trial.execute([party.id], body) == E_CAP and trial.is_refused(party.id, body):
            return Subject(party.id)
    return None


def _other_validators(trial: Misuse) -> list[str]:
    members = trial.ledger.configuration.members
    return [member.id for member in members if member.id not in trial.opening.members]


def revoke_licences(trial: Misuse) -> list[str]:
    """Revoke the licence of every other validator that can lose one, and return their ids."""
    revoked = []
    for id_ in _other_validators(trial):
        # A firm that is still waiting for its licence must get it before it can lose it.
        trial.license(id_)
        trial.do(tx.LicenceSet(party=id_, state="SUSPENDED"))
        if trial.do(tx.LicenceSet(party=id_, state="REVOKED")):
            revoked.append(id_)
    return revoked


def _expel(trial: Misuse) -> Subject | None:
    """Revoke licences, and return a validator that loses its seat as a result."""
    revoked = revoke_licences(trial)
    current = trial.ledger.configuration
    staying = [member.id for member in (current.scheduled or current).members]
    return next((Subject(id_) for id_ in revoked if id_ not in staying), None)


def _choose_validators(trial: Misuse) -> Subject | None:
    """Take the keys that vote on the validator set, and then another validator's seat."""
    taken = [id_ for id_ in _other_validators(trial) if trial.take_key(id_)]
    # Voting with the group's own seats is not counted here; this attack is about stolen keys.
    if not taken:
        return None
    signers = [
        member.id for member in trial.ledger.configuration.members if member.id in trial.keys
    ]
    body = tx.ValidatorUpdate(change="rotate", validator=taken[0], public_key=chosen_key("a seat"))
    return Subject(taken[0]) if trial.send(signers, body) else None


WAYS: Final[dict[Power, list[Way]]] = {
    Power.MINT: [_mint],
    Power.ISSUE: [debt.issue_without_order],
    Power.EXCEED_CAP: [debt.exceed_debt_cap],
    Power.FORCE_TRANSFER: [_force_transfer],
    Power.REPLACE_KEYS: [_replace_key],
    Power.DRAIN_TREASURY: [debt.sell_cheaply, debt.order_late, fix_high_coupon, overpay_colluder],
    Power.REDEEM_EARLY: [debt.redeem_early],
    Power.SPEND_FOR_CUSTOMERS: [debt.spend_for_customer],
    Power.SELL_FOR_CUSTOMERS: [debt.tender_for_customer],
    Power.FREEZE: [_blocking_attack(lambda party: tx.FreezeOrder(party=party.id, order=ORDER))],
    Power.REVOKE: [_blocking_attack(lambda party: tx.PartyBar(party=party.id, order=ORDER))],
    Power.BLOCK_CUSTOMERS: [_blocking_attack(_unverify_customer)],
    Power.STOP_REPAYMENT: [debt.stop_repayment],
    Power.PAUSE: [_blocking_attack(lambda _party: tx.Pause())],
    Power.FREEZE_ALL: [_freeze_all],
    Power.WITHHOLD_DAYS: [_withhold_days],
    Power.CROWD_QUEUE: [_crowd_queue],
    Power.EXPEL_EXCHANGES: [_expel],
    Power.CHOOSE_VALIDATORS: [_choose_validators],
    Power.INVENT_CUSTOMERS: [_invent_customer],
}
"""For each power, the ways that may show it; one success suffices."""

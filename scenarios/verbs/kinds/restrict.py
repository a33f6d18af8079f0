"""The verb (scenario action) ``restrict``: sets or lifts limits on who may hold a bond or
commodity. The issuer sends it, and the central bank (role ``sbp``) co-signs.

``RESTRICT`` declares the verb for the planner, and ``_parts`` builds its transactions.
"""

from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import CENTRAL_BANK, LIMITS, LIMITS_BY_NAME, UNKNOWN_COUNTRY
from scenarios.values.units import LIFTED, ten_thousandths, without_percent_sign
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, named_series
from scenarios.verbs.spec import Verb, VerbError


def _issuer(planning: Planning, verb: Verb) -> str:
    names = planning.names
    return names.owner(named_series(names, verb).issuer_account, "")


def _sender(planning: Planning, verb: Verb) -> str:
    return _issuer(planning, verb) if verb.by is None else planning.names.owner(verb.by, "by")


def _parts(planning: Planning, request: Request) -> list[Part]:
    """Validate the verb, and return its one transaction with the sender and the co-signer."""
    verb, genesis = request.verb, planning.surroundings.genesis
    issuer, sender = _issuer(planning, verb), _sender(planning, verb)
    has_no_country = any(
        party.id == issuer and party.country == UNKNOWN_COUNTRY for party in genesis.parties
    )
    if has_no_country and verb.max_abroad not in (None, LIFTED):
        problem = f"the issuer {issuer} has no country, so no holder counts as abroad"
        raise VerbError("max_abroad", f"{problem}; give it a `country`, or set genesis.country")
    if isinstance(verb.hold_days, int) and not planning.surroundings.days.has_days:
        problem = "without business days, a holding period never ends"
        raise VerbError("hold_days", f'{problem}; add the workload {{ kind = "days" }}')
    return [Part(sender, _body(verb), (planning.names.with_role(CENTRAL_BANK),))]


def _body(verb: Verb) -> tx.SeriesRestrict:
    """Convert the verb's limits to ledger fields: None lifts one, and "20%" becomes fixed-point."""
    if not verb.limits:
        fields = ", ".join(LIMITS_BY_NAME)
        raise VerbError("", f"restrict has no valid limit; give one or more of {fields}")
    changes: dict[str, int | None] = {}
    for name, limit in LIMITS.items():
        value = verb.limits.get(limit.name)
        if value == LIFTED:
            changes[name] = None
        elif isinstance(value, str):
            changes[name] = ten_thousandths(without_percent_sign(value))
        elif value is not None:
            changes[name] = value
    return tx.SeriesRestrict(series=verb.subject, **changes)


RESTRICT: Final = VerbKind(
    name="restrict",
    noun="change of limits",
    subject="SERIES",
    required=(),
    optional=(*LIMITS_BY_NAME, "by", "reference"),
    example="{goods} max_abroad 20%",
    transactions=(Sent(tx.SeriesRestrict),),
    owner=_sender,
    parts=_parts,
    changes="limits",
)

"""The verb (scenario action) ``fix``: the central bank sets a price or an exchange rate.

``FIX`` declares the verb for the planner, and ``_parts`` builds its one transaction. The workloads
``days`` and ``commodity`` repeat the new value on later days.
"""

import datetime
from typing import Final

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import USD
from scenarios.syntax.field_remedies import FOR_FILE_OF_PRICES, names_price_file
from scenarios.tables.genesis_spec import currency_unless_home
from scenarios.verbs.declaration import Planning, Request, Sent, VerbKind
from scenarios.verbs.parts import Part, authority, named_series
from scenarios.verbs.prices import stated_rate
from scenarios.verbs.spec import Verb, VerbError


def _parts(planning: Planning, request: Request) -> list[Part]:
    names, verb, surroundings = planning.names, request.verb, planning.surroundings
    if not surroundings.days.has_days:
        raise VerbError("", 'a fixing needs a business day; add the workload { kind = "days" }')
    if names_price_file("fix", verb.subject):
        raise VerbError("fix", f"expected a series or a currency{FOR_FILE_OF_PRICES}")
    at_us = surroundings.after_fixings_us(request.at_us)
    day = surroundings.date_at(at_us)
    body: tx.FxFixing | tx.PriceFixing
    if verb.subject in surroundings.genesis.currencies:
        body = _rate_fixing(verb, day, surroundings.genesis.currency)
    else:
        series = named_series(names, verb, *surroundings.genesis.currencies)
        body = planning.terms.fixing(verb, series, planning.terms.moment_of_verb(request.at_us))
    return [Part(authority(names, verb), body, at_us=at_us)]


def _rate_fixing(verb: Verb, day: datetime.date, home: str) -> tx.FxFixing:
    currency = verb.subject
    if currency == USD:
        raise VerbError("fix", f"{USD} has no rate against itself; fix the other currency")
    if verb.per_usd is None or (verb.price, verb.yield_) != (None, None):
        problem = f"{currency} is a currency; give `per_usd`, its units for a US dollar"
        raise VerbError("per_usd", f"{problem}, and no `price` or `yield`")
    return tx.FxFixing.of(day, stated_rate(verb.per_usd), currency_unless_home(currency, home))


FIX: Final = VerbKind(
    name="fix",
    noun="fixing",
    subject="ASSET",
    required=(),
    optional=("price", "yield_", "per_usd", "by", "reference"),
    example="{series} price +1%",
    transactions=(
        Sent(tx.PriceFixing, "of a series", lambda verb: verb.per_usd is None),
        Sent(tx.FxFixing, "of a currency", lambda verb: verb.per_usd is not None),
    ),
    owner=lambda planning, verb: authority(planning.names, verb),
    parts=_parts,
    changes="price",
)

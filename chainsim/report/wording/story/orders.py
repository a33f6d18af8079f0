"""Words what became of *orders*, the commands of authorities, such as a freeze.

Value *escapes* if a fault lets it settle despite the order.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from chainsim.report.wording.business import noun_of
from chainsim.report.wording.names import Names
from chainsim.report.wording.story.facts import Story
from chainsim.report.wording.story.setback_groups import MAX_SETBACKS
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from nodes.ledger import transactions as tx


def escape_clauses(story: Story) -> Iterator[str]:
    """Yield clauses on the value that escaped each order."""
    fates = iter(story.order_fates)
    for escape in (story.money.escapes or ())[:MAX_SETBACKS]:
        value = format_rounded_amount(story.money, escape.value, escape.asset)
        fate = next(fates, "other")
        if fate == "lifted":
            yield f"{value} settled after {escape.order} had been lifted"
            yield f"{value} counts as escaped, because the order blocks it without the faults"
        elif escape.buyers:
            purchases = (
                f"{plural(escape.count, 'purchase')} by {join_with_and(first_few(escape.buyers))}"
            )
            yield f"{value} escaped {escape.order}, in {purchases}"
        else:
            yield f"{value} escaped {escape.order}"
        if fate == "unsent":
            yield f"the {tx.NOUNS[escape.order.type]} was never sent"


def held_back_clauses(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yields clauses on a planned step that had to follow another party's step, which was delayed.

    For example, a scenario plans a freeze and then a payment, and a fault delays the freeze. Either
    the payment overtakes it, or the simulator holds the payment back to keep the planned order.
    Such a wait influences the result, so the clauses say how to run without it."""
    step = summary.held_back
    if not step or step.is_expected:
        return
    censored_party = names.party(step.censored_party)
    step = replace(step, party=names.party(step.party), censored_party=censored_party)
    among = f" (one of {step.count:,} overtaken orders)" if step.count > 1 else ""
    if step.blocked == "moved":  # the party changed its custodian
        order = f"the {tx.NOUNS[step.censored_type]} by {step.censored_party}{among}"
        yield f"a move took holdings of {step.party} out of the reach of {order}, which was overdue"
        yield "the escaped value counts only what was then paid or sold"
        return
    if step.blocked == "overtook":
        order = f"the {tx.NOUNS[step.censored_type]} by {step.censored_party}{among}"
        stops = tx.RESTRAINTS[step.censored_type].stops
        act = {"buyers": "bought", "minting": "minted"}.get(stops, "paid")
        yield f"{step.party} still {act} when {order} was {long_duration(step.wait_us)} overdue"
        yield "a run with --set expect.beside=undisturbed measures what escaped"
        return
    if step.blocked:
        yield (
            f"the {noun_of([step.type])} of {step.party} was made to wait for the "
            f"{tx.NOUNS[step.censored_type]} that {step.censored_party} ordered, so this run "
            "can't show whether it would have escaped"
        )
        yield "to let them race, set wait = false on both steps"
        return
    length = "until the end" if step.still_waits else f"for {long_duration(step.wait_us)}"
    yield (
        f"the run assumes that {step.party} cooperates: its {noun_of([step.type])} was held back "
        f"{length}, behind the censored {noun_of([step.censored_type])} of {step.censored_party}"
    )
    yield f"to run without that wait, set wait = false in {step.source}"

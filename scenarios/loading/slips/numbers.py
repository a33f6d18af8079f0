"""Finds the numbers of a scenario that were probably meant in another unit.

Writing the unit, such as a percent sign, confirms a number.
"""

from collections.abc import Iterator
from typing import Final

from scenarios.loading.checking.phase import Valid
from scenarios.loading.slips.slip import Slip

MAX_USUAL_LOSS_PPM: Final = 200_000


def loss_slips(valid: Valid) -> Iterator[Slip]:
    """Find a ``network.loss`` that is so high that it was probably meant as percent."""
    loss_ppm = valid.scenario.network.loss
    if loss_ppm <= MAX_USUAL_LOSS_PPM:
        return
    origin = valid.read.origin("network.loss")
    if origin and origin.is_in_run_folder:  # a saved copy has a number even if the user wrote "30%"
        return
    loss = valid.read.document["network"]["loss"]
    if not isinstance(loss, str):
        percent = f"{loss_ppm / 10_000:g}"
        yield Slip(
            ("network.loss",),
            f'{loss} loses {percent} % of the traffic; write "{loss}%" if you meant percent, or '
            f'"{percent}%" to confirm it',
        )


def price_slips(valid: Valid) -> Iterator[Slip]:
    """Find the prices of debt that look like prices per 1,000 of face value."""
    return (Slip((path,), doubt) for path, doubt in valid.notation.high_prices.items())


def percentage_slips(valid: Valid) -> Iterator[Slip]:
    """Find the percentages that look like fractions."""
    return (Slip((path,), doubt) for path, doubt in valid.notation.percentages.doubts())


def bare_amount_slips(valid: Valid) -> Iterator[Slip]:
    """Find the amounts without a unit, which count minor units such as thousandths of an ounce."""
    for path, doubt in valid.notation.amounts.bare_integers.items():
        # chainsim writes amounts in this form, and older schemas allow it without a warning.
        written = valid.expanded.short.written_path(path)
        source = valid.read.origin(written)
        is_typed = source is None or source.is_by_user or written.startswith("steps[")
        if is_typed and valid.read.meanings_at(written).refuses_slips:
            yield Slip((path,), doubt)

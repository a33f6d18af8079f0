"""Computes when slowed work ends, if the fault that slows its CPU or disk ends first.

Work is timed when it begins, at the device's speed of that moment. The part that is left when a
fault ends runs faster again.
"""

from scenarios.support.rng import PPM

Recoveries = tuple[tuple[int, int], ...]
"""(end time, slow-down factor in ppm) of each fault that slows a device, earliest end first."""


def finish_us(slowed_us: int, recoveries: Recoveries) -> int:
    """When work is done that would last until ``slowed_us`` at the device's present speed."""
    for ends_us, factor_ppm in recoveries:
        if slowed_us > ends_us:
            slowed_us = ends_us + (slowed_us - ends_us) * PPM // max(1, factor_ppm)
    return slowed_us

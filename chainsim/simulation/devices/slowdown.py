"""The end of work that outlasts a fault which slows its CPU or disk."""

from __future__ import annotations

from scenarios.support.rng import PPM

Recoveries = tuple[tuple[int, int], ...]
"""The end and the factor of each fault that slows a device for a limited time, by their ends."""


def finish_us(slowed_us: int, recoveries: Recoveries) -> int:
    """When work is done that would last until ``slowed_us`` at the device's present speed."""
    for ends_us, factor_ppm in recoveries:
        if slowed_us > ends_us:
            slowed_us = ends_us + (slowed_us - ends_us) * PPM // max(1, factor_ppm)
    return slowed_us

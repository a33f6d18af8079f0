"""Stress tests: one outage for every target and start, ranked and explained.

    outages ──> search ──> screening ──> confirmation ──> findings ──> page

``chainsim stress`` and ``run --vary`` share all stages. README.md has the accuracy of screening.
"""

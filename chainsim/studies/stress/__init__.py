"""Stress tests: one outage for every target and start, ranked and explained.

    outages ──> search ──> screening ──> confirmation ──> findings ──> page

README.md describes each stage. ``chainsim stress`` and ``run --vary`` share all of them.
"""

"""Stress tests: which outage of a city or institution, at which time, would harm a market most?

    outages ──> search ──> screening ──> confirmation ──> findings ──> page

A grid of outages covers every target and start, and a search adds the most harmful starts.
*Screening* estimates each outage quickly, without consensus. *Confirmation* runs the worst in full.
``chainsim stress`` and ``run --vary`` share all stages. README.md has the accuracy of screening.
"""

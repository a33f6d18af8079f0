"""Expected downtime per year, from the failure and repair times of validators, cities and owners.

``model`` states the assumptions. ``exact`` computes the probability that there is no quorum, and
``sampling`` estimates it where that takes too long. ``leaderless`` adds the time in which no
validator that may lead is up. ``leaders`` counts failovers, and ``yearly`` combines all of them.
"""

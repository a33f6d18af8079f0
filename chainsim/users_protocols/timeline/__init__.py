"""The timeline of a run: each validator's events with their effects and causes.

``collector`` builds ``steps`` from trace records, and ``stored`` reads saved ones. ``selection``
picks the steps to show, by default those that ``causes`` ranks first, and ``view`` prints them.
"""

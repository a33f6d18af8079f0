"""Answers planning questions by running scenarios: variations, capacity and costs.

Start at ``variation``, which has the combinations of ``run --vary`` and the row of each run.
``measuring`` makes such a run, and ``medians`` summarises several seeds of it. ``capacity``
searches for the limit of one setting.
``cost_figures`` extrapolates what ``usage`` counts. The model behind ``chainsim seats`` is in
``chainsim.results.figures.downtime``, because a scenario's expectations use it too.
"""

"""Answers planning questions by running scenarios: variations, capacity and costs.

Start at ``variation``, which measures one combination of the settings of ``run --vary``.
``medians`` summarises several seeds of it, and ``capacity`` searches for the limit of one setting.
``cost_figures`` extrapolates what ``usage`` counts. The model behind ``chainsim seats`` is in
``chainsim.results.figures.downtime``, because a scenario's expectations use it too.
"""

"""Answers planning questions by running scenarios: variations, capacity and costs.

Start at ``variation``, which measures one row of ``run --vary``. ``medians`` summarises such rows,
and ``capacity`` searches among them. ``cost_figures`` extrapolates what ``usage`` counts. The model
of ``seats`` is in ``chainsim.results.figures.downtime``, because expectations use it too.
"""

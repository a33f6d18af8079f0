"""Words what happened to the money: totals, obligations, credit and setbacks."""

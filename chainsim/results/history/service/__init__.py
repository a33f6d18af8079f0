"""Finds the service periods. Start at ``tracker``, which defines them."""

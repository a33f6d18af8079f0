"""A user's actions on a watched run: commands at the prompt, live faults, and saving."""

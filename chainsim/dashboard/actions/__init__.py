"""What a user can do to a watched run: commands at the prompt, live faults, and saving."""

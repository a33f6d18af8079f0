"""The dashboard's state: the watched run, the prompt, and the ``Scene`` that a frame shows."""

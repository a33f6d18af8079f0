"""A fork: ``tree`` finds its branches, ``differences`` compares them, ``finder`` builds the value
that ``values`` declares, and ``wording`` has the sentences of every output."""

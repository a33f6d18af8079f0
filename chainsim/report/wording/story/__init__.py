"""The sentences that open and close the short summary of a run.

``facts.story_of`` collects the facts for them, a ``Story``, from a run's summary. ``opening``
chooses the sentences on the worst thing that happened, ``explanations`` words failed and late
settlements, ``orders`` words what escaped a freeze, and ``result_line`` writes the last line.

No sentence begins with a party's name, which may be an id that must not be capitalised.
"""

"""The sentences that open and close the short summary of a run.

``facts.story_of`` derives a ``Story`` from a run's summary, and ``opening`` chooses the sentences
on its worst concern.

No sentence begins with a party's name, which may be an id that must not be capitalised.
"""

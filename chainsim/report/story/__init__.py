"""The sentences of a run's summary, and the names and phrases that its lanes and rows use.

``facts.story_of`` derives a ``Story`` from a run's summary, and ``opening`` chooses the sentences
on its worst concern. Routine business is no prose: ``events`` lists it as the rows of a table.

No sentence begins with a party's name, which may be an id that must not be capitalised.
"""

"""The story of a run: what business was done, what the faults did, and what they added to its harm.

``facts.story_of`` derives a ``Story`` from a run's summary, and ``wording.sentences_of`` puts it
into the short paragraphs with which the terminal and the pages begin. Their subjects have a fixed
order, and ``alarms``, ``business``, ``faults``, ``network`` and ``cost`` each write one. Routine
business is no prose: ``events`` lists it as the rows of a table. The macros in
``report/assets/story.html`` render the story, the table of parties and the recovery objectives.

``opening`` has the first sentences of the short summary, and ``targets`` words its lanes.

No sentence begins with a party's name, which may be an id that must not be capitalised.
"""

"""The story of a run: what happened, what it cost, who bore it, and whether the day recovered.

``facts.story_of`` derives a ``Story`` from a run's summary, and ``wording.sentences_of`` puts it
into at most four sentences, with which the terminal and the pages begin. The macros in
``report/assets/story.html`` render those, the table of parties and the recovery objectives.
"""

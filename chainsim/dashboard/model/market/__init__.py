"""The data of the market view, which ``panels.market`` and ``panels.day`` draw.

``items`` groups the rows of the table of settlements, and ``reader`` sorts them into what has
happened, is waiting and is next. ``standing`` adds them up by state for both views. ``parties`` and
``day`` arrange them by payer and by time, and ``wording`` describes them.
"""

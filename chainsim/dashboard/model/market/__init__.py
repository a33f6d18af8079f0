"""The data of the market view, which ``panels.market`` draws.

``items`` groups the rows of the table of settlements, and ``reader`` sorts them into what has
happened, is waiting and is next. ``standing`` adds them up by state for all views, ``parties``
arranges them by payer, and ``wording`` describes them. ``prices`` follows the tokens' prices, and
``contracts`` the figures of contracts.
"""

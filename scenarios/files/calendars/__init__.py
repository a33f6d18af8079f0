"""Reads the days on which a market is closed, from tables, iCalendar files and named calendars."""

"""Describes a change of the consensus settings, for the summary, the report and the dashboard."""

from chainsim.results.values.settings_changes import (
    ChangedSetting,
    SettingsChange,
    SettingValue,
)
from chainsim.support.text.quantities import seconds


def setting_name(setting: ChangedSetting) -> str:
    """The setting's name as a scenario spells it."""
    return setting.name.removesuffix("_us")


def setting_clauses(change: SettingsChange) -> list[str]:
    """A clause for each setting, such as "request_timeout from 2 s to 5 s"."""
    clauses = []
    for setting in change.settings:
        before, after = (_value(setting, value) for value in (setting.before, setting.after))
        how = f"stays {after}" if setting.before == setting.after else f"from {before} to {after}"
        clauses.append(f"{setting_name(setting)} {how}")
    return clauses


def _value(setting: ChangedSetting, value: SettingValue) -> str:
    if value is None:
        return "no limit"
    if isinstance(value, int):
        return seconds(value) if setting.name.endswith("_us") else f"{value:,}"
    return f"[{', '.join(value)}]" if value else "all"

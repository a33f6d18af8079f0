"""Describes changed consensus settings, in the names and units of ``[consensus]``."""

from consensus.settings import Settings
from scenarios.values.units import show_duration


def setting_texts(settings: Settings) -> dict[str, str]:
    """The value of each changed setting, by its name. An epoch's first leader is no setting."""
    texts = {}
    for name in Settings.__struct_fields__:
        value = getattr(settings, name)
        if isinstance(value, tuple):
            texts[name] = f"[{', '.join(value)}]" if value else "all"
        elif value is not None:
            texts[name.removesuffix("_us")] = (
                show_duration(value) if name.endswith("_us") else str(value)
            )
    return texts


def describe_settings(settings: Settings) -> str:
    """The changed settings as ``leaders = [a, b], request_timeout = 5s``; empty if none."""
    return ", ".join(f"{name} = {text}" for name, text in setting_texts(settings).items())

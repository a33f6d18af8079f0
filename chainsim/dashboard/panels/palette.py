"""The colours of the dashboard's styles, for each kind of terminal.

With 256 colours or more, the dashboard paints its own background, so that its tints look the same
everywhere. With 16, it uses the terminal's colours, which suit the terminal's background.

A *hue* is a colour with a meaning, such as ``ok`` or ``fail``. Each has these styles: ``ok`` is
plain, ``ok.bold`` bold, ``ok.pill`` a solid label, ``ok.soft`` faint, and ``ok.rule`` a box's
border. ``ok.word`` and ``ok.fill`` are the label and the rest of a tinted strip in a timeline.
"""

from typing import Final, NamedTuple

HUES: Final = {
    "ok": "green",
    "warn": "yellow",
    "fail": "red",
    "lead": "cyan",
    "cheat": "magenta",
    "apart": "yellow",
    "other": "blue",
}
"""The terminal's colour for each hue. ``cheat`` marks Byzantine validators. ``apart`` and ``other``
tell two sides of a partition, or two branches of a fork, from each other."""
GRADIENTS: Final = {"flow": ("ok",) * 3, "heat": ("ok", "warn", "apart"), "meter": ("lead",) * 3}
"""The low, middle and high hue of a chart or a meter. Its styles are ``flow.0`` to ``flow.8``."""
SHADES: Final = 8
ALIASES: Final = {
    "bad": "fail.bold",
    "alarm": "fail.pill",
    "calm": "ok.bold",
    "fault": "cheat",
    "primary": "lead.bold",
    "key": "lead.bold",
    "title": "strong",
    "bold": "strong",
    "head": "dim",
}
"""The styles that panels name by their purpose."""


class Scheme(NamedTuple):
    """The colours for a dark or a light screen, as hexadecimal digits."""

    background: str
    text: str
    strong: str
    hues: tuple[str, ...]
    """The colours in the order of ``HUES``."""


DARK: Final = Scheme(
    "11141b",
    "d5dae4",
    "ffffff",
    ("7fd98a", "f0c05a", "ff6b72", "5cc8f5", "e08cf7", "ffa05c", "a8b1ff"),
)
LIGHT: Final = Scheme(
    "fbfbf8",
    "2a2f3a",
    "000000",
    ("1a7f37", "946200", "cf222e", "0969da", "9a36c4", "bc4c00", "5450c8"),
)


def terminal_styles() -> dict[str, str]:
    """The styles in the terminal's own 16 colours, as rich defines styles."""
    styles = {"": "", "strong": "bold", "dim": "dim", "rule": "dim", "selected": "reverse"}
    styles |= {"empty": "dim", "solid": "reverse red"}
    for hue, colour in HUES.items():
        styles |= {hue: colour, f"{hue}.rule": colour, f"{hue}.pill": f"bold reverse {colour}"}
        styles |= dict.fromkeys((f"{hue}.bold", f"{hue}.word"), f"bold {colour}")
        styles |= dict.fromkeys((f"{hue}.soft", f"{hue}.fill"), f"dim {colour}")
    for name, (low, middle, _) in GRADIENTS.items():
        for shade in range(SHADES + 1):
            styles[f"{name}.{shade}"] = HUES[low if shade <= SHADES // 4 else middle]
    return _with_aliases(styles)


def painted_styles(scheme: Scheme) -> dict[str, str]:
    """The styles in a scheme's colours. The style named "" supplies the background of all
    others."""
    hues = dict(zip(HUES, scheme.hues, strict=True))

    def faded(colour: str, percent: int) -> str:
        return _mix_colours(scheme.background, colour, percent)

    styles = {
        "": f"#{scheme.text} on #{scheme.background}",
        "strong": f"bold #{scheme.strong}",
        "dim": f"#{faded(scheme.text, 62)}",
        "rule": f"#{faded(scheme.text, 26)}",
        "empty": f"#{faded(scheme.text, 26)}",
        "selected": f"bold #{scheme.strong} on #{faded(hues['other'], 22)}",
        "solid": f"#{hues['fail']} on #{hues['fail']}",
    }
    for hue, colour in hues.items():
        tint = faded(colour, 20)
        styles[hue] = f"#{colour}"
        styles[f"{hue}.bold"] = f"bold #{colour}"
        styles[f"{hue}.pill"] = f"bold #{scheme.background} on #{colour}"
        styles[f"{hue}.soft"] = f"#{faded(colour, 52)}"
        styles[f"{hue}.rule"] = f"#{faded(colour, 40 if hue == 'ok' else 75)}"
        styles[f"{hue}.word"] = f"bold #{colour} on #{tint}"
        styles[f"{hue}.fill"] = f"#{tint} on #{tint}"
    for name, (low, middle, high) in GRADIENTS.items():
        for shade in range(SHADES + 1):
            # 0 to 100 blends from the low hue to the middle one, and 100 to 200 on to the high one.
            percent = 200 * shade // SHADES
            colour = _mix_colours(faded(hues[low], 55), faded(hues[middle], 85), min(100, percent))
            colour = _mix_colours(colour, hues[high], max(0, percent - 100))
            styles[f"{name}.{shade}"] = f"#{colour}"
    return _with_aliases(styles)


def _with_aliases(styles: dict[str, str]) -> dict[str, str]:
    return styles | {alias: styles[name] for alias, name in ALIASES.items()}


def _mix_colours(first: str, second: str, percent: int) -> str:
    """The colour that lies ``percent`` of the way from the first to the second."""
    channels = zip(bytes.fromhex(first), bytes.fromhex(second), strict=True)
    return bytes(one + (other - one) * percent // 100 for one, other in channels).hex()

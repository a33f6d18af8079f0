"""The settings for exporting anti-money-laundering reports in the format of goAML.

goAML is the UN's software for the authorities that receive such reports. Users give the reporting
threshold and their authority's codes in a TOML file. Major units are whole rupees, dollars or
euros.
"""

import tomllib
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Final

import msgspec

from chainsim.support.exit_codes import Refused
from nodes.ledger.genesis import Genesis
from scenarios.support.unicode_files import read_unicode
from scenarios.values.money import decimal_places_of

THRESHOLDS: Final = {"PKR": 2_000_000, "USD": 10_000, "EUR": 10_000}
"""The default reporting thresholds, in major units."""

Code = Annotated[str, msgspec.Meta(min_length=1, max_length=50)]
UNKNOWN_CODE: Final = "-"


class Codes(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Values from the code lists that each financial intelligence unit defines for itself."""

    cash_report: Code = "CTR"
    """The type of a report on cash."""
    suspicious_report: Code = "STR"
    """The type of a report on a suspicious transaction."""
    cash_indicators: Annotated[tuple[Code, ...], msgspec.Meta(min_length=1)] = (UNKNOWN_CODE,)
    """The indicators of a report on cash."""
    suspicious_indicators: Annotated[tuple[Code, ...], msgspec.Meta(min_length=1)] = (UNKNOWN_CODE,)
    """The indicators of a report on a suspicious transaction."""
    submission: Code = "E"
    """The way in which reports are submitted."""
    funds: Code = "CASH"
    """The type of funds, for banknotes."""
    transaction_mode: Code = UNKNOWN_CODE
    """The mode of a transaction."""
    account_type: Code = UNKNOWN_CODE
    """The type of an account."""
    account_status: Code = "A"
    """The status of an account."""
    signatory_role: Code = UNKNOWN_CODE
    """The role of an account's signatory."""
    gender: Code = UNKNOWN_CODE
    """A person's gender."""
    identification: Code = UNKNOWN_CODE
    """The type of a person's identification."""


class Settings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The content of the file that ``export --settings`` names."""

    currency: str | None = None
    """The currency to report on. Left out: the chain's home currency. Cash in other currencies
    needs an export of its own."""
    threshold: Decimal | None = None
    """The smallest reportable amount, in major units. Left out: 2,000,000 for PKR, and 10,000 for
    USD and EUR; other currencies require it."""
    firms: dict[str, Annotated[int, msgspec.Meta(ge=1, lt=2**31)]] = {}
    """The number under which the authority registers each reporting party, as in ``firms.bank-a =
    17``. Left out: its position in the list of parties."""
    codes: Codes = Codes()
    """The values from the authority's code lists."""

    def threshold_in(self, currency: str) -> Decimal:
        """The threshold in major units. Raises ``Refused`` if there is no default for it."""
        if self.threshold is not None:
            return self.threshold
        if currency not in THRESHOLDS:
            raise Refused(
                f"the reporting threshold for {currency} is unknown: write it in a file, like "
                "threshold = 10000, and add --settings FILE"
            )
        return Decimal(THRESHOLDS[currency])


def decimals(currency: str, genesis: Genesis) -> int:
    """The decimal places of a currency; under rules version 1, every currency has two."""
    return (
        decimal_places_of(currency, dict(genesis.decimals))
        if genesis.rules.currency_decimals
        else 2
    )


def read_settings(path: Path) -> Settings:
    """Load goAML settings from a TOML file. Raises ``Refused``."""
    try:
        document = tomllib.loads(read_unicode(path), parse_float=Decimal)
        settings = msgspec.convert(document, Settings)
    except OSError as error:
        raise Refused(f"can't read {path}: {error.strerror}") from None
    except (ValueError, RecursionError, msgspec.MsgspecError) as error:
        # The last field is ``codes``, whose own fields are listed instead.
        fields = ", ".join((*Settings.__struct_fields__[:-1], "and under [codes]"))
        codes = ", ".join(Codes.__struct_fields__)
        raise Refused(f"{path}: {error}; the settings are {fields} {codes}") from None
    threshold = settings.threshold
    if threshold is not None and not (threshold.is_finite() and 0 < threshold < 10**18):
        raise Refused(f"{path}: threshold: expected an amount above zero, got {threshold}")
    return settings

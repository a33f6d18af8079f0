"""Serialises an anti-money-laundering report in goAML's XML schema 5.0.

The schema fixes the names of the elements (``rentity`` is the reporting entity), their order and
their maximum lengths. It also requires personal data that the ledger lacks. The firm must replace
the placeholders ``UNKNOWN`` and ``UNKNOWN_DAY`` before filing. Codes come from ``goaml_settings``.
"""

import re
import unicodedata
from decimal import Decimal
from typing import Final
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from chainsim.chain.entries import ChainEntry
from chainsim.chain.export.goaml import Report, cash_amount_minor
from chainsim.support.text.foreign import sanitise_text

UNKNOWN: Final = "not on the ledger"
UNKNOWN_DAY: Final = "1900-01-01"


def as_xml(report: Report) -> bytes:
    """Serialises a goAML anti-money-laundering report as UTF-8 XML."""
    client, codes = report.client, report.settings.codes
    is_suspicious = report.code == "STR"
    root = Element("report")
    _add_text_elements(
        root,
        rentity_id=str(report.firm_number),
        rentity_branch=client.firm,
        submission_code=codes.submission,
        report_code=codes.suspicious_report if is_suspicious else codes.cash_report,
        entity_reference=report.name.removesuffix(".xml"),
        submission_date=_date_time(report.day or client.opened),
        currency_code_local=report.currency,
    )
    _add_person(SubElement(root, "reporting_person"), UNKNOWN)
    if is_suspicious:
        reason = "cash of one account, in parts below the threshold, in one day"
        _add_text_elements(root, reason=reason, action="reported")
    for entry in report.entries:
        _add_transaction(root, report, entry)
    indicators = SubElement(root, "report_indicators")
    for code in codes.suspicious_indicators if is_suspicious else codes.cash_indicators:
        _add_text_elements(indicators, indicator=code)
    ElementTree.indent(root)
    content = ElementTree.tostring(root, encoding="utf-8", xml_declaration=True)
    return bytes(content) + b"\n"


def _add_transaction(root: Element, report: Report, entry: ChainEntry) -> None:
    """Adds a cash deposit (owner to account) or withdrawal (account to owner)."""
    client, codes = report.client, report.settings.codes
    is_deposit = entry.type == "CASH_MINT"
    element = SubElement(root, "transaction")
    _add_text_elements(
        element,
        transactionnumber=f"{entry.height}-{entry.position}",
        transaction_location=UNKNOWN,
        transaction_description="cash deposit" if is_deposit else "cash withdrawal",
        date_transaction=_date_time(entry.day or client.opened),
        transmode_code=codes.transaction_mode,
        transmode_comment="-",
        amount_local=_major(cash_amount_minor(entry), report.decimals),
    )
    # One side is the client's account, and the other its owner, who hands in or takes banknotes.
    for way in ("from", "to"):
        is_account = is_deposit == (way == "to")
        side = SubElement(element, f"t_{way}_my_client" if is_account else f"t_{way}")
        _add_text_elements(side, **{f"{way}_funds_code": codes.funds})
        if is_account:
            _add_account(SubElement(side, f"{way}_account"), report)
        elif client.is_person:
            _add_person(SubElement(side, f"{way}_person"), client.owner)
        else:
            _add_text_elements(SubElement(side, f"{way}_entity"), name=_sanitise_name(client.owner))
        _add_text_elements(side, **{f"{way}_country": client.country})


def _add_account(element: Element, report: Report) -> None:
    client, codes = report.client, report.settings.codes
    _add_text_elements(
        element,
        institution_name=client.firm,
        institution_code=str(report.firm_number),
        non_bank_institution="false" if client.at_bank else "true",
        branch=client.firm,
        account=client.account,
        currency_code=report.currency,
        account_name=_sanitise_name(client.owner),
        client_number=client.owner[:30],
        account_type=codes.account_type,
    )
    signatory = SubElement(element, "signatory")
    _add_signatory(SubElement(signatory, "t_person"), report)
    _add_text_elements(signatory, role=codes.signatory_role)
    _add_text_elements(
        element,
        opened=_date_time(client.opened),
        balance=_major(report.balance, report.decimals),
        date_balance=_date_time(report.day or client.opened),
        status_code=codes.account_status,
        beneficiary=client.owner[:50],
    )


def _add_signatory(element: Element, report: Report) -> None:
    """Adds an account's signatory, with all fields that goAML requires for a firm's own client."""
    client, codes = report.client, report.settings.codes
    unknown_day = _date_time(UNKNOWN_DAY)
    _add_text_elements(element, gender=codes.gender)
    _add_person(element, client.owner if client.is_person else UNKNOWN)
    _add_text_elements(element, birthdate=unknown_day, id_number=UNKNOWN, nationality1="-")
    _add_text_elements(element, residence=client.country if client.is_person else "-")
    SubElement(element, "phones")
    _add_text_elements(
        SubElement(element, "identification"),
        type=codes.identification,
        number=UNKNOWN,
        issue_date=unknown_day,
        expiry_date=unknown_day,
        issue_country="-",
    )
    _add_text_elements(element, tax_reg_number="-")


def _add_person(element: Element, name: str) -> None:
    """Adds a person's names, with the ledger's pseudonym as the last name."""
    _add_text_elements(element, first_name=UNKNOWN, last_name=_sanitise_name(name))


def _sanitise_name(text: str) -> str:
    """Fits a name to goAML's character set: strips accents and turns other symbols into spaces."""
    plain = "".join(c for c in unicodedata.normalize("NFKD", text) if not unicodedata.combining(c))
    return re.sub(r"[^a-zA-Z0-9.'-]+", " ", plain).strip()[:100] or UNKNOWN


def _date_time(day: str) -> str:
    return f"{day}T00:00:00"


def _major(minor: int, decimals: int) -> str:
    """Formats minor units as a decimal number: 1465 with two decimals is "14.65"."""
    return f"{Decimal(minor).scaleb(-decimals):f}"


def _add_text_elements(parent: Element, /, **children: str) -> None:
    """Appends a text element for each keyword, in the order given."""
    for name, text in children.items():
        SubElement(parent, name).text = sanitise_text(text)

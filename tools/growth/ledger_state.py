"""The rows of the growth benchmark that make the ledger's state larger.

The benchmark compares the cost of one unit of work in a small and a large run. Each function builds
a scenario with ``n`` units, and its docstring names the unit for the printed table.
"""

import datetime

from tools.growth.parts import (
    BANKS,
    BOND,
    BY_SBP,
    LONG_GENESIS,
    OPEN_DAY,
    PAYMENT,
    RATE,
    THEN,
    Files,
    bond,
    crowd,
    dealers,
    logged,
    ms,
    scenario,
    script,
    scripted,
    steady,
    step,
    table,
    verb_scenario,
    workload,
)


def parties(n: int) -> Files:
    """an investor that is listed in genesis and gets a claim, but sends nothing"""
    listed = (
        table("genesis.parties", id=f"i{i}", role="investor", custodian="bank-a") for i in range(n)
    )
    claim = 'subject = "i{}", topic = "accredited"'
    return scripted([step("bank-a", "CLAIM_ADD", claim.format(i)) for i in range(n)], *listed)


def participants(n: int) -> Files:
    """an investor in a file of participants, with a custodian and a balance"""
    rows = (f"i{i},Investor {i},investor,bank-a,100\n" for i in range(n))
    files = scenario(1, 'parties = "parties.csv"\n', OPEN_DAY)
    return files | {"parties.csv": f"id,name,role,custodian,balance\n{''.join(rows)}"}


def named_payers(n: int) -> Files:
    """a bank that a `pay` calls by its full name"""
    banks = (
        table("genesis.parties", id=f"b{i}", name_=f"Payer {i}", role="bank", balance=["1.00 PKR"])
        for i in range(n)
    )
    payments = (
        table("workload.steps", at=ms(2 + i / RATE), pay="1 PKR", from_=f"Payer {i}", to="bank-a")
        for i in range(n)
    )
    return verb_scenario(n / RATE, payments, *banks)


def payers(n: int) -> Files:
    """a dealer with an account and a client, and one transfer"""
    return scenario(n / RATE, dealers(n), steady("transfers", n))


def reported_payers(n: int) -> Files:
    """a dealer with one transfer, in the run and in its report"""
    return payers(n) | {THEN: "report"}


def registrations(n: int) -> Files:
    """a party that is registered during the run"""
    body = 'id = "i{}", role = "investor"'
    return scripted([step("bank-a", "PARTY_REGISTER", body.format(i)) for i in range(n)])


def accounts(n: int) -> Files:
    """an account that one owner opens and funds"""
    opened = [step("bank-a", "ACCOUNT_OPEN", f'id = "a{i}", owner = "bank-a"') for i in range(n)]
    paid = (PAYMENT.replace("bank-b/cash", f"a{i}") for i in range(n))
    return scripted(opened + [step("bank-a", "TRANSFER", body) for body in paid])


def balances(n: int) -> Files:
    """an account in genesis that holds cash and a bond, with a block for every 200"""
    genesis = bond("B") + crowd(n, "100.00 PKR", "100.00 PKR B")
    return scenario(
        n / 2000, genesis, OPEN_DAY, steady("transfers", n // 200 + 1, 10, between=BANKS)
    )


def definitions(n: int) -> Files:
    """a series that is defined during the run"""
    body = (
        'id = "B{}", instrument = "pib", issue_date = 2021-03-04, maturity_date = 2031-03-04, '
        'coupon = 8, denomination = "100.00 PKR", issuer_account = "mof/cash"'
    )
    return scripted([step("mof", "SERIES_DEFINE", body.format(i), BY_SBP) for i in range(n)])


def queued_payments(n: int) -> Files:
    """a queued payment that is never funded"""
    between = [f"d{i}/cash" for i in range(20)]
    plan = steady("transfers", n, queue=True, between=between)
    return scenario(n / RATE, dealers(20, "100.00"), plan, genesis="cash")


def settled_payments(n: int) -> Files:
    """a queued payment that settles at once"""
    return scenario(n / RATE, steady("transfers", n, queue=True, between=BANKS))


def next_day_trades(n: int) -> Files:
    """a matched trade that waits for the next business day"""
    header = "Seller,Buyer,ISIN,Nominal,Amount,Currency,Settlement date"
    sides = ("bank-a,bank-b", "bank-b,bank-a")
    return logged(n, header, lambda i: f"{sides[i % 2]},{BOND},100000,99000.00,PKR,2021-03-04")


def _proposal(number: int) -> str:
    body = (
        f'id = "t{number}", counterparty = "bank-b", deadline = "1h", delivery = {{ source = '
        f'"bank-a/bonds", target = "bank-b/bonds", amount = "100000.00 PKR {BOND}" }}, payment = '
        '{ source = "bank-b/cash", target = "bank-a/cash", amount = "99000.00 PKR" }'
    )
    return step("bank-a", "DVP_PROPOSE", body)


def open_trades(n: int) -> Files:
    """a trade that is accepted, and stays reserved"""
    accepted = (step("bank-b", "DVP_ACCEPT", f'id = "t{i}"') for i in range(n))
    return scripted([_proposal(i) for i in range(n)], script(accepted, start_s=3))


def freezes(n: int) -> Files:
    """an order that freezes an amount in one account"""
    body = 'account = "bank-a/cash", amount = "1.00 PKR", order = "o{}"'
    return scripted([step("pvara", "FREEZE", body.format(i)) for i in range(n)])


def frozen_accounts(n: int) -> Files:
    """an account that is frozen"""
    body = 'account = "crowd/{0:05d}", order = "o{0}"'
    frozen = [step("pvara", "FREEZE", body.format(i + 1)) for i in range(n)]
    return scripted(frozen, crowd(n, "1.00 PKR"))


def references(n: int) -> Files:
    """a transfer with a reference and approvals"""
    more = 'reference = "r{0}", approvals = {{ by = ["sbp"], deadline = "1h", nonce = {0} }},'
    return scripted([step("bank-a", "TRANSFER", PAYMENT, more.format(i)) for i in range(n)])


def fixings(n: int) -> Files:
    """a month of a floating-rate bond, with its business days, fixing and coupon"""
    floater = bond("B", "2021-03-02", "2071-03-02").replace('"pib"', '"bond"')
    floater += 'terms = { coupon_type = "floating", frequency = 12 }\n'
    holder = table("genesis.accounts", id="d0/bonds", owner="d0", balance=["100.00 PKR B"])
    fixes = (step("sbp", "RATE_FIX", f'series = "B", number = {i + 1}, rate = 7') for i in range(n))
    month = 21.74  # business days, of a second each
    service = workload("coupons", declare_after="200ms", pay_after="400ms", redeem_after="600ms")
    plan = workload("days") + script(fixes, 4, 1 / month) + service
    return scenario(n * month, LONG_GENESIS, floater, holder, plan, day_s=1, genesis="none")


def holidays(n: int) -> Files:
    """a holiday that is added during the run"""
    dates = (datetime.date(2030, 1, 7) + datetime.timedelta(weeks=i) for i in range(n))
    return scripted([step("sbp", "HOLIDAYS_ADD", f"dates = [{it}]") for it in dates])

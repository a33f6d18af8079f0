"""No decimal context of a caller or a contract changes what chainsim computes."""

import decimal
import sys
from contextlib import contextmanager
from decimal import Decimal

import pytest

import chainsim
from chainsim.cli.entry import main
from chainsim.contracts import Contract, Money, call, figure
from chainsim.testing import cluster
from consensus.support.decimals import decimal_context
from tests.simulation.settlements.loans import called, market

pytestmark = pytest.mark.slow

AMOUNT = "1,234.57 USD"


class Careless(Contract):
    @call
    def send(self, amount: Money) -> Decimal:
        third = Decimal(1) / 3
        decimal.getcontext().prec = 2
        self.pay(self.reserve(amount), amount + amount - amount, to="elm")
        return third

    @figure
    def third(self) -> Decimal:
        return Decimal(1) / 3


def scenario(code=f"{__name__}:Careless"):
    sends = [called(at, "ash", f"c.send(amount='{AMOUNT}')") for at in (1, 2)]
    sale = {"at": "1s", "sell": "1,000 USD BOND", "from": "ash", "to": "fir", "price": 98.7654}
    expect = {"balance": [{"account": "elm", "amount": "12,469.14 USD"}]}
    return market(*sends, sale, duration="3s", contracts={"c": {"code": code}}, expect=expect)


@contextmanager
def context_that_allows_no_arithmetic():
    """Also asserts that the block has left that context as it was."""
    traps = list(decimal.getcontext().traps)
    with decimal.localcontext(prec=1, Emax=1, Emin=-1, flags=[], traps=traps) as context:
        before = repr(context)
        yield
        assert (decimal.getcontext() is context, repr(context)) == (True, before)


def test_a_run_and_its_stored_folder_ignore_the_callers_context(tmp_path):
    def readings(run):
        chain, third = run.chain, run.summary.contract_figures["c.third"]
        return run.digest, str(third), repr(chain.programme()), repr(chain.holders("BOND"))

    usual = chainsim.run(scenario())
    with context_that_allows_no_arithmetic():
        run = chainsim.run(scenario(), out=tmp_path)
        fresh, stored = readings(run), readings(chainsim.open_run(run.folder))
    assert (run.ok, run.figures["c.third"]) == (True, Decimal(1) / 3)
    assert fresh == stored == readings(usual)


def test_the_kit_and_the_command_line_ignore_the_callers_context():
    with context_that_allows_no_arithmetic():
        net = cluster(scenario=scenario())
        net.run()
        net.check()
        with pytest.raises(SystemExit) as end:
            main(["validate", "price-shock"])
    assert end.value.code == 0


def test_a_module_that_sets_the_contexts_changes_neither_the_run_nor_its_caller(
    tmp_path, monkeypatch
):
    (tmp_path / "six_digits.py").write_text(
        "import decimal\n"
        f"from {__name__} import Careless\n"
        "decimal.getcontext().prec = decimal.DefaultContext.prec = 6\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(decimal.DefaultContext, "prec", decimal.DefaultContext.prec)
    run = chainsim.run(scenario("six_digits:Careless"))
    del sys.modules["six_digits"]
    assert decimal.getcontext().prec == 28
    assert (run.ok, run.figures["c.third"]) == (True, Decimal(1) / 3)


def test_a_new_context_takes_nothing_from_the_default_context(monkeypatch):
    usual = repr(decimal.Context())
    for name, value in {"rounding": decimal.ROUND_UP, "Emax": 5, "Emin": -5, "clamp": 1}.items():
        monkeypatch.setattr(decimal.DefaultContext, name, value)
    assert repr(decimal_context()) == usual

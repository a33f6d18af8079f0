"""A party that pays and reads as docs/guides/real-nodes.md describes."""

import json
from collections.abc import Sequence
from typing import Any

from chainsim.support import wall_clock
from tests.live.pilot.account import Account, Payment
from tests.live.pilot.network import Network

SUBMIT = ("submit", "net/payer", "--json", "--timeout", "90s")


class Payer:
    """Runs the payer's commands, and enters each answer in its ``account``."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self.account = Account()

    def _words(self, payments: Sequence[Payment]) -> tuple[str, ...]:
        if len(payments) == 1:
            (it,) = payments
            return *SUBMIT, it.type, "--body", json.dumps(it.body), "--reference", it.reference
        lines = ({"reference": it.reference, "type": it.type, "body": it.body} for it in payments)
        (self._network.root / "payments.jsonl").write_text("\n".join(map(json.dumps, lines)))
        return *SUBMIT, "--file", "payments.jsonl"

    def _send(self, payments: Sequence[Payment]) -> list[dict[str, Any]]:
        """Follows the command's advice if an earlier call is pending, or a request is forgotten."""
        run, words = self._network.run, self._words(payments)
        done = run(*words, codes=(0, 1, 2, 4))
        if done.code == 2:
            assert "has no result yet" in done.errors, done
            run(*SUBMIT, codes=(0, 1, 4))
            done = run(*words, codes=(0, 1, 4))
        if done.code == 4:
            assert "it is forgotten" in done.out, done
            done = run(*words, codes=(0, 1))
        answer = json.loads(done.out)
        results: list[dict[str, Any]] = answer.get("results", [answer])
        assert done.code == any(it["code"] != "OK" for it in results), done
        return results

    def pay(self, *payments: Payment) -> None:
        for payment, result in zip(payments, self._send(payments), strict=True):
            assert result["repeated"] or payment not in self.account.results, result
            self.account.told_result(payment, result)

    def pay_until_killed(self, payments: Sequence[Payment], after_s: float) -> None:
        record = self._network.root / "net/payer/submissions.jsonl"
        size = record.stat().st_size if record.exists() else 0
        command = self._network.launch(*self._words(payments))
        while command.process.is_alive() and not (record.exists() and record.stat().st_size > size):
            wall_clock.sleep(0.005)
        wall_clock.sleep(after_s)
        command.process.kill()
        command.wait()

    def pay_on_a_full_disk(self, payment: Payment) -> None:
        done = self._network.run(*self._words([payment]), codes=(2,), is_full=True)
        assert "no space is left" in done.errors, done

    def reuse_reference(self, payment: Payment) -> None:
        """Sends another amount under a used reference, and must be told what that has paid."""
        (result,) = self._send([payment._replace(paisa=payment.paisa + 5000)])
        assert result["code"] == "E_DUP", result
        self.account.told_result(payment, result["first"])

    def read_receipt(self, payment: Payment) -> None:
        done = self._network.run(*SUBMIT, "--receipt", payment.reference, codes=(0, 1, 4))
        answer = json.loads(done.out)
        if answer["receipt"] is None:
            self.account.told_no_receipt(payment, answer["height"])
        else:
            self.account.told_result(payment, answer["receipt"])

    def read_balance(self) -> None:
        answer = json.loads(self._network.run(*SUBMIT, "--balance", "payer/cash").out)
        self.account.told_balance(answer["height"], answer["holdings"][0]["free"])

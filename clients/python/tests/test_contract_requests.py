"""Estimates, failures and events, with responses that a real node does not produce on demand."""

import asyncio

from fakes import DEADLINE_S, HANG_UP, SILENCE, WithFakes, signed_in, status
from vectors import secret
from witan import Call, Deploy, FailedCall, MalformedError, Put, QueryFailedError, TransactionFailedError

CONTRACT = secret(2).address
REJECTED = {"op": 0, "cause": "REJECTED", "code": 7, "message": "\x1b[2J"}


def estimate(*items):
    return {"items": list(items)}


def measured(op, withdraw="5"):
    return {"op": op, "fuel": 900_000, "fuelUsed": 600_000, "withdraw": withdraw}


def unmeasured(op):
    return {"op": op, "fuel": 4_100_000}


def event(sequence, **fields):
    block = {"group": 1, "height": 5, "next": {"group": 1, "height": 5, "index": sequence + 1}}
    origin = {"contract": CONTRACT, "txId": "0x" + "00" * 32, "signer": CONTRACT}
    return {"type": "event", "sequence": sequence, "data": "0x01", **block, **origin, **fields}


class ContractRequestsTest(WithFakes):
    async def test_one_estimate_fills_only_what_is_unset_and_stays_within_the_limit(self):
        items = [{"op": op, "fuel": 400_000, "withdraw": "9"} for op in (1, 2, 3)]
        node = await self.node(contract_estimate=[estimate(*items, {"op": 4, "fuel": 400_000})])
        ops = [
            Put("k", "v"),
            Deploy(b"code"),
            Call(CONTRACT, "a", withdraw=0),
            Call(CONTRACT, "b", fuel=4_500_000),
            Call(CONTRACT, "c"),
        ]
        signed = (await self.client(node).sign(iter(ops))).transaction.ops
        self.assertEqual([op.fuel for op in signed[1:]], [166_666, 166_666, 4_500_000, 166_666])
        self.assertEqual([op.withdraw for op in signed[2:]], [0, 9, 0])
        (request,) = node.requests["contract_estimate"]
        self.assertEqual(request["unsigned"]["ops"][1]["salt"], str(signed[1].salt))

    async def test_measured_fuel_is_allocated_before_any_margin(self):
        client = self.client(await self.node(contract_estimate=[estimate(unmeasured(0), measured(1), measured(2))]))
        for fuel, expected in [(1_000_000, [3_168_181, 831_818]), (4_400_000, [0, 600_000]), (4_900_000, [0, 100_000])]:
            signed = await client.sign([Call(CONTRACT, "a"), Call(CONTRACT, "b"), Call(CONTRACT, "c", fuel=fuel)])
            self.assertEqual([op.fuel for op in signed.transaction.ops], [*expected, fuel])

    async def test_other_nodes_complete_an_estimate_and_their_failures_are_ignored(self):
        replies = [
            estimate(measured(0), unmeasured(1)),
            HANG_UP,
            estimate(unmeasured(0), measured(1) | {"fuelUsed": -1}),
            estimate(measured(0, "6"), measured(1, "7")),
            estimate(),
        ]
        nodes = [await self.node(contract_estimate=[reply]) for reply in replies]
        signed = await self.client(*nodes).sign([Call(CONTRACT, "m")] * 2)
        self.assertEqual([(op.fuel, op.withdraw) for op in signed.transaction.ops], [(900_000, 5), (900_000, 7)])
        self.assertEqual([len(node.requests["contract_estimate"]) for node in nodes], [1, 1, 1, 1, 0])

    async def test_a_silent_further_node_does_not_get_the_clients_whole_timeout(self):
        replies = [estimate(unmeasured(0)), SILENCE, estimate(measured(0))]
        client = self.client(*[await self.node(contract_estimate=[reply]) for reply in replies], timeout=3600)
        signed = await asyncio.wait_for(client.sign([Call(CONTRACT, "m")]), DEADLINE_S)
        self.assertEqual(signed.transaction.ops[0].fuel, 900_000)

    async def test_no_further_node_is_asked_once_an_estimate_is_measured_or_predicts_a_failure(self):
        failing = [unmeasured(0) | {"failedCall": REJECTED}, unmeasured(1)]
        spare = await self.node(contract_estimate=[estimate()])
        for answers in ([[measured(0), measured(1)]], [failing], [[unmeasured(0), unmeasured(1)], failing]):
            asked = [await self.node(contract_estimate=[estimate(*items)]) for items in answers]
            await self.client(*asked, spare).sign([Call(CONTRACT, "m")] * 2)
        self.assertEqual(spare.requests["contract_estimate"], [])

    async def test_complete_or_invalid_operations_are_not_estimated(self):
        node = await self.node(contract_estimate=[estimate()])
        client = self.client(node)
        await client.sign([Call(CONTRACT, "m", fuel=0, withdraw=0)])
        with self.assertRaisesRegex(ValueError, "method's name"):
            await client.sign([Call(CONTRACT, "_init")])
        self.assertEqual(node.requests["contract_estimate"], [])

    async def test_a_node_with_a_malformed_estimate_is_skipped(self):
        honest = await self.node(contract_estimate=[estimate({"op": 0, "fuel": 5})])
        for items in ([], [{"op": 1, "fuel": 1}], [{"op": 0, "fuel": -1}], [{"op": 0, "fuel": 1, "withdraw": "-1"}]):
            broken = await self.node(contract_estimate=[estimate(*items)])
            signed = await self.client(broken, honest).sign([Call(CONTRACT, "m")])
            self.assertEqual(signed.transaction.ops[0].fuel, 5)

    async def test_a_predicted_failure_is_submitted_and_the_receipt_decides(self):
        predicted = estimate({"op": 0, "fuel": 5, "failedCall": REJECTED})
        node = await self.node(contract_estimate=[predicted], tx_submit=[status("committed")])
        self.assertEqual((await self.client(node).call_contract(CONTRACT, "m")).status, "committed")
        self.assertEqual(signed_in(node.requests["tx_submit"][0]).transaction.ops[0].fuel, 5)

    async def test_an_error_has_the_code_or_the_cause_and_none_of_the_nodes_text(self):
        for failure, message in [
            (REJECTED, r"CALL_FAILED at ops\[0\]: the contract returned error code 7$"),
            ({"op": 2, "cause": "BAD_POINTER"}, r"ops\[2\]: the contract accessed memory out of bounds$"),
            ({"op": 0, "cause": "NEWER"}, "the contract failed with NEWER$"),
        ]:
            result = {"result": {"reason": "CALL_FAILED", "failedCall": failure}}
            node = await self.node(tx_submit=[lambda params, result=result: status("aborted")(params) | result])
            with self.assertRaisesRegex(TransactionFailedError, message):
                await self.client(node).call_contract(CONTRACT, "m", fuel=1, withdraw=0)

    async def test_a_failed_query_is_an_answer_and_is_not_repeated(self):
        first, second = [await self.node(contract_query=[{"failedCall": REJECTED}]) for _ in range(2)]
        with self.assertRaisesRegex(QueryFailedError, "error code 7") as caught:
            await self.client(first, second).query_contract(CONTRACT, "m")
        self.assertEqual(caught.exception.failed_call, FailedCall(0, "REJECTED", 7))
        self.assertEqual(first.requests["contract_query"][0]["signer"], secret(1).address)
        self.assertEqual(second.requests["contract_query"], [])

    async def test_a_query_says_if_its_node_is_out_of_touch(self):
        view = {"output": "0x01", "fuelUsed": 9, "group": 1, "height": 2}
        client = self.client(await self.node(contract_query=[view, view | {"outOfTouch": True}]))
        self.assertEqual([(await client.query_contract(CONTRACT, "m")).out_of_touch for _ in range(2)], [False, True])

    async def test_a_malformed_failure_is_refused(self):
        for change in ({"cause": "\x1b[2J"}, {"op": -1}, {"code": None}, {"code": 2**32}):
            node = await self.node(contract_query=[{"failedCall": REJECTED | change}])
            with self.assertRaises(MalformedError):
                await self.client(node).query_contract(CONTRACT, "m")

    async def test_events_resume_on_the_next_node_after_any_fault(self):
        for fault in ([], [event(0)], [event(7, contract=secret(3).address)]):
            first = await self.node(chain_getBlock=[{"height": 4}], contract_subscribeEvents=[[event(0), *fault]])
            second = await self.node(contract_subscribeEvents=[[event(1)]])
            async with await self.client(first, second).watch_events(CONTRACT, group=1) as events:
                self.assertEqual([(await events.next(DEADLINE_S)).sequence for _ in range(2)], [0, 1])
            (request,) = second.requests["contract_subscribeEvents"]
            self.assertEqual((request["contract"], request["from"]), (CONTRACT, [event(0)["next"]]))

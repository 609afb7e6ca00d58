"""Process pools, and threads that outlive the main thread."""

import asyncio
import pickle
import sys

import witan
import witan.testing
from fakes import WithFakes
from vectors import secret
from witan import CallResult, Entry, Exists, FailedCall, Outcome, Put, Transaction, WitanError

OUTLIVING = """
import asyncio, sys, threading, types

def work():
    threading.main_thread().join()
    import witan, witan.testing

    key = witan.SecretKey.random()
    signer = types.SimpleNamespace(public_key=key.public_key, sign=key.sign)

    async def sign():
        async with witan.AsyncClient(sys.argv[1], key=signer) as client:
            return await client.sign([witan.Get("k")])

    with witan.Client(sys.argv[1], key=signer) as client:
        print(client.sign([witan.Get("k")]).has_valid_signature(), asyncio.run(sign()).has_valid_signature())

threading.Thread(target=work).start()
"""


def subclasses(cls):
    return {cls}.union(*map(subclasses, cls.__subclasses__()))


def sample_errors():
    call, entry = FailedCall(0, "REJECTED", 7), Entry(b"k", "list", (b"v",), 3, provisional=True)
    result = CallResult(secret(1).address, 1, b"output", 0, (b"event",))
    outcome = Outcome("0x00", "failed", "CHECK_FAILED", (entry,), calls=(result,), failed_call=call)
    signed = Transaction(bytes(32), secret(1).address, 1, 2, (Exists("k"),), (Put("k", "v"),)).sign(secret(1))
    rpc = witan.RpcError(-32040, "limited", {"reason": "RATE_LIMITED", "retryable": True, "nodes": ["n1"]})
    # The arguments of each constructor, which its subclasses inherit.
    arguments = {
        WitanError: ("message",),
        witan.RpcError: (rpc.code, "limited", rpc.data),
        witan.ScanExpiredError: (rpc,),
        witan.ProofError: ("WRONG_CHAIN", "message"),
        witan.MissingEpochError: ("UNKNOWN_EPOCH", 1, 2),
        witan.TransactionFailedError: (outcome, [Exists("k")]),
        witan.QueryFailedError: ("count", call),
        witan.OutcomeUnknownError: (signed,),
    }
    errors = [
        cls(*next(arguments[base] for base in cls.__mro__ if base in arguments)) for cls in subclasses(WitanError)
    ]
    return [*errors, witan.TransportError("message", sent=False, retryable=False)]


def test_every_error_survives_pickling():
    errors = sample_errors()
    assert {witan.testing.NetworkError, witan.ConflictError} <= set(map(type, errors))
    for error in errors:
        error.add_note("a note")
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), str(copy), copy.args, vars(copy)) == (type(error), str(error), error.args, vars(error))


class OutlivingTest(WithFakes):
    async def test_host_names_and_blocking_signers_work_after_the_main_thread_has_returned(self):
        url = (await self.node()).url.replace("127.0.0.1", "localhost")
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-c", OUTLIVING, url, stdout=asyncio.subprocess.PIPE
        )
        self.assertEqual((await process.communicate())[0], b"True True\n")

from dataclasses import replace

from fakes import DEADLINE_S, WithFakes, error
from vectors import document, light
from witan import ProofError, Verifier
from witan.codec import decode, encode
from witan.parsing import from_hex, to_hex
from witan.proofs import wire
from witan.proofs.online import verify_online
from witan.transport import Node

VECTORS = light("epochs")


def without_links(proof):
    return {"proof": {"bytes": to_hex(encode(replace(proof, links=())))}}


class OnlineProofsTest(WithFakes):
    def setUp(self):
        valid = [case["proof"] for case in VECTORS["cases"] if case["is"] == "header" and not case["refused"]]
        headers = [decode(wire.SealedHeader, from_hex(proof)) for proof in valid]
        self.sealed = next(each for each in headers if each.header.group and each.header.epoch > 1)
        proofs = (VECTORS["learned"][0], VECTORS["cases"][0]["proof"])
        self.proof, self.other = (decode(wire.EpochProof, from_hex(proof)) for proof in proofs)
        self.pages = [{"links": [to_hex(encode(link))]} for link in self.proof.links]

    async def verify(self, epoch, pages):
        fake = await self.node(chain_getEpoch=[epoch], chain_getEpochLinks=pages)
        node, verifier = Node(fake.url, None, None, DEADLINE_S), Verifier(VECTORS["genesis"])
        self.addAsyncCleanup(node.close)
        return await verify_online(node, verifier, lambda: verifier.verify_header(encode(self.sealed)))

    async def test_a_missing_epoch_and_its_older_links_are_fetched(self):
        self.assertEqual((await self.verify(without_links(self.proof), self.pages)).epoch, self.sealed.header.epoch)

    async def test_a_node_that_does_not_prove_the_epoch_ends_the_search(self):
        for epoch, pages, expected in [
            (error(-32030, "NOT_FOUND"), [], ("UNKNOWN_EPOCH", True)),
            (without_links(self.proof), self.pages[:1], ("UNKNOWN_EPOCH", True)),
            (without_links(self.proof), [{"links": [], "recovered": 2}], ("ROOT_RECOVERED", False)),
            (without_links(self.other), self.pages, ("ANOTHER_SUBJECT", False)),
        ]:
            with self.assertRaises(ProofError) as caught:
                await self.verify(epoch, pages)
            self.assertEqual((caught.exception.reason, caught.exception.retryable), expected)

    async def test_a_node_with_a_false_proof_is_skipped(self):
        liar, honest = [await self.node(state_get=[document(name)]) for name in ("absent", "list")]
        verifier = Verifier(document("genesis"))
        self.assertEqual((await self.client(liar, honest, verifier=verifier).prove("list")).entry.type, "list")
        with self.assertRaises(ProofError):
            await self.client(liar, verifier=verifier).prove("list")

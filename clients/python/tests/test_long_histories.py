import unittest
from dataclasses import replace

from vectors import light
from witan import Verifier
from witan.parsing import from_hex
from witan.proofs.epochs import Epochs
from witan.proofs.links import RecentLinks
from witan.proofs.retired import Retirements


class LongHistoriesTest(unittest.TestCase):
    def test_the_number_of_epochs_has_no_limit(self):
        first = Verifier(light("epochs")["genesis"]).known_epoch(0, 1)
        records = (replace(first, epoch=epoch, members=first.members[:1]) for epoch in range(1, 66_001))
        self.assertEqual(Epochs(bytes(32), 1, records, Retirements()).newest_root, 66_000)

    def test_a_document_keeps_the_newest_links_that_fit(self):
        links = RecentLinks()
        for epoch in [*range(2, 30), 29, 3]:
            links.add(epoch, bytes([epoch]) * 2**20)
        self.assertEqual([from_hex(link[:4])[0] for link in links.to_json()], list(range(14, 30)))

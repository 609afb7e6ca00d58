import subprocess
import sys

import leader_election
from leader_election import LEADER, TICKS
from network import DEADLINE_S, ENVIRONMENT, WithUpgradedNetwork
from witan import Add, TransactionFailedError, VersionIs


def next_term(changes, name):
    """Returns the token under which a replica next does its work."""
    holder = None
    while True:
        entry = changes.next(DEADLINE_S).entry
        if entry.key == LEADER.encode():
            holder = entry
        elif holder and holder.value == name.encode():
            return holder.version


class LeaderElectionTest(WithUpgradedNetwork):
    def start(self, name):
        command = [sys.executable, leader_election.__file__, name]
        replica = subprocess.Popen(command, cwd=self.folder, env=ENVIRONMENT, stdout=subprocess.DEVNULL)
        self.addCleanup(self.enterContext(replica).kill)
        return replica

    def test_the_successor_of_a_killed_leader_has_a_higher_token(self):
        client = self.client()
        with client.watch("{clock}/") as changes:
            leader = self.start("ada")
            token = next_term(changes, "ada")
            self.start("bob")
            leader.kill()
            self.assertGreater(next_term(changes, "bob"), token)
        with self.assertRaisesRegex(TransactionFailedError, "CHECK_FAILED"):
            client.transact([Add(TICKS, 1)], checks=[VersionIs(LEADER, token)])

import subprocess
import time

import leader_election
from leader_election import LEADER, TICKS
from network import DEADLINE_S, ENVIRONMENT, WithUpgradedNetwork, documented_command
from witan import Add, TransactionFailedError, VersionIs


def next_term(changes, replica):
    """Returns the token under which a replica next does its work."""
    name, holder, deadline = replica.args[-1], None, time.monotonic() + DEADLINE_S
    while time.monotonic() < deadline:
        assert replica.poll() is None, f"{replica.args} exited with {replica.returncode}"
        try:
            entry = changes.next(1).entry
        except TimeoutError:
            continue
        if entry.key == LEADER.encode():
            holder = entry
        elif holder and holder.value == name.encode():
            return holder.version
    raise AssertionError(f"{name} did no work; the last holder was {holder}")


class LeaderElectionTest(WithUpgradedNetwork):
    def start(self, command):
        replica = subprocess.Popen(command, cwd=self.folder, env=ENVIRONMENT, stdout=subprocess.DEVNULL)
        self.addCleanup(self.enterContext(replica).kill)
        return replica

    def test_the_successor_of_a_killed_leader_has_a_higher_token(self):
        client = self.client()
        with client.watch("{clock}/") as changes:
            leader = self.start(documented_command(leader_election))
            token = next_term(changes, leader)
            successor = self.start([*leader.args[:-1], "successor"])
            leader.kill()
            self.assertGreater(next_term(changes, successor), token)
        with self.assertRaisesRegex(TransactionFailedError, "CHECK_FAILED"):
            client.transact([Add(TICKS, 1)], checks=[VersionIs(LEADER, token)])

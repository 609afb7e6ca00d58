"""The README's examples run, and the API reference is current. test_installation.py runs the other two examples."""

import re
import sys
import textwrap
from pathlib import Path

from network import REPOSITORY, WithUpgradedNetwork

PACKAGE = Path(__file__).resolve().parents[1]
README = (PACKAGE / "README.md").read_text()


class DocumentationTest(WithUpgradedNetwork):
    SHARDS = 1

    def test_the_examples_that_continue_the_first_program_run(self):
        first, *others = re.findall(r"```python\n(.*?)```", README, re.DOTALL)
        continuations = [textwrap.indent(example, "    ") for example in others if "witan_network" not in example]
        self.assertEqual(len(continuations), len(others) - 1)
        (self.folder / "contracts").symlink_to(REPOSITORY / "contracts")
        (self.folder / "password.txt").write_text("correct horse\n")
        self.witan(re.search(r"`witan (keys new .*?)`", README)[1])
        self.command(sys.executable, "-c", first.partition("    client.put")[0] + "".join(continuations))

    def test_the_api_reference_is_current(self):
        generated = self.command(sys.executable, PACKAGE / "scripts/api_reference.py")
        self.assertEqual((PACKAGE / "API.md").read_text(), generated, "regenerate API.md as its first lines say")

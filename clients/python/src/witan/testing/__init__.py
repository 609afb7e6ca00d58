"""Private networks for tests. The pytest fixtures in `pytest_witan` build on them."""

from .command import NetworkError
from .network import TemporaryNetwork

__all__ = ["NetworkError", "TemporaryNetwork"]

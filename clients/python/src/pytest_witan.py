"""The pytest plugin, with fixtures for `witan.testing.TemporaryNetwork`.

pytest loads it for every run in the environment. It therefore lives outside the package `witan`, and imports that only
for a test that asks for a network.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from witan.testing import TemporaryNetwork


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "witan_network(**options): options of the fixture, such as nodes=4 or shards=2")


@pytest.fixture(scope="session")
def witan_options() -> dict[str, Any]:
    """The options of all Witan networks. Override this fixture to set them."""
    return {}


@pytest.fixture
def witan_network(request: pytest.FixtureRequest, witan_options: dict[str, Any]) -> Iterator[TemporaryNetwork]:
    """A new Witan network for this test. The marker `witan_network` overrides options, and the closest one wins."""
    options: dict[str, Any] = {}
    for marker in request.node.iter_markers("witan_network"):
        if marker.args:
            raise TypeError("the marker witan_network takes only keyword arguments, such as nodes=4")
        options = {**marker.kwargs, **options}
    yield from _network(witan_options | options)


@pytest.fixture(scope="session")
def witan_session_network(witan_options: dict[str, Any]) -> Iterator[TemporaryNetwork]:
    """One Witan network that all tests share. Markers do not affect it."""
    yield from _network(witan_options)


def _network(options: dict[str, Any]) -> Iterator[TemporaryNetwork]:
    from witan.testing import TemporaryNetwork

    with TemporaryNetwork(**options) as network:
        yield network

import pytest

from tests.agents.conftest import serve  # noqa: F401
from tests.lab.notebook.asking_kit import team  # noqa: F401
from tests.lab.notebook.conftest import notebook  # noqa: F401
from tests.postgres import running_postgres


@pytest.fixture(scope="session")
def postgres():
    with running_postgres() as server:
        yield server

"""The judge's tests have the fixtures, the hooks and the options of the workbench's."""

from tests.conftest import *  # noqa: F403

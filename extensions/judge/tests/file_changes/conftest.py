from tests.lab.conftest import labs, url

__all__ = ["labs", "url"]

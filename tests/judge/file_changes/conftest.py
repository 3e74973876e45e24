from tests.lab.conftest import lab, labs, url

__all__ = ["lab", "labs", "url"]

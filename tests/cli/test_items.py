"""The command `items`."""

import pytest

import hexdag_lab as hx


@hx.node(each="documents")
def read(document, wanted=0):
    number = int(document.split()[-1])
    return {"share": 60 // number, "is_wanted": number == wanted, "quote": f"\x1b[2J{document}"}


def test_items_are_listed_on_one_screen_shown_in_full_and_exported(shell):
    shell.environment |= {"COLUMNS": "80", "HEXDAG_STORE": f"sqlite:///{shell.home}/lab.db"}
    with hx.Lab(pool="inline", store=shell.environment["HEXDAG_STORE"]) as lab:
        run = lab.start(hx.Dag.of(read), {"documents": ["word " * 100 + str(number) for number in range(30)]})
        with pytest.raises(hx.RunFailed):
            run.wait(60)
        run.set_params("read", {"wanted": 29})
        with pytest.raises(hx.RunFailed):
            run.wait(60)

    def items(*options, code=0):
        return shell("items", run.id, "read", *options, code=code)

    listed = items()
    assert len(listed.splitlines()) < 25
    assert max(map(len, listed.splitlines())) <= 80
    assert "ZeroDivisionError" in listed
    assert "\x1b" not in listed
    assert "False -> True" in items("--changed-since", "1")
    largest = items("--sort", "result.share", "--descending", "--columns", "result.share").splitlines()[3]
    assert largest.split() == ["1", "60"]
    assert "60 // number" in items("--show", "0")
    items("--search", "word 29", "--export", "found.csv")
    assert (shell.home / "found.csv").read_text("utf-8-sig").count("word") == 200
    items("--search", "word 29", "--export", "excel.csv", "--excel")
    assert (shell.home / "excel.csv").read_bytes() == b"\xef\xbb\xbf" + (shell.home / "found.csv").read_bytes()
    assert "--export FILE.csv" in items("--excel", code=2)

    assert "exists already" in items("--export", "found.csv", code=2)
    assert "result.share" in items("--sort", "share", code=2)
    assert "no item '30'" in items("--show", "30", code=2)
    assert "earlier results in v1" in items("--changed-since", "7", code=2)

"""A graph file is the same graph however a person's program has saved it; where it cannot be, the line is named."""

from unicodedata import normalize

import pytest

import hexdag_lab as hx


@hx.node
def fit(title="", rate=0.1):
    return title, rate


DAG = hx.Dag.of(fit.as_node("fit", title="Überblick 😀"), fit.as_node("größe", rate=0.25).after("fit"))
CATALOG = hx.Catalog(fit)
FORMS = [("to_json", hx.Dag.from_json), ("to_yaml", hx.Dag.from_yaml)]


@pytest.mark.parametrize(("written", "read"), FORMS)
class TestAGraphFile:
    @pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
    @pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
    def test_in_any_encoding_that_it_names(self, written, read, encoding, line_end):
        data = getattr(DAG, written)().replace("\n", line_end).encode(encoding)
        assert read(data, CATALOG) == DAG

    def test_as_text_with_a_byte_order_mark(self, written, read):
        assert read("\ufeff" + getattr(DAG, written)(), CATALOG) == DAG

    def test_in_an_old_encoding_is_refused_by_its_line(self, written, read):
        data = getattr(DAG, written)().replace("😀", "").encode("cp1252")
        line = data[: data.index(b"\xdc")].count(b"\n") + 1
        with pytest.raises(hx.SchemaError, match=f"line {line}: byte 0xdc is not UTF-8; save the file as UTF-8"):
            read(data, CATALOG)

    @pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32"])
    def test_in_a_rare_encoding_is_refused_with_the_fix(self, written, read, encoding):
        with pytest.raises(hx.SchemaError, match=r"NUL characters.*save the file as UTF-8"):
            read(getattr(hx.Dag.of(fit), written)().encode(encoding), CATALOG)

    def test_read_in_the_wrong_encoding_says_so(self, written, read):
        misread = getattr(DAG, written)().replace("😀", "").encode("utf-8-sig").decode("cp1252", "replace")
        with pytest.raises(hx.SchemaError, match="was read with another encoding; use open"):
            read(misread, CATALOG)

    def test_with_names_that_macos_has_taken_apart(self, written, read):
        again = read(getattr(DAG, written)().replace("größe", normalize("NFD", "größe")), CATALOG)
        assert again == DAG
        assert again.wires("größe") == DAG.wires("größe")


def test_a_name_is_the_same_composed_and_taken_apart():
    composed, apart = (normalize(form, "größe") for form in ("NFC", "NFD"))
    assert composed != apart

    def added(größe):
        return größe + 1

    dag = hx.Dag.of(hx.NodeSpec(apart, lambda: 1), hx.NodeSpec("end", lambda: 2).after(composed))
    assert apart in dag
    assert composed in dag
    assert dag.nodes.get(apart) is dag.nodes[composed]
    assert hx.NodeSpec("x", added, params={apart: 1}).params == {composed: 1}
    with hx.Lab(pool="inline", store="memory://") as lab:
        assert lab.start(hx.Dag.of(added), inputs={apart: 1}).wait(20) == {"added": 2}

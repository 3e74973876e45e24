"""What Python 3.15 has added works in the code of nodes."""

from tests.core.processes import output_of

PROGRAM = """
{lazy}import json
{lazy}from statistics import mean
import hexdag_lab as hx

RATES = frozendict(vat={vat})

def total():
    return json.dumps([mean([*row for row in [[1], [2, 6]]]), RATES["vat"], t"{{1 + 1}}".values])

dag = hx.Dag.of(total)
with hx.Lab(pool="inline", store="memory://") as lab:
    print(dag.nodes["total"].digest.hex(), lab.start(dag).wait(20)["total"], sep="|")
"""


def digest_and_result(tmp_path, **parts):
    script = tmp_path / "program.py"
    script.write_text(PROGRAM.format(**parts))
    return output_of(f"import runpy; runpy.run_path({str(script)!r}, run_name='__main__')").strip().split("|")


def test_a_lazy_import_counts_and_travels_like_any_other_and_a_frozendict_counts_by_content(tmp_path):
    digest, result = digest_and_result(tmp_path, lazy="lazy ", vat=19)
    assert result == "[3, 19, [2]]"
    assert digest_and_result(tmp_path, lazy="", vat=19)[0] == digest
    assert digest_and_result(tmp_path, lazy="lazy ", vat=7)[0] != digest

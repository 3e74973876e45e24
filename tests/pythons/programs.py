"""Runs a program as a script, whose functions have a source and cannot be imported."""

from tests.core.processes import output_of


def printed_by(tmp_path, program):
    script = tmp_path / "program.py"
    script.write_text(program)
    return output_of(f"import runpy; runpy.run_path({str(script)!r}, run_name='__main__')").splitlines()

"""What is hidden from a sandbox gets no rule that allows it."""

from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.worker.sandbox.access import ReadablePaths, path_rules


def test_a_hidden_folder_stays_hidden_although_something_in_it_is_hidden_too(tmp_path):
    (folder := tmp_path / ".hexdag").mkdir()
    for path in (folder / "key", folder / "lab.db", tmp_path / "data.csv"):
        path.write_text("")
    readable = ReadablePaths.of(["."], str(tmp_path)).without([str(folder / "lab.db")])

    allowed = [rule.path for rule in path_rules(Sandbox(read="."), readable) if rule.path.startswith(f"{tmp_path}/")]

    assert allowed == [str(tmp_path / "data.csv")]

"""How the commands show and extend what is left of a study."""

import io

from rich.console import Console

from hexdag_lab.cli.follow_study import progress_bar


def test_a_narrow_terminal_shows_the_count_and_the_time_that_is_left():
    console = Console(file=io.StringIO(), width=80)
    bar = progress_bar(console)
    bar.add_task("2 running, 90 s left · " + "mean_absolute_error " * 5, completed=13, total=100)
    console.print(bar)
    assert "13/100 2 running, 90 s left · mean_absolute_error" in console.file.getvalue()


def test_an_extension_by_nothing_names_the_flags(shell):
    assert "--seconds 600" in shell("extend-study", "model", code=2)

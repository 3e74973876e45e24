"""A lab's widgets beside a plot of your own: `panel serve notebooks/own_app.py`."""

import panel as pn
from bokeh.plotting import figure

import hexdag_lab as hx
from hexdag_lab import widgets


def wave(height: float = 1.0) -> list[float]:
    return [height * (x % 10) for x in range(30)]


def smooth(wave: list[float], width: int = 3) -> list[float]:
    return [sum(wave[x : x + width]) / width for x in range(len(wave) - width)]


def start() -> tuple[hx.Lab, hx.Run]:
    lab = hx.Lab(pool="inline", store="memory://", owner="dana", policy="pair")
    lab.add_agent(hx.HumanAgent("marie"))  # she can vote too, on a server with logins
    lab.add_agent(hx.Agent("sam"))
    run = lab.start(hx.Dag.of(wave, smooth))
    run.wait()
    run.set_params("smooth", {"width": 8}, by="sam", reason="the curve is still jagged")
    return lab, run


def plot(node: str | None, _result_id: str) -> figure:
    values = run.results().get(node, [])
    drawn = figure(title=node or "Select a node", height=240, sizing_mode="stretch_width")
    drawn.line(list(range(len(values))), values)
    return drawn


lab, run = pn.state.as_cached("lab", start)  # one lab for all visitors
waves = widgets.Waves(run, selected="wave")
mine = pn.bind(plot, waves.param.selected, waves.param.result_id)  # drawn again for each new result
main = [waves, mine, widgets.Approvals(lab, by="dana"), widgets.VersionDiff(run)]
pn.template.BootstrapTemplate(title="My lab", main=main).servable()

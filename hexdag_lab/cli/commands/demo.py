"""The command `demo` and its options."""

from __future__ import annotations

import argparse
import os
from importlib import import_module

from hexdag_lab.agents.models.config import EXAMPLE, Endpoint
from hexdag_lab.cli.parser import POOL, Commands
from hexdag_lab.support.judge_registry import has_judge, load_part

SEEDS = 2**32  #: scikit-learn takes no larger one
DEMOS = {
    "incident": "a team on one graph, which is the default",
    "desk": "a queue of agents with tools",
    "research": "a graph and the verdict on its prompt",
}
JUDGE_DEMOS = {"notebook": "a notebook is checked and improved"}
SCRIPTED = {"incident": "hexdag_lab.cli.demo_incident", "desk": "hexdag_lab.cli.demo_desk"}


def add(commands: Commands) -> None:
    """Add it to the parser."""
    demo = commands.add("demo", _demo, "watch a team of agents at work, and cast a vote; it needs no key")
    demos = DEMOS | JUDGE_DEMOS if has_judge() else DEMOS
    demo.add_argument(
        "name",
        nargs="?",
        default="incident",
        choices=(*DEMOS, *JUDGE_DEMOS),
        metavar="NAME",
        help="; ".join(f"{name}: {text}" for name, text in demos.items()),
    )
    demo.add_argument("--yes", action="store_true", help="approve without asking, unless a model wrote the code")
    seed_help = "the seed for the notebook demo's split and its agents" if has_judge() else argparse.SUPPRESS
    demo.add_argument("--seed", type=int, help=seed_help)
    demo.add_argument("--pool", **POOL)
    demo.add_argument("--run-id", default=None, help="the id of the run; default: the next free run-N")
    demo.add_argument(
        "--serve",
        action=argparse.BooleanOptionalAction,
        default=None,
        help="keep a dashboard open until you press Ctrl-C, or start none",
    )
    demo.add_argument("--owner", default=None, help="your name; default: your login name")
    demo.add_argument(
        "--model",
        default=None,
        metavar="NAME",
        help=f"run a demo that is not scripted with this model, such as {EXAMPLE}",
    )
    demo.add_argument("--llm", default=None, metavar="URL", help="the OpenAI-compatible server that has the model")
    demo.add_argument("--llm-key", default=None, metavar="VARIABLE", help="the environment variable with its key")


def _demo(options: argparse.Namespace) -> int:
    os.environ.setdefault("PYDANTIC_AI_NO_BANNER", "1")  # its banner would fill the screen, and look for updates
    name = options.name
    if options.seed is not None and name != "notebook":
        raise ValueError(f"the {name} demo has nothing random; leave out --seed, or run `hexdag-lab demo notebook`")
    if name in SCRIPTED:
        if _names_model(options):
            raise ValueError(f"the {name} demo is scripted; for a live model, run `hexdag-lab demo research`")
        import_module(SCRIPTED[name]).run_demo(options)
    elif name == "notebook":
        _notebook_demo(options)
    else:
        _research_demo(options)
    return 0


def _names_model(options: argparse.Namespace) -> bool:
    return options.model is not None or options.llm is not None


def _research_demo(options: argparse.Namespace) -> None:
    from hexdag_lab.cli.demo_research import run_demo

    run_demo(options, _model(options))


def _notebook_demo(options: argparse.Namespace) -> None:
    options.seed = options.seed or 0
    if not 0 <= options.seed < SEEDS:
        raise ValueError(f"--seed must be 0 or more and below {SEEDS}, not {options.seed}")
    load_part("demo notebook")(options, _model(options))


def _model(options: argparse.Namespace) -> Endpoint | None:
    if options.llm is not None:
        return Endpoint(options.model or "default", options.llm, options.llm_key)
    if options.model is not None and ":" not in options.model:
        raise ValueError(f"--model needs a provider, as in {EXAMPLE}, or a server: --llm URL")
    return None if options.model is None else Endpoint(options.model)

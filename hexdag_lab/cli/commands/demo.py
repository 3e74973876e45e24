"""The command `demo` and its options."""

from __future__ import annotations

import argparse

from ...agents.model_config import EXAMPLE, Endpoint
from ..parser import POOL, Commands

SEEDS = 2**32  #: scikit-learn takes no larger one


def add(commands: Commands) -> None:
    """Add it to the parser."""
    demo = commands.add("demo", _demo, "see agents change a running graph, or improve a notebook")
    demo.add_argument(
        "name",
        nargs="?",
        choices=("research", "notebook"),
        help="a graph of language models, or a notebook that is checked, fixed and improved; default: research",
    )
    demo.add_argument("--yes", action="store_true", help="approve without asking, unless a model wrote the code")
    demo.add_argument("--seed", type=int, help="run the notebook demo, with this seed for its split and its agents")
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
        "--model", default=None, metavar="NAME", help=f"run it live with this language model, such as {EXAMPLE}"
    )
    demo.add_argument("--llm", default=None, metavar="URL", help="the OpenAI-compatible server that has the model")
    demo.add_argument("--llm-model", default="default", metavar="NAME", help="with --llm, the same as --model")
    demo.add_argument("--llm-key", default=None, metavar="VARIABLE", help="the environment variable with its key")


def _demo(options: argparse.Namespace) -> int:
    import sklearn  # noqa: F401  # a small installation lacks it, which is said before anything starts

    has_seed = options.seed is not None
    if has_seed and options.name == "research":
        raise ValueError("the research demo has nothing random; leave out --seed")
    if has_seed or options.name == "notebook":
        _notebook_demo(options)
    else:
        _research_demo(options)
    return 0


def _research_demo(options: argparse.Namespace) -> None:
    from ..demo_research import run_demo

    run_demo(options, _model(options))


def _notebook_demo(options: argparse.Namespace) -> None:
    from ..demo_story import run_demo

    options.seed = options.seed or 0
    if not 0 <= options.seed < SEEDS:
        raise ValueError(f"--seed must be 0 or more and below {SEEDS}, not {options.seed}")
    run_demo(options, _model(options))


def _model(options: argparse.Namespace) -> Endpoint | None:
    if options.llm is not None:
        return Endpoint(options.model or options.llm_model, options.llm, options.llm_key)
    if options.model is not None and ":" not in options.model:
        raise ValueError(f"--model needs a provider, as in {EXAMPLE}, or a server: --llm URL")
    return None if options.model is None else Endpoint(options.model)

"""The command `demo` and its options."""

from __future__ import annotations

import argparse

from ...agents.model_config import EXAMPLE, Endpoint
from ..parser import POOL, Commands

SEEDS = 2**32  #: scikit-learn takes no larger one


def add(commands: Commands) -> None:
    """Add it to the parser."""
    demo = commands.add("demo", _demo, "see an example notebook checked, fixed and improved")
    demo.add_argument("--yes", action="store_true", help="approve without asking, unless a model wrote the change")
    demo.add_argument("--seed", type=int, default=0, help="the seed of the split and the agents; default: %(default)s")
    demo.add_argument("--pool", **POOL)
    demo.add_argument("--run-id", default=None, help="the id of the run; default: the next free run-N")
    demo.add_argument(
        "--serve",
        action=argparse.BooleanOptionalAction,
        default=None,
        help="start a dashboard, until you press Ctrl-C; default: only when the demo prompts you in a terminal",
    )
    demo.add_argument("--owner", default=None, help="your name; default: your login name")
    demo.add_argument(
        "--model", default=None, metavar="NAME", help=f"a language model as the only agent, such as {EXAMPLE}"
    )
    demo.add_argument("--llm", default=None, metavar="URL", help="the OpenAI-compatible server that has the model")
    demo.add_argument("--llm-model", default="default", metavar="NAME", help="with --llm, the same as --model")
    demo.add_argument("--llm-key", default=None, metavar="VARIABLE", help="the environment variable with its key")


def _demo(options: argparse.Namespace) -> int:
    import sklearn  # noqa: F401  # a small installation lacks it, which is said before anything starts

    from ..demo_story import run_demo

    if not 0 <= options.seed < SEEDS:
        raise ValueError(f"--seed must be 0 or more and below {SEEDS}, not {options.seed}")
    run_demo(options, _model(options))
    return 0


def _model(options: argparse.Namespace) -> Endpoint | None:
    if options.llm is not None:
        return Endpoint(options.model or options.llm_model, options.llm, options.llm_key)
    if options.model is not None and ":" not in options.model:
        raise ValueError(f"--model needs a provider, as in {EXAMPLE}, or a server: --llm URL")
    return None if options.model is None else Endpoint(options.model)

"""What a step can say, and how a wrong one is answered."""

import json

import pytest
from pydantic import BaseModel, Field, TypeAdapter, ValidationError

import hexdag_lab as hx
from hexdag_lab.agents.prompts.forms import change_form, change_of
from hexdag_lab.agents.prompts.portable_schema import portable
from hexdag_lab.agents.prompts.run_inputs import RunInput
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.proposing.steps import add, set_param

from .catalogs import RESEARCH, SALES, SUPPORT


class Limited(BaseModel):
    amount: int = Field(le=10)


def pay(rows, amount, account="ours"):
    return amount


def odd(copy, _rows, depth=3):
    return copy


OPERATIONS = (
    *RESEARCH.operations,
    *SALES.operations,
    *SUPPORT.operations,
    hx.Operation(pay, params=Limited),
    hx.Operation(odd),
)
INPUTS = {"topic": RunInput(str), "years": RunInput(list[int]), "api_key": RunInput(str, has_secret=True)}
DAG = hx.Dag.of(
    RESEARCH.operation("search").node("found", {"query": "pumps"}),
    RESEARCH.operation("write").node("text", after=["found"]),
    OPERATIONS[-2].node("paid", {"amount": 1}, ["found"]),
    hx.python_source.node("code", {"source": "def run(): return 1"}),
)


@pytest.fixture(scope="module")
def form():
    return change_form(OPERATIONS, sorted(DAG), inputs=list(INPUTS), plans=True)


def made(form, *steps):
    return change_of(form.model_validate({"reason": "", "steps": steps}), DAG, OPERATIONS, inputs=INPUTS)


def set_input(name, param, source):
    return {"do": "set_input", "name": name, "param": param, "source": source}


@pytest.mark.parametrize(
    ("steps", "node", "wires"),
    [
        ([add("summarise", pages="new2"), add("search", "new2", query="topic")], "summarise_1", {"search_1": "pages"}),
        ([add("revise", text="text", flaws="found")], "revise_1", {"text": "text", "found": "flaws"}),
        ([add("critique", text="topic") | {"after": ["found"]}], "critique_1", {"found": None}),
        ([add("digest", sections=["text", "found"])], "digest_1", {"text": "*", "found": "*"}),
        ([add("odd", copy="text", _rows="found", depth=None)], "odd_1", {"text": "copy", "found": "_rows"}),
        ([add("summarise", params={"pages": ["a"]})], "summarise_1", {}),
        ([add("summarise", pages="found"), set_input("text", "notes", "new1")], "text", {"summarise_1": "notes"}),
        ([set_param("text", "notes", ["a"])], "text", {}),
    ],
)
def test_each_parameter_gets_the_source_that_its_step_names(form, steps, node, wires):
    assert dict(made(form, *steps).target.wires(node)) == wires


@pytest.mark.parametrize(
    ("steps", "error"),
    [
        ([add("critique", params={"text": "new3"})], '"inputs": {"text": "new3"}'),
        ([set_param("text", "notes", ["new3"])], 'would get the text "new3"'),
        ([add("critique", text="new2"), add("write", "new2", notes="new1")], "new1 <- new2 <- new1 is a cycle"),
        ([set_input("found", "query", "text")], "would be a cycle"),
        ([add("critique", text="found"), add("write", "new2", notes="new1")], "takes str, but found is list[str]"),
        ([add("summarise", pages="found"), add("critique", "new2", text="new1")], "text takes str"),
        ([add("summarise", pages="topic")], "but topic is str"),
        ([add("summarise", pages="years")], "but years is list[int]"),
        ([add("critique", text="new5")], "there is no node or input 'new5'"),
        ([add("critique", params={"text": "hi"}, text="topic")], "in both inputs and params"),
        ([add("odd", copy="text", _rows="text")], "can fill only one parameter"),
        ([add("search", query="api_key")], "has a secret"),
        ([set_param("found", "limit", "many")], "valid integer"),
        ([set_param("paid", "amount", 11)], "less than or equal to 10"),
        ([set_param("paid", "account", "mine")], "no parameter 'account' that you can set"),
        ([set_input("paid", "amount", "years")], "takes only a value"),
        ([set_param("code", "source", "import os")], "no parameter 'source' that you can set"),
    ],
)
def test_a_wrong_step_gets_one_error(form, steps, error):
    (said,) = made(form, *steps)
    assert error in said


def test_only_a_planner_can_set_parameters_or_run_nodes_again():
    form = change_form(RESEARCH.operations, sorted(DAG))
    rerun = {"do": "rerun", "name": "found"}
    for step in (
        set_param("found", "limit", 1),
        set_input("text", "notes", "found"),
        rerun,
        add("summarise", params={"pages": ["a"]}),
    ):
        with pytest.raises(ValidationError):
            made(form, step)


@NEEDS_MODELS
def test_the_form_can_be_filled_in_if_a_server_makes_each_field_required(form):
    import jsonschema
    from pydantic_ai.profiles.openai import OpenAIJsonSchemaTransformer

    strict = OpenAIJsonSchemaTransformer(portable(form.model_json_schema()), strict=True).walk()
    step = add("write", params={"notes": None, "audience": "everybody"}, notes="found", audience="topic")
    step["after"] = []
    jsonschema.validate({"reason": "", "steps": [step], "title": None}, strict)
    spec = made(form, step).new_specs["write_1"]
    assert (spec.inputs, spec.params) == ({"notes": "found", "audience": "topic"}, {})


def schemas_in(schema):
    yield schema
    inner = [*schema.get("properties", {}).values(), *schema.get("$defs", {}).values(), *schema.get("anyOf", ())]
    for part in [*inner, *([schema["items"]] if "items" in schema else [])]:
        yield from schemas_in(part)


def test_the_largest_form_keeps_to_the_providers_rules():
    form = change_form(OPERATIONS, [f"node_{number}" for number in range(57)], inputs=list(INPUTS), plans=True)
    schema = portable(form.model_json_schema())
    assert schema["type"] == "object"
    assert len(json.dumps(schema)) < 120_000
    assert sum(len(part.get("enum", ())) for part in schemas_in(schema)) < 1000
    for part in schemas_in(schema):
        assert not part.keys() & {"oneOf", "allOf", "discriminator", "const"}
        assert part.keys() & {"type", "anyOf", "$ref"}
        if part.get("type") == "object":
            assert part["properties"]
            assert part["additionalProperties"] is False


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (tuple[int, int], [1, 2]),
        (tuple[str, float] | None, ["a", 0.5]),
        (tuple[()], []),
        (tuple, [1, "a"]),
        (list[tuple[str, tuple[int, int]]], [["a", [1, 2]]]),
        (dict[str, tuple[int, int]], {"a": [1, 2]}),
    ],
)
def test_a_tuple_is_an_array_with_items(kind, value):
    import jsonschema

    def check(part):
        assert "prefixItems" not in part
        assert part.get("type") != "array" or part["items"]
        return part

    schema = json.loads(json.dumps(portable(TypeAdapter(kind).json_schema())), object_hook=check)
    jsonschema.validate(value, schema)

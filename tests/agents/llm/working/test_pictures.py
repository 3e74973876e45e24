"""Pictures from tools and upstream nodes reach a model as images, and stay out of the texts of the journal."""

import base64
import json
import random
import re
from io import BytesIO

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.prompts.shown_pictures import MAX_BYTES, MAX_SIDE, ShownPicture
from hexdag_lab.testing.endpoint import Misbehaviour, ToolCall, in_turn
from hexdag_lab.views.model.conversation import ConversationPage
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.tool_users import researcher, started

pytestmark = NEEDS_MODELS

KINDS_OF_AGENT = pytest.mark.parametrize("does", ["", "Looks at charts"], ids=["one question", "conversation"])


def image(shade=0, size=(40, 30)):
    from PIL import Image

    return Image.new("RGB", size, (shade % 256, shade // 256, 0))


def noise(side):
    from PIL import Image

    return Image.frombytes("RGB", (side, side), random.Random(0).randbytes(3 * side * side))


def encoded(picture, file_format="PNG"):
    file = BytesIO()
    picture.save(file, file_format)
    return file.getvalue()


def opened(data):
    from PIL import Image

    return Image.open(BytesIO(data))


def binary(data, media_type="image/png"):
    from pydantic_ai import BinaryContent

    return BinaryContent(data, media_type=media_type)


def images_in(request):
    found = re.findall(r"data:(image/\w+);base64,([\w+/=]+)", json.dumps(request.body))
    return [(media_type, base64.b64decode(data)) for media_type, data in found]


def shades_in(request):
    return [opened(data).getpixel((0, 0))[0] for _, data in images_in(request)]


def tool_of(value):
    @hx.tool(read_only=True)
    def chart() -> object:
        """Draw the chart."""
        return value

    return chart


def looking_at(value):
    def drawn():
        return value

    def look(drawn):
        """Say what the picture shows."""

    return hx.Dag.of(drawn, hx.NodeSpec("look", look, agent="analyst"))


def analyst(endpoint, **options):
    return hx.LLMAgent("analyst", model="scripted", url=endpoint.url, votes=False, **options)


def test_each_kind_of_picture_reaches_the_model_in_its_own_format_also_inside_a_value(serve, pool):
    png, jpeg, webp = encoded(image(1)), encoded(image(2), "JPEG"), encoded(image(3), "WEBP")
    result = {"title": "Sales", "charts": [hx.Picture(png), binary(webp, "image/webp")], "photo": opened(jpeg)}
    endpoint = serve(in_turn(ToolCall("chart"), "Seen."))
    with hx.Lab(pool=pool, store="memory://") as lab:
        started(lab, researcher(endpoint, [tool_of(result)])).wait(120)
    first, second, third = images_in(endpoint.asked[-1])
    assert (first, second) == (("image/png", png), ("image/webp", webp))
    assert (third[0], opened(third[1]).format) == ("image/jpeg", "JPEG")
    assert "'title': 'Sales'" in str(endpoint.asked[-1].body).replace("\\", "")


@KINDS_OF_AGENT
def test_a_picture_of_an_upstream_node_reaches_the_model(serve, pool, does):
    png, endpoint = encoded(image()), serve("Seen.")
    with hx.Lab(pool=pool, store="memory://") as lab:
        assert started(lab, analyst(endpoint, does=does), looking_at([hx.Picture(png)])).wait(120)["look"] == "Seen."
    assert images_in(endpoint.asked[0]) == [("image/png", png)]


@pytest.mark.parametrize(
    ("make", "media_type"),
    [
        (lambda: binary(encoded(image(), "BMP"), "image/bmp"), "image/png"),
        (lambda: opened(encoded(image().convert("CMYK"), "TIFF")), "image/png"),
        (lambda: image().convert("F"), "image/png"),
        (lambda: binary(encoded(image(), "JPEG"), "image/png"), "image/jpeg"),
        (lambda: opened(encoded(image(), "GIF")), "image/gif"),
        (lambda: binary(encoded(image(size=(9000, 20)), "JPEG"), "image/jpeg"), "image/jpeg"),
        (lambda: hx.Picture(encoded(noise(1200))), "image/png"),
    ],
    ids=["BMP", "TIFF", "floats", "a wrong media type", "GIF", "too wide", "too heavy"],
)
def test_a_picture_is_sent_as_a_file_that_providers_take(make, media_type):
    file = ShownPicture.of(make()).file
    sent = opened(file.data)
    assert file.media_type == sent.get_format_mimetype() == media_type
    assert len(file.data) <= MAX_BYTES
    assert max(sent.size) <= MAX_SIDE


def test_of_500_pictures_eight_are_sent_and_the_model_is_told_of_the_others(lab, serve):
    endpoint = serve(in_turn(ToolCall("chart"), "Seen."))
    with pytest.warns(UserWarning, match="at most 8 of the 500 pictures from chart"):
        started(lab, researcher(endpoint, [tool_of([image(shade) for shade in range(500)])]), run_id="run").wait(60)
    assert lab.attach("run").state.nodes["order"].files.cut_results == ("chart",)
    assert shades_in(endpoint.asked[-1]) == list(range(8))
    assert "at most 8 pictures: 492 pictures" in str(endpoint.asked[-1].body)


@hx.tool(read_only=True)
def shaded(shade: int) -> object:
    return image(shade)


def drawing(count):
    return in_turn(*(ToolCall("shaded", {"shade": shade}) for shade in range(count)), "Seen.")


def test_the_21st_picture_of_a_conversation_leaves_the_latest_eight(lab, serve):
    endpoint = serve(drawing(22))
    started(lab, researcher(endpoint, [shaded])).wait(60)
    assert [len(shades_in(request)) for request in endpoint.asked] == [*range(21), 8, 9]
    assert shades_in(endpoint.asked[-1]) == list(range(13, 22))
    assert "newer pictures need the room: 1 picture" in str(endpoint.asked[-1].body)


def test_a_server_that_takes_only_eight_pictures_gets_the_latest_eight(lab, serve):
    answers = drawing(10)
    endpoint = serve(lambda prompt: Misbehaviour(status=400) if shades_in(endpoint.asked[-1])[8:] else answers(prompt))
    started(lab, researcher(endpoint, [shaded])).wait(60)
    assert [shades_in(request) for request in endpoint.asked[-2:]] == [list(range(1, 9)), list(range(2, 10))]


@pytest.mark.parametrize(
    ("size", "sent"), [((4000, 3000), (1920, 1440)), ((100, 3840), (50, 1920)), ((1920, 1080), (1920, 1080))]
)
@pytest.mark.parametrize("kind", [hx.Picture, opened])
def test_a_large_picture_is_scaled_down_with_its_proportions(kind, size, sent):
    assert opened(ShownPicture.of(kind(encoded(image(size=size)))).file.data).size == sent


@pytest.mark.filterwarnings("ignore:.*gets only a part of it")
def test_a_request_that_is_too_long_gets_fewer_pictures_and_not_none(lab, serve):
    answers = in_turn(ToolCall("chart"), "Seen.")
    too_large = Misbehaviour(status=413)
    endpoint = serve(lambda prompt: too_large if len(images_in(endpoint.asked[-1])) > 4 else answers(prompt))
    started(lab, researcher(endpoint, [tool_of([image(shade) for shade in range(8)])])).wait(60)
    assert shades_in(endpoint.asked[-1]) == [0, 1, 2]
    assert "too long for your context: 5 pictures" in endpoint.asked[-1].prompt


def test_the_model_is_told_of_a_broken_picture_and_gets_the_others(lab, serve):
    cut_off = encoded(noise(40))[:100]
    endpoint = serve(in_turn(ToolCall("chart"), "Seen."))
    with pytest.warns(UserWarning, match="a picture from chart cannot be read"):
        started(lab, researcher(endpoint, [tool_of([hx.Picture(cut_off), binary(b"<html>"), image(7)])])).wait(60)
    assert shades_in(endpoint.asked[-1]) == [7]
    assert "because it is broken" in str(endpoint.asked[-1].body)


@KINDS_OF_AGENT
@pytest.mark.parametrize(
    ("status", "said"), [(400, "messages[1].content must be a string"), (500, "image input is not supported")]
)
def test_if_its_server_refuses_images_the_model_is_told_and_goes_on(lab, serve, does, status, said):
    refusal = Misbehaviour(status=status, body=json.dumps({"error": {"message": said}}).encode())
    endpoint = serve(lambda prompt: refusal if images_in(endpoint.asked[-1]) else "I cannot see it.")
    with pytest.warns(UserWarning, match="refuses a request with images"):
        assert started(lab, analyst(endpoint, does=does), looking_at(image())).wait(60)["look"] == "I cannot see it."
    assert "your server refuses images: 1 picture" in endpoint.asked[-1].prompt


@pytest.mark.filterwarnings("ignore:.*refuses a request with images")
def test_a_server_that_has_refused_images_gets_no_more_in_that_task(lab, serve):
    answers = in_turn(ToolCall("chart"), ToolCall("chart"), "Done.")
    endpoint = serve(lambda prompt: Misbehaviour(status=415) if images_in(endpoint.asked[-1]) else answers(prompt))
    started(lab, researcher(endpoint, [tool_of(image())])).wait(60)
    assert [len(images_in(request)) for request in endpoint.asked] == [0, 1, 0, 0]


@pytest.mark.parametrize("side", [10, 200], ids=["in the journal", "in a blob"])
@pytest.mark.parametrize("kind", [hx.Picture, binary, opened])
def test_a_conversation_has_the_id_of_a_picture_and_not_its_bytes(lab, serve, side, kind):
    picture = kind(encoded(noise(side)))
    endpoint = serve(in_turn(ToolCall("chart"), "Seen."))
    run = started(lab, researcher(endpoint, [tool_of({"chart": picture})]))
    run.wait(60)
    page = ConversationPage(run.state, "dana", {})
    page.thread(run.conversation("order"), "")
    assert f"[picture {ShownPicture.of(picture).id}]" in json.dumps(page.turns)
    assert len(json.dumps(page.turns)) < 4000
    assert len(str(run.steps("order"))) < 4000


def test_after_a_restart_the_answers_are_replayed_and_the_picture_is_sent_again(serve, tmp_path):
    @hx.tool(approve=True)
    def publish() -> str:
        return "published"

    endpoint = serve(in_turn(ToolCall("chart"), ToolCall("publish"), "Done."))
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(**options) as lab:
        run = started(lab, researcher(endpoint, [tool_of(image(5)), publish]))
        run.wait_for_inbox(60)
    with hx.Lab(**options) as lab:
        run = lab.attach(run.id)
        run.wait_for_inbox(60)[0].vote("dana", "approve")
        assert run.wait(60)["order"] == "Done."
    assert [shades_in(request) for request in endpoint.asked] == [[], [5], [5]]


@KINDS_OF_AGENT
def test_a_recording_answers_for_an_equal_picture_and_for_no_other(serve, tmp_path, does):
    endpoint, tape = serve("Seen."), tmp_path / "tape.jsonl"

    def look(picture, **options):
        with hx.Lab(pool="inline", store="memory://") as lab:
            return started(lab, analyst(endpoint, does=does, **options), looking_at(picture)).wait(60)["look"]

    assert look(noise(100), record=tape) == look(noise(100), rehearse=tape) == "Seen."
    assert len(endpoint.asked) == 1
    assert tape.stat().st_size < 3000
    with pytest.raises(hx.RunFailed, match="no answer to this question"):
        look(image(size=(100, 100)), rehearse=tape)

"""A score has no more digits than its interval supports."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from hexdag_lab.core.base.wording import counted, span
from hexdag_lab.core.evidence.digits import rounded, rounded_gain, rounded_interval, rounded_pair, rounded_share


@pytest.mark.parametrize(
    ("value", "margin", "text"),
    [
        (5.0188, 0.3, "5.0"),
        (1.3802, 0.3, "1.4"),
        (0.87312, 0.012, "0.87"),
        (45123.4, 3000, "45,000"),
        (-0.004, 0.3, "0.0"),
        (1.23456789, 1e-12, "1.23457"),
        (1.2345e17, 1e15, "1.23e+17"),
        (1.2345e-12, 2e-13, "1.2e-12"),
        (0.0, 1e-12, "0"),
        (7.666667, None, "7.667"),
        (45123.4, None, "45,123"),
        (2.0, 0.0, "2"),
        (1e17, None, "1e+17"),
    ],
)
def test_the_last_digit_is_the_first_of_the_margin(value, margin, text):
    assert rounded(value, margin) == text


def test_without_a_margin_two_scores_get_the_digits_that_tell_them_apart():
    assert rounded_pair(0.123412, 0.123448, None) == ("0.12341", "0.12345")
    assert rounded_pair(0.123412, 0.123412, None) == ("0.1234", "0.1234")


def test_a_gain_can_be_compared_with_its_noise():
    assert [rounded_gain(gain, 0.063, signed=True) for gain in (0.058, -0.0021, 0.0)] == ["+0.06", "-0.002", "0"]


def test_an_end_of_an_interval_keeps_its_sign():
    assert rounded_interval(-0.84, -0.0042) == ("-0.8", "-0.004")
    assert rounded_interval(0.0, 0.0) == ("0", "0")


def test_a_share_is_as_coarse_as_its_scores():
    assert [rounded_share(5.0188, 1.3802, margin) for margin in (0.3, 0.003)] == ["-72 %", "-72.5 %"]
    assert rounded_share(0.0, 1.0, None) == rounded_share(1e-300, 1.0, None) == ""


@pytest.mark.parametrize(
    ("after", "margin", "text"),
    [(100.04, 0.01, "+0.04 %"), (99.7, 2.0, "-0.3 %"), (99.996, None, "-0.004 %"), (100.0000001, None, "")],
)
def test_a_tiny_change_is_not_called_zero_percent(after, margin, text):
    assert rounded_share(100.0, after, margin) == text


def test_one_thing_has_no_plural():
    assert [counted(count, "blob") for count in (0, 1, 2, 1200)] == ["0 blobs", "1 blob", "2 blobs", "1,200 blobs"]


def test_a_run_time_has_two_digits():
    assert [span(seconds, digits=2) for seconds in (0.0001, 0.2345, 4.0, 61.2, 754)] == [
        "0 s",
        "0.23 s",
        "4 s",
        "61 s",
        "13 min",
    ]


@given(st.floats(-1e18, 1e18), st.floats(1e-300, 1e18))
def test_rounding_moves_a_score_by_less_than_its_margin_or_its_sixth_digit(value, margin):
    assert abs(float(rounded(value, margin).replace(",", "")) - value) <= max(margin, 1e-5 * abs(value))

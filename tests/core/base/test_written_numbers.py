"""The check of the numbers in an agent's words."""

import time

import pytest

from hexdag_lab.core.base.written_numbers import places_of_numbers, unfound_numbers

RESULT = "{'lost': 174, 'rate': 0.33333, 'revenue': 1204311.5, 'change': -0.125, 'shown': '$48,250.75', 'p': 3.2e-07}"


@pytest.mark.parametrize(
    "words",
    [
        "We lost 174, or 33.3%, 33 per cent, 0.33, and about 170. It fell by 12.5% or 13 percentage points.",
        "$1,204,311.50, 1,204,312, $1.2 million, 1.2M, 1,204k, 1,200,000, 1 204 312, 12,04,312, 48,251 and 3.2e-7",
        "Between 12.5 and 33.3%, or 13–33%.",
        "1.204.311,50 €, also 1,2 Mio. Euro oder 33,3 Prozent, am 31.12. und am 3. März 2024, im 3. Quartal (KW 12)",
        "خسرنا ١٧٤ عميلاً، أي ٣٣٫٣٪ أو ٣٣ في المئة، و١٫٢ مليون أو ١٬٢٠٤٬٣١٢ في ١٥ مارس ٢٠٢٤",
        "2024年3月5日，第3季度流失174名客户，占百分之33，收入120.4万元。",
        "In 2023, 2023/24 and the 1990s, on 2024-03-15 at 14:30, 12/31/2024, March 3, 2024 and 3–5 May, the 2nd week.",
        "Q3, FY24, H1, SKU-12, plan_7, v1.2.3, the top 5, per 1,000 users, https://example.org/7",
        "1. First\n2) Second\n**3.** Third\n### 4. Fourth\n5、第五",
        "p < 0.05, p<.001, p ≤ 0,01, α = 0.05, a 95% confidence interval, the 5% level",
        "95%-Konfidenzintervall, 95%置信区间",
    ],
)
def test_true_numbers_and_digits_that_claim_nothing_are_not_marked(words):
    assert unfound_numbers(words, results=[RESULT]) == ()


@pytest.mark.parametrize(
    ("words", "texts"),
    [
        ("We lost 175, or 33.4%, which cost $1.9 million. Yes, 175.", ["175", "33.4%", "1.9 million"]),
        ("We lost 170 and $1.2 billion, or USD2024.50, or $2024.", ["170", "1.2 billion", "2024.50", "2024"]),
        ("In March 11% left, and in May 45 did, with p = 0.03 and p < 0.037.", ["11%", "45", "0.03", "0.037"]),
        ("95% are happy (7), and **38** or _39_ are not.", ["95%", "7", "38", "39"]),
        ("Das sind 38,4 % und 1,9 Mio. Euro.", ["38,4 %", "1,9 Mio"]),
        ("خسرنا ١٧٥ عميلاً، أي ٣٨٫٤٪", ["١٧٥", "٣٨٫٤٪"]),
        ("流失175名客户，损失190万元", ["175", "190万"]),
        ("9" * 5000, ["9" * 5000]),
    ],
    ids=range(8),
)
def test_other_numbers_are_marked(words, texts):
    assert list(unfound_numbers(words, results=[RESULT])) == texts


def test_what_people_wrote_and_the_counts_of_the_inputs_are_sources_but_sample_rows_are_not():
    inputs = "orders: DataFrame, 50,000 rows\n'amount' float64, 37 missing\nid,amount\n1,88"
    words = "37 of 50,000 orders over 1.5k have no amount, and one has 88."
    assert unfound_numbers(words, results=[], asked=["Orders over 1,500?"], inputs=inputs) == ("88",)


def test_a_comma_in_a_table_separates_cells_unless_it_is_in_quotes():
    table = 'DataFrame, 2 rows\nday,shop,units\n2024-03-15,7,204\n2024-03-16,8,"1,500"'
    assert unfound_numbers("2 rows: 204 and 1,500, not 7,204 or 15", results=[table]) == ("7,204", "15")


def test_only_the_number_itself_has_a_place():
    assert places_of_numbers("Q3 had 13, then 3, on 3 May.", ["3"]) == [(16, 17, "3")]


def test_many_numbers_above_a_large_table_are_quick():
    rows = (",".join(str(row * 1000 + column) for column in range(1000)) for row in range(1000))
    table = "\n".join(["DataFrame, 1,000 rows", *rows])
    words = " and ".join(f"{number}.5 units" for number in range(500))
    start = time.process_time()
    assert len(unfound_numbers(words, results=[table])) == 500
    assert time.process_time() - start < 10

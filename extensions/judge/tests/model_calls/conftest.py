from tests.model_calls.conftest import inline_lab, lab_options, model

__all__ = ["inline_lab", "lab_options", "model"]

"""The demo: two agents improve a small pipeline in a study, and a person reviews their change and pulls it."""

"""The terms of a study, its subject and its plan, and the rules that review its proposal."""

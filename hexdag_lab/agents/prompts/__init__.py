"""The parts of which prompts are made: runs, code and data as text for a model, and the forms of its answers.

Begin with `context`, which describes a run, and `forms`. The instructions for a job are beside that job in
`agents.llm`: a reviewer's are in `voting` and `answer_vote`, a planner's in `proposing.prompts`, and an analyst's in
`computing.prompts`.
"""

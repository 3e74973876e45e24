"""The client with which the lab's agents ask language models. It knows nothing of votes, plans or tasks.

Begin with `client`. `config` has an agent's endpoints and limits, and every request goes through `requests`.
`recordings` saves answers and replays them. The calls of users' own clients are in `hexdag_lab.model_calls`.
"""

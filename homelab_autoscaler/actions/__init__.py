"""What a user can do to a machine or pool. The CLI, the web UI and Home Assistant all call these functions.

An action takes an `Actor` and writes API objects with that actor's credentials. It never sends a power command. It
returns an `Outcome`, raises `ActionError` if it is rejected, and raises `ApiError` if a request fails.
"""

"""NodeClaims: creating them, their phase transitions and status, deadlines and startup attempts.

A claim is *active* while it is pending, booting or ready, and *finished* once it has failed or completed. It is
*committed* while it has the machine finalizer, which means that the machine may have been powered on for it. An
active claim requests its machine (`wants_machine`) until the claim is deleted.

A claim lives while any request for its machine counts. `sources` lists where requests come from.

Start with `transitions`, then read `create` and `status`. See docs/design/claims.md.
"""

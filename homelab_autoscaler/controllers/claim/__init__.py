"""The claim controller: fails or completes claims, removes their finalizer and deletes old ones.

This controller sends no power commands. The slot controller powers a machine off when its claim is deleted or has
finished. The order of the checks matters, because the first one that applies determines how the claim ends.

See docs/design/claims.md.
"""

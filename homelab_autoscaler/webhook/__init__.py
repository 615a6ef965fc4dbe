"""The validating webhook. It checks rules that involve several objects.

Start with `handlers`. Most rules about a single object are CEL rules in the CRDs. The webhook can be skipped,
so it never looks at the requesting user. Authorization is in `install/policies`.

The webhook never rejects a deletion, a status update, a finalizer change or an update that ends a claim, because that
could leave a machine running forever. The controllers enforce the same rules for objects that bypassed the webhook.

By default, any pod can send a review. A response must therefore not name an object that the review does not name.
"""

"""Decides who a web user is and what they may do. Kubernetes RBAC makes every decision.

`middleware` puts a `User` in each request. One `Authenticator` finds that user:

| authenticator | used by | actions are sent with |
|---|---|---|
| `local.ReadOnlyAuth` | the operator on a loopback address | nothing |
| `local.KubeconfigAuth` | the `dashboard` command | the kubeconfig |
| `sign_in.SignInAuth` | the operator behind its Service | the user's token |
| `proxy.ProxyAuth` | the same, behind a forward-auth proxy | a separate ServiceAccount, see `delegation` |

See docs/security/threat-model.md.
"""

from homelab_autoscaler.web.auth.csrf import csrf_field
from homelab_autoscaler.web.auth.middleware import current_user, is_authorized
from homelab_autoscaler.web.auth.user import User

__all__ = ["User", "csrf_field", "current_user", "is_authorized"]

"""TLS verification of devices that use a private CA."""

from __future__ import annotations

import ssl

from homelab_autoscaler.power.driver import SettingError


def context_for_ca(ca_pem: str, secret: str) -> ssl.SSLContext:
    """Return a TLS context that trusts only the given PEM CA. `secret` names its Secret in error messages.

    Raises:
        SettingError: The text is not a PEM certificate.
    """
    try:
        context = ssl.create_default_context(cadata=ca_pem)
    except (ssl.SSLError, ValueError) as error:
        raise SettingError(f'ca.crt of Secret "{secret}" is no certificate in PEM form') from error
    # Self-made CAs often lack the extensions that Python 3.13 and later require by default.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context

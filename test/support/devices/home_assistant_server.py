"""Starts Home Assistant with only the integrations in FOLDER/configuration.yaml, and writes FOLDER/tokens.json.

This script runs in Home Assistant's own Python environment. The `hass` command is not used, because it loads about
fifty more integrations, installs their packages and contacts the internet.
"""

import asyncio
import json
import sys
from datetime import timedelta
from pathlib import Path

from homeassistant import auth, bootstrap, config, config_entries, core, loader, setup


async def serve(folder):
    hass = core.HomeAssistant(str(folder))
    hass.config.skip_pip = True
    loader.async_setup(hass)
    configuration = await config.async_hass_config_yaml(hass)
    hass.config_entries = config_entries.ConfigEntries(hass, configuration)
    await bootstrap.async_load_base_functionality(hass)
    hass.auth = await auth.auth_manager_from_config(hass, [], [])
    for domain in configuration:
        if not await setup.async_setup_component(hass, domain, configuration):
            sys.exit(f"Home Assistant could not set up {domain}")
    await hass.async_start()
    await hass.async_block_till_done()
    tokens = {}
    for group in ("system-admin", "system-users"):
        user = await hass.auth.async_create_user(group, group_ids=[group])
        refresh_token = await hass.auth.async_create_refresh_token(
            user, client_name=group, token_type="long_lived_access_token", access_token_expiration=timedelta(days=1)
        )
        tokens[group] = hass.auth.async_create_access_token(refresh_token)
    (folder / "tokens.tmp").write_text(json.dumps(tokens))
    (folder / "tokens.tmp").rename(folder / "tokens.json")
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(serve(Path(sys.argv[1])))

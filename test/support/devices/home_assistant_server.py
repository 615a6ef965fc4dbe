"""Starts Home Assistant with only the integrations in FOLDER/configuration.yaml, and writes FOLDER/tokens.json.

If FOLDER/mqtt.json exists, the first start enters its content into the setup dialog of the MQTT integration.

This script runs in Home Assistant's own Python environment. The `hass` command is not used, because it loads about
fifty more integrations, installs their packages and contacts the internet.
"""

import asyncio
import json
import logging
import sys
from datetime import timedelta
from pathlib import Path

from homeassistant import auth, bootstrap, config, config_entries, core, loader, setup
from homeassistant.helpers import recorder


async def serve(folder):
    hass = core.HomeAssistant(str(folder))
    hass.config.skip_pip = True
    loader.async_setup(hass)
    configuration = await config.async_hass_config_yaml(hass)
    hass.config_entries = config_entries.ConfigEntries(hass, configuration)
    await bootstrap.async_load_base_functionality(hass)
    hass.auth = await auth.auth_manager_from_config(hass, [], [])
    recorder.async_initialize_recorder(hass)
    for domain in configuration:
        if not await setup.async_setup_component(hass, domain, configuration):
            sys.exit(f"Home Assistant could not set up {domain}")
    if (broker := folder / "mqtt.json").exists():
        await setup.async_setup_component(hass, "mqtt", configuration)
        if not hass.config_entries.async_entries("mqtt"):
            dialog = await hass.config_entries.flow.async_init("mqtt", context={"source": "user"})
            result = await hass.config_entries.flow.async_configure(dialog["flow_id"], json.loads(broker.read_text()))
            assert result["type"] == "create_entry", result
    stopped = asyncio.create_task(hass.async_run())  # Handles SIGTERM, and then saves the registries.
    while hass.state is not core.CoreState.running:  # noqa: ASYNC110
        await asyncio.sleep(0.05)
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
    await stopped


if __name__ == "__main__":
    logging.basicConfig()
    asyncio.run(serve(Path(sys.argv[1])))

"""Tests of many concurrent watches."""

import asyncio

import pytest

from kube_sandbox.testing import running_api_server


@pytest.mark.exhaustive
def test_active_watchers_get_all_events_despite_many_idle_watchers():
    with running_api_server() as server:
        maps = "/api/v1/namespaces/default/configmaps"
        events = 300

        async def scenario():
            client = server.server.local()

            async def idle():
                stream = client.watch("/api/v1/nodes", resource_version="0")
                try:
                    await anext(stream)
                finally:
                    await stream.aclose()

            idlers = [asyncio.create_task(idle()) for _ in range(1000)]
            start = (await client.list(maps))["metadata"]["resourceVersion"]

            async def follow():
                seen = []
                stream = client.watch(maps, resource_version=start)
                async for event in stream:
                    seen.append(event["object"]["metadata"]["name"])
                    if len(seen) == events:
                        await stream.aclose()
                        return seen
                return seen

            followers = [asyncio.create_task(follow()) for _ in range(200)]
            await asyncio.sleep(0)
            expected = [f"c{number}" for number in range(events)]
            for name in expected:
                await client.create(maps, {"metadata": {"name": name}})
            seen = await asyncio.gather(*followers)
            open_watches = server.server.open_watches
            for task in idlers:
                task.cancel()
            await asyncio.gather(*idlers, return_exceptions=True)
            return seen, expected, open_watches

        seen, expected, open_watches = server.call(scenario())
        assert all(names == expected for names in seen)
        assert open_watches == 1000

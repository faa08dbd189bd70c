"""An application of KAR's SDK for Python whose actors remember their count between methods."""
import asyncio
import os

import kar
import uvicorn


class Counter(kar.KarActor):
    n = None

    async def activate(self):
        if "fault" in await kar.actor_state_get_all(self):
            self.n = 0
            raise RuntimeError("half made")

    async def count(self):
        if self.n is None:
            self.n = (await kar.actor_state_get_all(self)).get("n", 0)
        self.n += 1
        await kar.actor_state_set(self, "n", self.n)
        return self.n

    async def late(self, file):
        if os.path.exists(file):
            return
        print("waits for the file", flush=True)
        while not os.path.exists(file):
            await asyncio.sleep(0.01)
        try:
            await asyncio.wait_for(kar.actor_state_set(kar.actor_proxy("Counter", "2"), "n", 100), 2)
        finally:
            print("writes late", flush=True)


uvicorn.run(kar.actor_runtime([Counter]), host="127.0.0.1", port=int(os.environ["KAR_APP_PORT"]), log_level="critical")

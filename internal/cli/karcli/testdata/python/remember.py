"""An application of KAR's SDK for Python whose actors remember their count between methods."""
import os

import kar
import uvicorn


class Counter(kar.KarActor):
    n = None

    async def count(self):
        if self.n is None:  # the SDK cannot wait in activate
            self.n = (await kar.actor_state_get_all(self)).get("n", 0)
        self.n += 1
        await kar.actor_state_set(self, "n", self.n)
        return self.n


uvicorn.run(kar.actor_runtime([Counter]), host="127.0.0.1", port=int(os.environ["KAR_APP_PORT"]), log_level="critical")

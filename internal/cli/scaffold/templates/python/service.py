"""NAME greets and counts. After a crash, each handler continues behind its last step."""

import asyncio
import os

import restate
from hypercorn.asyncio import serve
from hypercorn.config import Config

# An object has a state for each key, and runs one handler of a key at a time.
counter = restate.VirtualObject("Counter")
greeter = restate.Service("Greeter")


@counter.handler()
async def add(ctx: restate.ObjectContext, n: int) -> int:
    count = (await ctx.get("count", type_hint=int) or 0) + n
    ctx.set("count", count)
    return count


def notify(visitor: str) -> None:
    print(f"{visitor} has arrived")


@greeter.handler()
async def greet(ctx: restate.Context, name: str) -> str:
    # A call counts exactly once. Other effects belong into run_typed, which records their result.
    visit = await ctx.object_call(add, key=name, arg=1)
    await ctx.run_typed("notify", notify, visitor=name)
    return f"Hello {name}, this is visit {visit}"


if __name__ == "__main__":
    config = Config()
    config.bind = ["127.0.0.1:" + os.environ.get("SERVICE_PORT", "9080")]
    # By default, Hypercorn closes a connection after 1,000 requests, with its open invocations.
    config.keep_alive_max_requests = 2**31 - 1
    asyncio.run(serve(restate.app([counter, greeter]), config))

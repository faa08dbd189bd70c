"""The services of the tests: see ../../doc.go. With a URL as its argument, it tests the client library."""

import asyncio
import inspect
import json
import os
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import hypercorn.asyncio
import restate

PREFIX = os.getenv("PREFIX", "")
THREADS = ThreadPoolExecutor(256)  # the probe holds some requests


def duration(milliseconds):
    return timedelta(milliseconds=milliseconds) if milliseconds else None


async def probe(name, note=""):
    def fetch():
        try:
            with urllib.request.urlopen(f"{os.environ['PROBE']}/{name}?{note}") as answer:
                return json.load(answer)
        except OSError:
            raise ValueError("the probe is broken") from None

    return await asyncio.wrap_future(THREADS.submit(fetch))


def request(target, value):
    """A target is service/handler or service/key/handler."""
    service, *key, handler = target.split("/")
    return service, handler, json.dumps(value).encode(), *key


async def perform(ctx, script):
    sent = []  # the ids of sends

    async def append(key, value):
        ctx.set(key, [*(await ctx.get(key) or []), value])

    def fail(code, message):
        raise restate.TerminalError(message, code)

    def run(name, attempts=None, note=""):
        options = restate.RunOptions(max_attempts=attempts, initial_retry_interval=attempts and duration(10))
        return ctx.run_typed(name, probe, options, name, note)

    async def send(target, value, delay=0):
        sent.append(await ctx.generic_send(*request(target, value), send_delay=duration(delay)).invocation_id())

    async def keys():
        return sorted(await ctx.state_keys())

    async def call(target, value, key=None):
        return json.loads(await ctx.generic_call(*request(target, value), idempotency_key=key) or "null")

    async def call_all(target, values):
        calls = [ctx.generic_call(*request(target, value)) for value in values]
        await restate.gather(*calls)
        return [json.loads(await each) for each in calls]

    async def attempt(script):
        try:
            return await perform(ctx, script)
        except restate.TerminalError as error:
            return error.status_code

    async def branch(name, script, broken):
        try:
            await probe(name)
        except ValueError:
            script = broken
        return await perform(ctx, script)

    async def race(*names):
        futures = {}
        for name in names:
            note, futures[name] = ctx.awakeable()
            await run(name, note=note)
        return (await restate.select(**futures))[1]

    async def large(size):
        return len(await ctx.run_typed("large", lambda: "x" * size))

    effects = {
        "set": ctx.set,
        "append": append,
        "clear": ctx.clear,
        "clearAll": ctx.clear_all,
        "fail": fail,
        "probe": probe,
        "visit": lambda name: run(name, note=ctx.request().id),
        "sleep": lambda milliseconds: ctx.sleep(duration(milliseconds)),
        "send": send,
        "cancel": lambda: ctx.cancel_invocation(sent[-1]),
        "resolve": ctx.resolve_awakeable,
        "raise": ctx.resolve_signal,
        "complete": lambda name, value: ctx.promise(name).resolve(value),
        "reject": lambda name, message: ctx.promise(name).reject(message),
    }
    values = {
        "echo": lambda value: value,
        "get": ctx.get,
        "keys": keys,
        "run": run,
        "call": call,
        "all": call_all,
        "attach": lambda invocation=None: ctx.attach_invocation(invocation or sent[-1]),
        "try": attempt,
        "if": branch,
        "await": race,
        "race": race,
        "signal": ctx.signal,
        "promise": lambda name: ctx.promise(name).value(),
        "peek": lambda name: ctx.promise(name).peek(),
        "header": lambda name: ctx.request().headers.get(name),
        "large": large,
        "port": lambda: int(os.environ["PORT"]),
    }
    results = []
    for name, *operands in script:
        result = (effects.get(name) or values[name])(*operands)
        if inspect.isawaitable(result):
            result = await result
        if name in values:
            results.append(result)
    return results


def retries(attempts=100000, then="pause"):
    return {"invocation_retry_policy": restate.InvocationRetryPolicy(duration(10), 2.0, duration(200), attempts, then)}


plain = restate.Service(PREFIX + "Plain", **retries())
# A list of keys needs version 5 of the manifest, and makes the state lazy.
keyed = restate.VirtualObject(PREFIX + "Object", state_preload=["count"] if "LAZY" in os.environ else True, **retries())
flow = restate.Workflow(PREFIX + "Flow", enable_lazy_state="LAZY" in os.environ, **retries())
plain_run = plain.handler("run")(perform)
plain.handler("private", ingress_private=True)(perform)
plain.handler("pausing", **retries(3))(perform)
plain.handler("dying", **retries(3, "kill"))(perform)
object_run = keyed.handler("run")(perform)
object_shared = keyed.handler("shared", kind="shared")(perform)
flow_run = flow.main("run")(perform)
flow_shared = flow.handler("shared")(perform)


async def serve():
    config = hypercorn.Config()
    config.bind = [f"127.0.0.1:{os.environ['PORT']}"]
    config.keep_alive_max_requests = config.keep_alive_timeout = 1 << 30  # tests count attempts
    protocol = "request_response" if "HTTP1" in os.environ else "bidi"
    await hypercorn.asyncio.serve(restate.app([plain, keyed, flow], protocol, os.getenv("IDENTITY", "").split()), config)


async def use_client(url):
    async with restate.create_client(url) as client:
        assert await client.service_call(plain_run, [["echo", 1]]) == [1]
        try:
            raise AssertionError(await client.service_call(plain_run, [["fail", 422, "no"]]))
        except restate.HttpError as error:
            assert error.status_code == 422, error
        await client.object_send(object_run, "a/b ü", [["set", "a", 2], ["echo", 3]], duration(20), "library")
        assert await client.object_call(object_run, "a/b ü", [], "library") == [3]
        assert await client.object_call(object_shared, "a/b ü", [["get", "a"]]) == [2]
        await client.workflow_send(flow_run, "library", [["complete", "p", 4]])
        assert await client.workflow_call(flow_shared, "library", [["promise", "p"]]) == [4]


asyncio.run(use_client(sys.argv[1]) if sys.argv[1:] else serve())

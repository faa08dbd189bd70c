// The services of the tests: see ../../doc.go. With a URL as its argument, it tests the client library.

// The SDK needs this function of Node 22.
Promise.withResolvers ??= () => {
  const parts = {}
  parts.promise = new Promise((resolve, reject) => Object.assign(parts, { resolve, reject }))
  return parts
}

const assert = require('node:assert/strict')
const cluster = require('node:cluster')
const restate = require('@restatedev/restate-sdk')
const clients = require('@restatedev/restate-sdk-clients')

const { PORT, PROBE, PREFIX = '', LAZY, IDENTITY, HTTP1, PROCESSES } = process.env
const json = restate.serde.json

async function probe(name, note = '') {
  const answer = await fetch(`${PROBE}/${name}?${note}`)
  const count = await answer.json()
  if (!answer.ok) throw new Error('the probe is broken')
  return count
}

// blockProcess stops the event loop as a computation does, but needs no processor.
function blockProcess(milliseconds) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds)
}

// A target is service/handler or service/key/handler.
function request(target, parameter, more) {
  const [service, ...rest] = target.split('/')
  return { service, method: rest.pop(), key: rest.pop(), parameter, inputSerde: json, outputSerde: json, ...more }
}

async function perform(ctx, script) {
  let sent // the id of the last send
  const awakeable = async name => {
    const made = ctx.awakeable()
    await ctx.run(name, () => probe(name, made.id))
    return made
  }
  const effects = {
    set: (key, value) => ctx.set(key, value),
    append: async (key, value) => ctx.set(key, [...((await ctx.get(key)) ?? []), value]),
    clear: key => ctx.clear(key),
    clearAll: () => ctx.clearAll(),
    fail: (errorCode, message) => Promise.reject(new restate.TerminalError(message, { errorCode })),
    probe,
    visit: name => ctx.run(name, () => probe(name, ctx.request().id)),
    block: (name, milliseconds) => ctx.run(name, () => probe(name).then(() => blockProcess(milliseconds))),
    sleep: milliseconds => ctx.sleep(milliseconds),
    send: async (target, input, delay) => (sent = await ctx.genericSend(request(target, input, { delay })).invocationId),
    cancel: () => ctx.cancel(sent),
    resolve: (id, value) => ctx.resolveAwakeable(id, value),
    raise: (id, name, value) => ctx.invocation(id).signal(name).resolve(value),
    complete: (name, value) => ctx.promise(name).resolve(value),
    reject: (name, message) => ctx.promise(name).reject(message),
  }
  const values = {
    echo: value => value,
    get: key => ctx.get(key),
    keys: async () => (await ctx.stateKeys()).sort(),
    run: (name, maxRetryAttempts) => ctx.run(name, () => probe(name), maxRetryAttempts && { maxRetryAttempts, initialRetryInterval: 10 }),
    call: (target, input, idempotencyKey) => ctx.genericCall(request(target, input, { idempotencyKey })),
    all: (target, inputs) => restate.RestatePromise.all(inputs.map(input => ctx.genericCall(request(target, input)))),
    attach: id => ctx.attach(id ?? sent),
    try: script => perform(ctx, script).catch(e => (e instanceof restate.TerminalError ? e.code : Promise.reject(e))),
    if: async (name, intact, broken) => perform(ctx, await probe(name).then(() => intact, () => broken)),
    await: async name => (await awakeable(name)).promise,
    race: async (a, b) => restate.RestatePromise.race([(await awakeable(a)).promise, (await awakeable(b)).promise]),
    signal: name => ctx.signal(name),
    promise: name => ctx.promise(name).get(),
    peek: name => ctx.promise(name).peek(),
    header: name => ctx.request().headers.get(name),
    large: async bytes => (await ctx.run('large', () => 'x'.repeat(bytes))).length,
    port: () => Number(PORT),
  }
  const results = []
  for (const [name, ...operands] of script) {
    const result = await (effects[name] ?? values[name])(...operands)
    if (name in values) results.push(result ?? null)
  }
  return results
}

function serve() {
  const handler = () => (ctx, script) => perform(ctx, script) // the SDK marks each function
  const plain = options => restate.handlers.handler(options, handler())
  const retryPolicy = { initialInterval: 10, maxInterval: 200, maxAttempts: 100000 }
  const limited = onMaxAttempts => plain({ retryPolicy: { maxAttempts: 3, onMaxAttempts } })
  const options = { retryPolicy, enableLazyState: Boolean(LAZY) }
  const handlers = { run: handler(), private: plain({ ingressPrivate: true }), pausing: limited('pause'), dying: limited('kill') }
  const frail = { retryPolicy: { initialInterval: 50, maxAttempts: 3, onMaxAttempts: 'kill' } }
  const services = [
    restate.service({ name: `${PREFIX}Plain`, options: { retryPolicy }, handlers }),
    restate.object({ name: `${PREFIX}Object`, options, handlers: { run: handler(), shared: restate.handlers.object.shared(handler()) } }),
    restate.object({ name: `${PREFIX}Frail`, options: frail, handlers: { run: handler() } }),
    restate.workflow({ name: `${PREFIX}Flow`, options, handlers: { run: handler(), shared: handler() } }),
  ]
  const endpoint = restate.createEndpointHandler({ services, identityKeys: IDENTITY && [IDENTITY], bidirectional: !HTTP1 })
  require(HTTP1 ? 'node:http' : 'node:http2').createServer(endpoint).listen(Number(PORT), '127.0.0.1')
}

async function useClient(url) {
  const client = clients.connect({ url })
  const plain = client.serviceClient({ name: 'Plain' })
  assert.deepEqual(await plain.run([['echo', 1]]), [1])
  await assert.rejects(plain.run([['fail', 422, 'no']]), { status: 422 })

  const options = clients.rpc.sendOpts({ idempotencyKey: 'library', delay: 20 })
  const sent = await client.objectSendClient({ name: 'Object' }, 'a/b ü').run([['set', 'a', 2], ['echo', 3]], options)
  assert.deepEqual(await client.result(sent), [3])
  assert.deepEqual(await client.objectClient({ name: 'Object' }, 'a/b ü').shared([['get', 'a']]), [2])

  const flow = client.workflowClient({ name: 'Flow' }, 'library')
  assert.equal((await flow.workflowSubmit([['promise', 'p']])).status, 'Accepted')
  assert.equal((await flow.workflowSubmit([])).status, 'PreviouslyAccepted')
  assert.equal((await flow.workflowOutput()).ready, false)
  await flow.shared([['complete', 'p', 4]])
  assert.deepEqual(await flow.workflowAttach(), [4])
  assert.deepEqual((await flow.workflowOutput()).result, [4])
}

if (process.argv[2]) useClient(process.argv[2])
else if (PROCESSES && cluster.isPrimary) for (let n = 0; n < Number(PROCESSES); n++) cluster.fork()
else serve()

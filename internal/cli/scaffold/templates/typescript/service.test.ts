// Runs the service against a real server, with empty data and free ports. It needs `holdfast` in PATH.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

const timeout = 60_000
const data = mkdtempSync(join(tmpdir(), 'NAME-'))
const [mainPort, clientsPort, servicePort] = await freePorts(3)
const children: ChildProcess[] = []

async function freePorts (count: number): Promise<number[]> {
  const listeners = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(listeners.map(listener => once(listener, 'listening')))
  const ports = listeners.map(listener => (listener.address() as AddressInfo).port)
  await Promise.all(listeners.map(listener => once(listener.close(), 'close')))
  return ports
}

async function start (command: string, ...words: string[]): Promise<void> {
  const env = { ...process.env, SERVICE_PORT: String(servicePort), RESTATE_LOGGING: 'WARN' }
  const child = spawn(command, words, { env, stdio: ['ignore', 'inherit', 'inherit'] })
  await once(child, 'spawn')
  children.push(child)
}

const isRunning = (child: ChildProcess): boolean => child.exitCode === null && child.signalCode === null

// post returns the answer to a request with JSON, or throws.
async function post (port: number, path: string, input: unknown, headers: Record<string, string> = {}): Promise<unknown> {
  const response = await fetch(`http://127.0.0.1:${port}/${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(input),
    signal: AbortSignal.timeout(timeout)
  })
  const text = await response.text()
  assert.ok(response.ok, `${path}: ${response.status} ${text}`)
  return text === '' ? undefined : JSON.parse(text)
}

before(async () => {
  await start('holdfast', 'serve', '--data', data, '--listen', `127.0.0.1:${mainPort}`, '--services', `127.0.0.1:${clientsPort}`, '--log-level', 'warn')
  await start(process.execPath, fileURLToPath(new URL('service.js', import.meta.url)))
  // The registration succeeds when both listen.
  for (const deadline = Date.now() + timeout; ; await setTimeout(100)) {
    try {
      await post(mainPort, 'deployments', { uri: `http://127.0.0.1:${servicePort}` })
      return
    } catch (error) {
      if (Date.now() > deadline || !children.every(isRunning)) throw error
    }
  }
})

after(async () => {
  await Promise.all(children.filter(isRunning).map(child => {
    child.kill()
    return once(child, 'exit')
  }))
  rmSync(data, { recursive: true })
})

test('each visitor has a count', async () => {
  assert.equal(await post(clientsPort, 'Greeter/greet', 'ann'), 'Hello ann, this is visit 1')
  assert.equal(await post(clientsPort, 'Greeter/greet', 'ann'), 'Hello ann, this is visit 2')
  assert.equal(await post(clientsPort, 'Greeter/greet', 'bob'), 'Hello bob, this is visit 1')
})

test('a repeated request counts once', async () => {
  const headers = { 'idempotency-key': 'order-7' }
  assert.equal(await post(clientsPort, 'Counter/orders/add', 5, headers), 5)
  assert.equal(await post(clientsPort, 'Counter/orders/add', 5, headers), 5)
  assert.equal(await post(clientsPort, 'Counter/orders/add', 1), 6)
})

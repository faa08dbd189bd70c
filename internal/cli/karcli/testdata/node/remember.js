// An application of kar-sdk whose actors remember their count between methods.
const express = require('express')
const fs = require('fs')
const { actor, sys } = require('kar-sdk')

async function awaitFile (file) {
  console.log('waits for the file')
  while (!fs.existsSync(file)) await new Promise(resolve => setTimeout(resolve, 10))
}

function isAlive (pid) {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

class Counter {
  async activate () {
    this.n = 0
    const fault = await actor.state.get(this, 'fault')
    this.stubborn = fault === 'lasting'
    if (fault) throw new Error('half made')
    this.n = await actor.state.get(this, 'n') || 0
  }

  async deactivate () {
    if (this.stubborn) throw new Error('not now')
    if (this.file) await awaitFile(this.file)
    await actor.state.set(this, 'n', this.n)
  }

  async count () {
    await actor.state.set(this, 'n', ++this.n)
    return this.n
  }

  async late (file) {
    if (fs.existsSync(file)) return
    await awaitFile(file)
    console.log('writes late')
    await actor.state.set(actor.proxy('Counter', '2'), 'n', 100)
  }

  // once counts. Its first attempt then waits for the file, and writes again. A later one fails if the first may still run.
  async once (file) {
    const n = await this.count()
    if (fs.existsSync(file + '.pid')) {
      if (isAlive(Number(fs.readFileSync(file + '.pid')))) throw new Error('two attempts overlap')
      return n
    }
    fs.writeFileSync(file + '.pid', String(process.pid))
    await awaitFile(file)
    await actor.state.set(this, 'n', 100)
    console.log('has written late')
  }

  async slow (file) {
    await awaitFile(file)
    return this.count()
  }

  // busy blocks the event loop.
  busy (milliseconds) {
    fs.writeSync(1, 'is busy\n')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds)
  }

  // leave begins a graceful shutdown, unless the file exists, and then calls another actor.
  leave (file) {
    if (!fs.existsSync(file)) shutDown()
    return actor.call(this, actor.proxy('Counter', '2'), 'count')
  }

  fail () { throw new Error('on purpose') }

  linger (file) { this.file = file }

  note () { return actor.state.set(actor.proxy('Counter', '1'), 'note', 1).then(() => 'stored', error => error.message) }

  crash () { process.exit(3) }

  lazy () { return ++this.n }

  resist () { this.stubborn = true }
}

const app = express()
app.use(sys.actorRuntime({ Counter }))
const web = process.env.H2C ? sys.h2c(app) : app
if (process.env.REQUEST_TIMEOUT) {
  web.headersTimeout = web.requestTimeout = Number(process.env.REQUEST_TIMEOUT)
  web.connectionsCheckingInterval = 100
}
const server = web.listen(process.env.KAR_APP_PORT, '127.0.0.1')
if (process.env.KEEP_ALIVE) server.keepAliveTimeout = Number(process.env.KEEP_ALIVE)

// Whether a request is under way on each connection.
const connections = new Map()
server.on('connection', socket => {
  connections.set(socket, false)
  socket.on('close', () => connections.delete(socket))
})
server.on('request', (request, response) => {
  if (process.env.H2C) return
  const { socket } = request
  connections.set(socket, true)
  response.on('finish', () => server.listening ? connections.set(socket, false) : socket.end())
})

// shutDown closes the port, and serves no further request. By itself, close would leave open a connection that has
// not had a request yet, and the sidecar may have dialled a spare one.
function shutDown () {
  server.close(() => process.exit(0))
  for (const [socket, isBusy] of connections) {
    if (!isBusy) socket.destroy()
  }
}

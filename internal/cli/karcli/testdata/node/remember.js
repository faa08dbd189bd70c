// An application of kar-sdk whose actors remember their count between methods.
const express = require('express')
const fs = require('fs')
const { actor, sys } = require('kar-sdk')

async function awaitFile (file) {
  console.log('waits for the file')
  while (!fs.existsSync(file)) await new Promise(resolve => setTimeout(resolve, 10))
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

  linger (file) { this.file = file }

  note () { return actor.state.set(actor.proxy('Counter', '1'), 'note', 1).then(() => 'stored', error => error.message) }

  crash () { process.exit(3) }

  lazy () { return ++this.n }

  resist () { this.stubborn = true }
}

const app = express()
app.use(sys.actorRuntime({ Counter }))
app.listen(process.env.KAR_APP_PORT, '127.0.0.1')

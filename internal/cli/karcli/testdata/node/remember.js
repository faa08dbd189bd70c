// An application of kar-sdk whose actors remember their count between methods.
const express = require('express')
const { actor, sys } = require('kar-sdk')

class Counter {
  async activate () { this.n = await actor.state.get(this, 'n') || 0 }

  async deactivate () {
    if (this.stubborn) throw new Error('not now')
    await actor.state.set(this, 'n', this.n)
  }

  async count () {
    await actor.state.set(this, 'n', ++this.n)
    return this.n
  }

  lazy () { return ++this.n }

  resist () { this.stubborn = true }
}

const app = express()
app.use(sys.actorRuntime({ Counter }))
app.listen(process.env.KAR_APP_PORT, '127.0.0.1')

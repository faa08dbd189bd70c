// An application of kar-sdk whose actor keeps one large value.
const crypto = require('crypto')
const express = require('express')
const fs = require('fs')
const { actor, sys } = require('kar-sdk')

// noise returns a text that depends only on its arguments, and that compression hardly shrinks.
function noise (seed, length) {
  const cipher = crypto.createCipheriv('aes-128-ctr', Buffer.alloc(16, seed), Buffer.alloc(16))
  return cipher.update(Buffer.alloc(length / 4 * 3)).toString('base64')
}

class Counter {
  // store replaces the value, and counts. With a file, it waits for that first.
  async store (seed, length, file) {
    while (file && !fs.existsSync(file)) await new Promise(resolve => setTimeout(resolve, 10))
    const n = (await actor.state.get(this, 'n') || 0) + 1
    await actor.state.set(this, 'map', noise(seed, length))
    await actor.state.set(this, 'n', n)
    return n
  }

  async digest () {
    const hash = crypto.createHash('sha256').update(await actor.state.get(this, 'map')).digest('hex')
    return `${await actor.state.get(this, 'n')} ${hash}`
  }

  // survive returns the error of a write.
  survive (length) { return actor.state.set(this, 'map', noise(0, length)).then(() => 'stored', error => error.message) }

  async storeTwice (length) {
    await this.store(0, length)
    await actor.state.set(this, 'copy', noise(0, length))
  }
}

const app = express()
app.use(sys.actorRuntime({ Counter }))
app.listen(process.env.KAR_APP_PORT, '127.0.0.1')

// NAME counts. Its counts survive each crash.
const express = require('express')
const { actor, sys } = require('kar-sdk')

// Counter is an actor. The changes of a method are stored together, when it returns.
class Counter {
  async add (n) {
    const count = (await actor.state.get(this, 'count') ?? 0) + n
    await actor.state.set(this, 'count', count)
    return count
  }
}

express().use(sys.actorRuntime({ Counter })).listen(Number(process.env.KAR_APP_PORT), '127.0.0.1')

// A bank: accounts that move money to each other by tail calls, and a ledger that
// gets an event for each transfer. Start it with: holdfast kar run
const express = require('express')
const { actor, events, sys } = require('kar-sdk')

function checkAmount (amount) {
  if (!Number.isSafeInteger(amount) || amount <= 0) throw new Error(`the amount is ${JSON.stringify(amount)}: use a positive whole number`)
}

// With the session of a method, an event commits together with the method's changes.
// events.publish cannot send a session, so a retried method would publish twice.
async function publish (session, topic, event) {
  const url = `http://127.0.0.1:${process.env.KAR_RUNTIME_PORT}/kar/v1/event/${topic}/publish?${new URLSearchParams({ session })}`
  const response = await fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(event) })
  const text = await response.text()
  if (!response.ok) throw new Error(`publish to ${topic}: ${response.status} ${text}`)
}

class Account {
  async balance () { return await actor.state.get(this, 'balance') || 0 }

  async deposit (amount) {
    checkAmount(amount)
    const balance = await this.balance() + amount
    await actor.state.set(this, 'balance', balance)
    return balance
  }

  // Takes the money, and hands over to the other account: if the process dies
  // before that, nothing was taken; after it, only the deposit is done again.
  async transfer (to, amount) {
    checkAmount(amount)
    if (typeof to !== 'string' || !/^[\w-]{1,100}$/.test(to)) throw new Error(`the receiver is ${JSON.stringify(to)}: use letters, digits and dashes`)
    const balance = await this.balance()
    if (balance < amount) throw new Error(`${this.kar.id} has ${balance}, and not ${amount}`)
    await actor.state.set(this, 'balance', balance - amount)
    return actor.tailCall(actor.proxy('Account', to), 'receive', this.kar.id, amount)
  }

  async receive (from, amount) {
    await this.deposit(amount)
    await publish(this.kar.session, 'transfers', { from, to: this.kar.id, amount })
    return `${from} paid ${amount} to ${this.kar.id}`
  }

  // A reminder calls this: it adds one, and the caller does not wait.
  async interest () { await this.deposit(1) }
}

class Ledger {
  async start () {
    await events.subscribe(this, 'note', 'transfers')
    return 'started'
  }

  async note (transfer) {
    const seen = await actor.state.submap.get(this, 'paid', transfer.from) || 0
    await actor.state.submap.set(this, 'paid', transfer.from, seen + transfer.amount)
  }

  async paid () { return await actor.state.submap.getAll(this, 'paid') }
}

const app = express()
app.use(sys.actorRuntime({ Account, Ledger }))
app.listen(process.env.KAR_APP_PORT, '127.0.0.1')

// The services of crdts.proto with the npm package cloudstate 0.0.3. Its arguments are the root of
// the repository, and an empty directory.
const { execFileSync } = require('child_process')
const path = require('path')

const [root, scratch] = process.argv.slice(2).map(name => path.resolve(name))
const example = path.join(root, 'examples/cloudstate-cart/js') // has the packages
const schemas = path.dirname(__dirname)
process.chdir(scratch)
execFileSync(process.execPath, [path.join(example, 'describe.js'), `${schemas}/crdts.proto`])
const { CloudState, crdt } = require(path.join(example, 'library.js'))

const create = type => type === 'LWWRegister' ? new crdt.LWWRegister('') : new crdt[type]()

function apply (value, [type, argument, ...rest]) {
  switch (type) {
    case 'GCounter': case 'PNCounter': return value.increment(Number(argument))
    case 'GSet': return value.add(argument)
    case 'ORSet': return argument[0] === '-' ? value.delete(argument.slice(1)) : value.add(argument.slice(1))
    case 'LWWRegister': return value.setWithClock(argument)
    case 'Flag': return value.enable()
    case 'Vote': return (value.vote = argument === 'yes')
  }
  if (argument[0] === '-') return value.delete(argument.slice(1))
  if (!value.has(argument)) value.set(argument, create(rest[0]))
  return apply(value.get(argument), rest)
}

function show (value) {
  if (value === null) return 'none'
  if (value instanceof crdt.Vote) return `${value.votesFor}/${value.totalVoters} ${value.vote ? 'yes' : 'no'}`
  if (value instanceof crdt.ORMap) return `{${[...value.keys()].sort().map(key => `${key}:${show(value.get(key))}`).join(' ')}}`
  return value instanceof crdt.GSet || value instanceof crdt.ORSet ? `[${[...value].sort().join(' ')}]` : String(value.value)
}

function change (steps, context) {
  for (const words of steps.split('; ').filter(Boolean).map(step => step.split(' '))) {
    if (words[0] === 'throw') throw new Error('thrown')
    if (words[0] === 'fail') context.fail('boom')
    if (words[0] === 'delete') {
      context.delete()
      continue
    }
    if (context.state === null) context.state = create(words[0])
    apply(context.state, words)
  }
  return { text: show(context.state) }
}

const commandHandlers = {
  Change: (request, context) => change(request.change, context),
  Watch (request, context) {
    context.onStateChange = (state, changed) => {
      const text = show(state)
      if (text === request.failAt) changed.fail('boom')
      if (text === request.endAt) changed.end()
      return { text }
    }
    if (request.atCancel) context.onStreamCancel = (state, cancelled) => change(request.atCancel, cancelled)
    return change(request.change, context)
  },
  Announce: request => request,
  Relay: request => request,
  Drop: request => request
}

const entity = name => Object.assign(new crdt.Crdt('crdts.proto', `crdts.${name}`, { includeDirs: [schemas] }), { commandHandlers })
const votes = Object.assign(entity('Votes'), { defaultValue: () => new crdt.Vote() })
new CloudState().addEntity(entity('Values'), votes).start({ bindAddress: process.env.HOST, bindPort: process.env.PORT })

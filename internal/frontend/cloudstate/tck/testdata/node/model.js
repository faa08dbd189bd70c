// The services of the conformance kit, as far as the npm package cloudstate 0.0.3 can express
// them. Its arguments are the root of the repository, and an empty directory. A third one
// selects a single entity: one or two.
const { execFileSync } = require('child_process')
const path = require('path')

const [root, scratch] = process.argv.slice(2, 4).map(name => path.resolve(name))
const example = path.join(root, 'examples/cloudstate-cart/js') // has the packages
const schemas = path.join(root, 'proto/cloudstate/tck')
const options = { includeDirs: [schemas], snapshotEvery: 5 }
process.chdir(scratch)
execFileSync(process.execPath, [path.join(example, 'describe.js'), `${schemas}/event_sourced.proto`, `${schemas}/action.proto`])
const { CloudState, EventSourced, Stateless } = require(path.join(example, 'library.js'))

// sourced returns an entity with the library's default persistence id, which all share.
function sourced (name, commandHandlers) {
  return new EventSourced('event_sourced.proto', `cloudstate.tck.model.${name}`, options)
    .setInitial(() => Persisted.create({}))
    .setBehavior(() => ({
      commandHandlers,
      eventHandlers: { Persisted: (event, state) => Persisted.create({ value: state.value + event.value }) }
    }))
}

const two = sourced('EventSourcedTwo', { Call: () => ({}) })
const Persisted = two.lookupType('cloudstate.tck.model.Persisted')
const call = two.grpc.cloudstate.tck.model.EventSourcedTwo.service.Call

const one = sourced('EventSourcedTckModel', {
  Process (request, state, context) {
    let message = state.value // the library applies events only after the handler
    for (const { emit, forward, effect, fail } of request.actions) {
      if (emit) {
        context.emit(Persisted.create({ value: emit.value }))
        message += emit.value
      }
      if (forward) context.thenForward(call, { id: forward.id })
      if (effect) context.effect(call, { id: effect.id }, effect.synchronous)
      if (fail) context.fail(fail.message)
    }
    return { message }
  }
})

const replies = request => request.groups.map(group => ({ message: group.steps[0].reply.message }))
const action = new Stateless('action.proto', 'cloudstate.tck.model.action.ActionTckModel', options)
action.commandHandlers = {
  ProcessUnary: request => replies(request)[0],
  ProcessStreamedOut (stream, request) {
    replies(request).forEach(stream.write)
    stream.end()
  },
  // The library hides the end of the requests, so an empty one ends the call.
  ProcessStreamed (stream, request) {
    replies(request).forEach(stream.write)
    if (request.groups.length === 0) stream.end()
  }
}

const served = { one: [one], two: [two] }[process.argv[4]] ?? [one, two, action]
new CloudState().addEntity(...served).start({ bindAddress: process.env.HOST, bindPort: process.env.PORT })

// NAME counts. Its counts survive each crash.
require('./compatible')
const { EventSourced } = require('cloudstate')

const counters = new EventSourced('counter.proto', 'counter.Counters', { includeDirs: ['proto'], persistenceId: 'counter' })
const Count = counters.lookupType('counter.Count')
const Added = counters.lookupType('counter.Added')

counters.setInitial(() => Count.create({ count: 0 }))
counters.setBehavior(() => ({
  commandHandlers: {
    Add ({ n }, { count }, context) {
      context.emit(Added.create({ n }))
      return { count: count + n }
    }
  },
  eventHandlers: {
    Added: ({ n }, { count }) => Count.create({ count: count + n })
  }
}))
counters.start({ bindAddress: process.env.HOST ?? '127.0.0.1', bindPort: process.env.PORT ?? 8080 })

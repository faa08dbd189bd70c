// NAME counts. Its counts survive each crash.
const { EventSourced } = require('./library')

const counters = new EventSourced('counter.proto', 'counter.Counters', { includeDirs: ['proto'], persistenceId: 'counter' })
const Count = counters.lookupType('counter.Count')
const Added = counters.lookupType('counter.Added')

/** @type {(addition: {n: number}, state: {count: number}, context: {emit(event: object): void}) => object} */
const add = ({ n }, { count }, context) => {
  context.emit(Added.create({ n }))
  return { count: count + n }
}

/** @type {(event: {n: number}, state: {count: number}) => object} */
const added = ({ n }, { count }) => Count.create({ count: count + n })

counters.setInitial(() => Count.create({ count: 0 }))
counters.setBehavior(() => ({ commandHandlers: { Add: add }, eventHandlers: { Added: added } }))
counters.start({ bindAddress: process.env.HOST ?? '127.0.0.1', bindPort: process.env.PORT ?? 8080 })

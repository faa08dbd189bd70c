// The service of the systems holdfast-node and restate-node. Its argument is its port.
Promise.withResolvers ??= () => { // for Node 20
  const result = {}
  result.promise = new Promise((resolve, reject) => { result.resolve = resolve; result.reject = reject })
  return /** @type {PromiseWithResolvers<any>} */ (result)
}
const http2 = require('node:http2')
const restate = require('@restatedev/restate-sdk')

const counter = restate.object({
  name: 'tally', // Holdfast's program has a kind counter
  handlers: {
    async add (ctx, n) {
      const value = (await ctx.get('n') ?? 0) + n
      ctx.set('n', value)
      return value
    }
  }
})

const steps = restate.service({
  name: 'steps',
  handlers: {
    async five (ctx, n) {
      for (let i = 0; i < 5; i++) n = await ctx.run('increment', () => n + 1)
      return n
    },
    async chain (ctx, name) {
      let value = 0
      for (let link = 0; link < 10; link++) value = await ctx.objectClient(counter, `${name}-${link}`).add(1)
      return value
    }
  }
})

http2.createServer(restate.createEndpointHandler({ services: [counter, steps] })).listen(Number(process.argv[2]), '127.0.0.1')

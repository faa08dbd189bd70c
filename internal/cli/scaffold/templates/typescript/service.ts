// NAME greets and counts. After a crash, each handler continues behind its last step.
import './node20.js'
import { createServer } from 'node:http2'
import * as restate from '@restatedev/restate-sdk'

// An object has a state for each key, and runs one handler of a key at a time.
const counter = restate.object({
  name: 'Counter',
  handlers: {
    async add (ctx: restate.ObjectContext, n: number): Promise<number> {
      const count = (await ctx.get<number>('count') ?? 0) + n
      ctx.set('count', count)
      return count
    }
  }
})

const greeter = restate.service({
  name: 'Greeter',
  handlers: {
    async greet (ctx: restate.Context, name: string): Promise<string> {
      // A call counts exactly once. Other effects belong into run, which records their result.
      const visit = await ctx.objectClient(counter, name).add(1)
      await ctx.run('notify', () => console.log(`${name} has arrived`))
      return `Hello ${name}, this is visit ${visit}`
    }
  }
})

createServer(restate.createEndpointHandler({ services: [counter, greeter] }))
  .listen(Number(process.env.SERVICE_PORT ?? 9080), '127.0.0.1')

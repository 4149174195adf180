/** Runs the simulated world, so that the page stays responsive. */
import { expose } from 'comlink'
import { Runner } from './runner.ts'

// Timers would be clamped to 4 ms.
const { port1, port2 } = new MessageChannel()
const drain = (): Promise<unknown> =>
  new Promise(resolve => {
    port1.onmessage = resolve
    port2.postMessage(0)
  })

expose(new Runner(drain))
// The simulator has a top-level `await`, during which calls would be lost.
postMessage('ready')

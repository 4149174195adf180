/** A witness or a host in its own process, and devices that reach it through a proxy. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import type { WitnessStats } from '../../../src/hosting/witness/service.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import type { SuiteOptions } from '../suite-options.ts'
import type { Calls } from './lone-device.ts'

export type Site = Awaited<ReturnType<typeof startSite>>

export async function startSite(engine: string, roundTripMs: number, options: SuiteOptions) {
  const build = pathToFileURL(options.modulePath).href
  const folder = join(options.dir, crypto.randomUUID())
  const dir = join(folder, 'server')
  const script = (name: string): string => join(options.childScript, `../sync/${name}.mjs`)
  const server = fork(script('lone-server'), [engine, build, dir], { stdio: ['ignore', 2, 2, 'ipc'] })
  const exit = once(server, 'exit')
  const answer = async () =>
    (
      await Promise.race([once(server, 'message'), exit.then(() => Promise.reject(new Error('the server has ended')))])
    )[0]
  const port: number = await answer()
  const proxy = await startProxy(port, roundTripMs)
  const workers: Worker[] = []
  let link: string | undefined
  return {
    proxy,
    /** It goes around the proxy. */
    url: `ws://127.0.0.1:${port}/signal`,
    /** The first device of a witness founds the room. */
    async device(name: string) {
      const worker = new Worker(script('lone-device'), { workerData: { build, dir: join(folder, name) } })
      workers.push(worker)
      async function call<N extends keyof Calls>(method: N, ...args: Parameters<Calls[N]>) {
        worker.postMessage([method, args])
        return (await once(worker, 'message'))[0] as Awaited<ReturnType<Calls[N]>>
      }
      if (engine === 'host') await call('open', { host: `http://${proxy.address}/db`, room: 'home', token: name })
      else if (link !== undefined) await call('open', { link })
      else link = await call('open').then(() => call('share', `ws://${proxy.address}/signal`))
      return { call, kill: () => worker.terminate() }
    },
    diskBytes: (): number =>
      readdirSync(dir, { recursive: true, withFileTypes: true })
        .filter(entry => entry.isFile())
        .reduce(
          (sum, { parentPath, name }) => sum + (statSync(join(parentPath, name), { throwIfNoEntry: false })?.size ?? 0),
          0,
        ),
    stats(): Promise<WitnessStats & { readonly peakBytes: number }> {
      server.send('stats')
      return answer()
    },
    async stop(): Promise<void> {
      await Promise.all(workers.map(worker => worker.terminate()))
      proxy.close()
      server.kill('SIGKILL')
      await exit
    },
  }
}

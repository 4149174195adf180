/** Puts a host and a signalling server on the port of Vite's dev server or preview server. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import type http from 'node:http'
import { join } from 'node:path'
import type { PreviewServer, ViteDevServer } from 'vite'
import { nodeRandom } from '../../platform/node/host.ts'
import { createHost, type HostOptions } from '../../platform/node/hosting/create-host.ts'
import { attachSignaling, declineUpgrade } from '../../platform/node/signaling/server.ts'
import { openWitness } from '../../platform/node/witness/open.ts'
import { secretFrom } from '../../src/index.ts'

export const dataFolder = '.harmonydb'

export interface Served {
  readonly rules: HostOptions['rules']
  readonly signaling: boolean | undefined
  readonly witness: boolean | undefined
}

/**
 * By folder. When its configuration changes, Vite sets the next server up before it closes the
 * former one, whose host or witness has locked the folder.
 */
const holders = new Map<string, Holder>()

interface Holder {
  close(): Promise<void>
}

/** @param onStopping Gets the promise of each holder's end, once the port has closed. */
export async function serveOn(
  { httpServer, middlewares, config }: ViteDevServer | PreviewServer,
  { rules, signaling, witness: hasWitness }: Served,
  onStopping: (stopped: Promise<void>) => void,
): Promise<void> {
  if (httpServer === null) {
    // Vitest reads the same configuration, and needs no host.
    if (process.env.VITEST === undefined)
      config.logger.warn('harmonydb: Vite has no port in middleware mode; attach createHost() to your own server')
    return
  }
  const server = httpServer as http.Server
  const folder = join(config.root, dataFolder)
  const onError = (error: unknown): void => config.logger.error(`harmonydb: ${error}`)
  async function hold<T extends Holder>(name: string, open: (dir: string) => Promise<T>): Promise<T> {
    const dir = join(folder, name)
    await holders.get(dir)?.close()
    mkdirSync(folder, { recursive: true })
    if (!existsSync(join(folder, '.gitignore'))) writeFileSync(join(folder, '.gitignore'), '*\n')
    const holder = await open(dir)
    holders.set(dir, holder)
    server.once('close', () => onStopping(holder.close().catch(onError)))
    return holder
  }
  if (rules !== undefined) {
    const host = await hold('rooms', dir => createHost({ dir, key: keyIn(folder), rules }))
    host.attach(server, { path: '/db' })
  }
  if (signaling) {
    // In development, one address makes all rooms.
    const limits = { newRoomsPerHourMax: Number.POSITIVE_INFINITY }
    const witness = hasWitness
      ? await hold('witness', dir => openWitness({ dir, limits, onError }, { onLimit: onError }))
      : undefined
    const { answer, close } = attachSignaling(server, { witness })
    middlewares.use((request, response, next) => answer(request, response) || next())
    server.on('upgrade', (request, socket) => {
      // With no listeners but these two, the socket would stay open.
      const isUnwanted = server.listenerCount('upgrade') === 2 && request.url?.split('?', 1)[0] !== '/signal'
      if (isUnwanted) declineUpgrade(server, request, socket)
    })
    server.once('close', close)
  }
}

/** The first start makes the key. */
function keyIn(folder: string): string {
  const file = join(folder, 'host.key')
  if (!existsSync(file)) writeFileSync(file, `${secretFrom(nodeRandom)}\n`, { flag: 'wx', mode: 0o600, flush: true })
  return readFileSync(file, 'utf8').trim()
}

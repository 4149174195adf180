/** The cases of the suite `sync` for devices that are on alone: with a witness, or with a host. */
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../measure.ts'
import type { SuiteOptions } from '../suite-options.ts'
import { LightClient } from './light-client.ts'
import { type Site, startSite } from './lone-site.ts'

export const loneRoundTripMs = 200
export const loneEngineNames = ['witness', 'host']

/** Milliseconds or bytes, by the name of the figure. */
type Figures = Record<string, number>

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

async function commit(site: Site): Promise<Figures> {
  const { call } = await site.device('laptop')
  const times: number[] = []
  for (let key = 0; key < 11; key++) times.push(await msOf(() => call('put', key, key + 1, 100)))
  return { commit: median(times) }
}

async function firstCommit(site: Site): Promise<Figures> {
  let keys = 0
  async function visit(name: string): Promise<number> {
    // The upgrade to a WebSocket takes a round trip.
    const openedMs = site.proxy.nextConnection().then(() => performance.now() + loneRoundTripMs)
    const { call, kill } = await site.device(name)
    await call('put', keys, ++keys, 100)
    const ms = performance.now() - (await openedMs)
    await call('expectKeys', keys)
    for (const end = keys + 300; keys < end; keys += 60) await call('put', keys, keys + 60, 100)
    await kill()
    return ms
  }
  await visit('laptop')
  return {
    'first-new': await visit('phone'),
    'first-behind': await visit('laptop'),
    'first-current': await visit('laptop'),
  }
}

async function takeover(site: Site): Promise<Figures> {
  const laptop = await site.device('laptop')
  const phone = await site.device('phone')
  await phone.call('put', 0, 1, 100)
  await phone.call('expectFollowing')
  await laptop.kill()
  return { takeover: await msOf(() => phone.call('put', 1, 2, 100)) }
}

const disk =
  (name: string, keys: number, bytes: number, passes: number) =>
  async (site: Site): Promise<Figures> => {
    const { call } = await site.device('laptop')
    let peak = 0
    async function atRest(): Promise<number> {
      await sleep(10_000)
      return site.diskBytes()
    }
    for (let written = 0; written < passes * keys; written += 20) {
      await call('put', written % keys, (written % keys) + 20, bytes)
      peak = Math.max(peak, site.diskBytes())
    }
    const overwritten = await atRest()
    for (let key = keys / 10; key < keys; key += 100) await call('delete', key, key + 100)
    const deleted = await atRest()
    await call('expectKeys', keys / 10)
    return {
      [`${name}-peak`]: Math.max(peak, overwritten),
      [`${name}-overwritten`]: overwritten,
      [`${name}-deleted`]: deleted,
    }
  }

async function rooms(site: Site): Promise<Figures> {
  const stored = Array.from({ length: 10_000 }, () => new LightClient())
  const connected = stored.filter((_, at) => at % 10 === 0)
  async function each(clients: readonly LightClient[], work: (client: LightClient) => Promise<void>): Promise<void> {
    for (let at = 0; at < clients.length; at += 50) await Promise.all(clients.slice(at, at + 50).map(work))
  }
  try {
    await each(stored, async client => {
      await client.connect(site.url)
      await client.create()
      await client.append(10)
      client.close()
    })
    await each(connected, client => client.connect(site.url))
    await Promise.all(connected.map(client => client.readAll()))
    for (let turn = 0; turn < 10; turn++) await Promise.all(connected.map(client => client.append(1)))
    const stats = await site.stats()
    if (stats.rooms !== stored.length || stats.connections !== connected.length)
      throw new Error(`the witness has ${stats.rooms} rooms and ${stats.connections} connections`)
    return { 'rooms-memory': stats.peakBytes, 'rooms-disk': site.diskBytes() }
  } finally {
    for (const client of stored) client.close()
  }
}

const timed = {
  unit: 'loneRoundTrips',
  per: loneRoundTripMs,
  delayMs: loneRoundTripMs,
  engines: loneEngineNames,
} as const
const sized = { unit: 'mebibytes', per: 2 ** 20, delayMs: 0, engines: loneEngineNames } as const

export const loneCases = [
  { ...timed, name: 'commit', run: commit },
  { ...timed, name: 'first-commit', run: firstCommit },
  { ...timed, name: 'takeover', run: takeover, engines: ['witness'] },
  { ...sized, name: 'disk-small', run: disk('small', 1000, 100, 40) },
  { ...sized, name: 'disk-large', run: disk('large', 4000, 1000, 8) },
  { ...sized, name: 'rooms', run: rooms, engines: ['witness'] },
]

export async function* measureLone(engine: string, options: SuiteOptions) {
  for (const { name, run, engines, unit, per, delayMs } of loneCases) {
    if (!options.cases.includes(name) || !engines.includes(engine)) continue
    const site = await startSite(engine, delayMs, options)
    for (const [figure, value] of Object.entries(await run(site).finally(site.stop)))
      yield { case: figure, unit, value: value / per }
  }
}

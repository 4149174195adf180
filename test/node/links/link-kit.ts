/** For tests of guest links: a signalling server on loopback, devices on disk, and a small game. */
import { expect, onTestFinished } from 'vitest'
import { z } from 'zod'
import { defineRules, openRoom, startSignalingServer } from '../../../platform/node/entry.ts'
import type { SignalingOptions } from '../../../platform/node/signaling/server.ts'
import type { Database, DatabaseEvent, RoomOptions, Transaction } from '../../../src/api/types.ts'
import { decodeGuestLink, encodeGuestLink } from '../../../src/kv/encoding/guest-link.ts'
import { temporaryFolder } from '../cli-kit.ts'

/** Writes the caller's id into a cell. A second commit of one draft would be refused. */
async function claim(tx: Transaction, cell: number): Promise<void> {
  if ((await tx.get(['cell', cell])) !== undefined) throw tx.abort('That cell is taken.')
  tx.put(['cell', cell], tx.who.id)
}

export const mutators = { claim }

export const game = defineRules({
  version: 1,
  strict: true,
  visitors: true,
  access: 'member',
  claims: z.object({ role: z.string().optional() }),
  calls: { claim: { args: z.int(), run: claim }, who: { args: null, run: tx => tx.who } },
})

export const local = { consistency: 'local' } as const

export type Device = Database<Record<never, never>, { claim: number }> & {
  readonly name: string
  /** All that its `onEvent` has got. */
  readonly told: DatabaseEvent[]
}

type Options = Omit<RoomOptions, 'mutators' | 'rules'> & {
  readonly mutators?: object
  readonly rules?: object | undefined
}

/** Returns the address of a server that ends with the test. */
export async function startServer(options: SignalingOptions = {}): Promise<string> {
  const server = await startSignalingServer({ port: 0, ...options })
  onTestFinished(() => server.close())
  return `${server.url}/signal`
}

/** Devices that are closed and deleted after the test. The same name is the same device. */
export function devices() {
  const folder = temporaryFolder()
  const opened: Device[] = []
  onTestFinished(async () => {
    await Promise.allSettled(opened.map(db => db.close()))
    folder.remove()
  })
  async function open(name: string, options: Options): Promise<Device> {
    const told: DatabaseEvent[] = []
    const all = { storage: { dir: folder.in(name) }, onEvent: (event: DatabaseEvent) => told.push(event), ...options }
    const db = Object.assign(await openRoom(all as RoomOptions), { told }) as unknown as Device
    opened.push(db)
    return db
  }
  return { folder, open }
}

/** A room with the key `title`. Ada is its only owner, and has the game's rules by default. */
export async function startRoom(options: Options = {}) {
  const via = (options.via as string | undefined) ?? (await startServer())
  const { folder, open } = devices()
  const create = (tx: Transaction) => tx.put('title', 'Final')
  const ada = await open('ada', { via, witness: false, rules: game, create, ...options })
  const full = await ada.cluster.share()
  const reopenAda = () => open('ada', { link: full, rules: game, ...options })
  return { via, folder, open, ada, full, reopenAda }
}

/** Subscribes to a key, and returns all values that are shown. */
export function shownBy(db: Pick<Database, 'live'>, key: string): unknown[] {
  const shown: unknown[] = []
  db.live([key], async state => (await state.get(key)) ?? 'nothing').subscribe(
    // A subscriber gets undefined while there is no result yet.
    value => value !== undefined && shown.push(value),
  )
  return shown
}

export const healthOf = (db: Pick<Database, 'cluster'>): ReturnType<typeof expect.poll<string>> =>
  expect.poll(() => db.cluster.status().health, { interval: 10 })

export const errorsOf = ({ told }: Pick<Device, 'told'>): string[] =>
  told.flatMap(event => (event.type === 'error' ? [`${event.error.code}: ${event.error.message}`] : []))

/** The same link, by way of another address. */
export const withAddress = (link: string, address: string): string =>
  encodeGuestLink({ ...decodeGuestLink(link), signaling: [address] })

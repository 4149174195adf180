/** D32: an upload can be withdrawn until its final write is submitted, and never after that. */
import { describe, expect, test } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { coreOf, insideOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Draft, NoNames, Transaction } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { listParts } from '../../../src/engine/raft-group/part-rows.ts'
import type { Device, GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'
import { ShapedLine } from '../shaped-line.ts'
import { witnessWorld } from '../witnesses/witness-world.ts'

type File = { readonly key: string; readonly bytes: Uint8Array }
type App = Database<NoNames, { attach: File }>
const mutators = { attach: (tx: Transaction, { key, bytes }: File) => tx.put(key, bytes) }
const fileOf = (key: string, length = 1_000_000): File => ({ key, bytes: randomBytes(seededRandom(key), length) })
/** A file takes ten seconds. */
const slow = { roundTripMs: 100, bytesPerMs: 100 }

async function peers(witness: boolean) {
  const w = await witnessWorld('withdrawn uploads', { witness, mutators })
  const phone = await w.open('phone')
  w.cluster.shape('phone', slow)
  await w.run(phone.db.cluster.join(w.link, { role: witness ? 'auto' : 'learner' }))
  await w.until(phone, { health: 'ok' })
  await w.cluster.advance(3000)
  const local = { consistency: 'local' } as const
  return {
    cluster: w.cluster,
    app: () => phone.db as unknown as App,
    room: w.laptop.db,
    bytes: () => w.cluster.world.network.bytesOn('phone'),
    close: () => phone.close(),
    open: () => phone.open(),
    parts: () => w.run(new Promise(resolve => insideOf(w.laptop)!.clients.read(local, 1000, listParts, resolve))),
  }
}

async function hosted(access: 'member' | 'guest') {
  const cluster = simulate('withdrawn uploads')
  const [host, phone] = [cluster.peer('host'), cluster.peer('phone')]
  await host.open()
  const world = new GuestWorld(cluster, 'withdrawn uploads')
  const { clock, random } = cluster.world.process('page').platform
  const line = new ShapedLine(world, clock, slow)
  const limits = { valueBytes: 2 ** 21, messageBytes: 2 ** 22, bytesBurst: 2 ** 24, bytesPerSecond: 2 ** 24 }
  const rules: Rules = {
    ...strict,
    version: 1,
    access: () => access,
    calls: withAnyArgs(mutators),
    guests: { limits },
    members: { limits },
  }
  await cluster.run(world.serve(host, rules))
  const device: Device = {
    hasReplica: async () => false,
    noteReplica: async () => {},
    open: to => phone.start().then(() => Replica.open(coreOf(phone), to)),
  }
  const directory = createMemoryDirectory()
  let note: string | null = null
  const write = (text: string): void => {
    note = text
  }
  let db: Database
  async function enter(): Promise<void> {
    db = await world.member(device, clock, () => false)
    const { core } = db as unknown as { readonly core: GuestCore }
    const outbox = await openFileOutbox(directory, random)
    await openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core, { read: () => note, write }) })
  }
  await cluster.run(enter())
  await cluster.advance(1000)
  return {
    cluster,
    app: () => db as unknown as App,
    room: host.db,
    bytes: () => line.bytes.up,
    close: () => cluster.run(db.close()).then(() => phone.crash()),
    open: () => cluster.run(enter()),
    parts: async () => [],
  }
}

const scenes = {
  'with a witness': () => peers(true),
  'between peers': () => peers(false),
  'of a member': () => hosted('member'),
  'of a guest': () => hosted('guest'),
}

describe.each(Object.entries(scenes))('an upload %s', (_, scene) => {
  async function uploading() {
    const w = await scene()
    const run = <T>(work: Promise<T>): Promise<T> => w.cluster.run(work, 120_000)
    const from = w.bytes()
    const draft = w.app().mutate.attach(fileOf('video'))
    const keys = async () => (await run(w.room.scan({}).toArray())).map(({ key }) => `${key}`).filter(k => k !== 'note')
    return { ...w, run, draft, keys, sent: () => w.bytes() - from }
  }

  test.each([0, 1500])('stops if it is withdrawn after %i ms, and later drafts go on', async ms => {
    const { cluster, app, run, draft, ...w } = await uploading()
    const later = app().mutate.attach(fileOf('later', 10))
    await cluster.advance(ms)
    await run(draft.withdraw())
    await run(later.committed)
    await cluster.advance(30_000)
    expect([draft.code, await w.keys(), await w.parts()]).toEqual(['ABORTED', ['later'], []])
    expect(w.sent()).toBeLessThan(900_000)
  })

  test('goes on if a later draft is withdrawn', async () => {
    const { cluster, app, run, draft, ...w } = await uploading()
    const later = app().mutate.attach(fileOf('later'))
    await cluster.advance(1500)
    await run(later.withdraw())
    await run(draft.committed)
    expect(await w.keys()).toEqual(['video'])
  })

  test('can be withdrawn after a clean close', async () => {
    const { cluster, app, run, ...w } = await uploading()
    await cluster.advance(1500)
    await w.close()
    await w.open()
    await cluster.advance(1500)
    await run(app().drafts.ready)
    await run((app().drafts.current![0] as Draft).withdraw())
    await cluster.advance(30_000)
    expect(await w.keys()).toEqual([])
  })

  test.each(['open', 'closed'])(
    'is either withdrawn or committed, at any moment, in a database that was %s',
    async how => {
      const { cluster, app, run, ...w } = await uploading()
      await run(w.draft.withdraw())
      const committed: string[] = []
      for (let ms = 0; ms <= 4900; ms += 700) {
        const key = `${10_000 + ms}`
        let draft: Draft | undefined = app().mutate.attach(fileOf(key, 300_000))
        await run(draft.kept)
        await cluster.advance(ms)
        if (how === 'closed') {
          await w.close()
          await w.open()
          draft = (await run(app().drafts.ready))[0]
        }
        const code = draft && (await run(draft.withdraw().catch(error => error.code)))
        if (draft === undefined || code === 'CONFLICT') committed.push(key)
        else expect(code).toBeUndefined()
        await cluster.advance(8000)
      }
      expect([await w.keys(), app().drafts.current]).toEqual([committed, []])
      expect(committed).toContain('14900')
      expect(committed).not.toContain('10700')
    },
  )
})

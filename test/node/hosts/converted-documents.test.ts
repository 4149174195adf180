/** A host with `convertDocument` serves its own pages, and those of the last release. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { Site } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { current, load, thisBuild } from '../any-build.ts'

const { collection } = current

const id = z.string()
const former = z.object({ id, euros: z.number() })
const schema = z.object({ id, cents: z.number(), note: z.string().optional() })
/** It passes `euros` on, which the schema lacks. */
const toCents = (old: z.infer<typeof former>) => ({ ...old, cents: old.euros * 100 })

const first = { prices: collection({ schema: former, key: 'id' }) }
const unversioned = { schema, key: 'id', indexes: { cents: ['cents'] } } as const
const second = (drops: boolean, { convertDocument, dropField } = current) => ({
  prices: collection({
    ...unversioned,
    migrations: { 2: [convertDocument(toCents), ...(drops ? [dropField('euros')] : [])] },
  }),
})
type App = Database<ReturnType<typeof second>>

const cases = [thisBuild, lastRelease].flatMap(build =>
  ['guest', 'member'].flatMap(access => [true, false].map(drops => ({ build, access, drops }))),
)

describe.for(cases)('a $access of $build, if the host drops the former field: $drops', ({ build, access, drops }) => {
  it('reads converted documents, writes them, and sends the drafts of the former version', async () => {
    const site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-converted-')))
    onTestFinished(async () => {
      await site.close()
      rmSync(site.folder, { recursive: true })
    })
    const [listener, harmony] = [await site.listen(), await load(build)]
    const deploy = (version: number, collections: object, hostBuild = current) => {
      const rules = {
        ...{ version, strict: true, collections },
        authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
        access: () => access,
        members: { write: 'deny' },
        read: () => ({ prices: true }),
        write: { prices: { collection: 'prices', allow: () => true } },
      }
      return site.host(hostBuild, 'host', { rules } as never, listener)
    }
    const open = <Db>(collections: object) =>
      site.user<Db>(harmony, 'ada', listener, { collections, mutators: {}, offline: true, onEvent() {} })

    const before = await deploy(1, first, harmony)
    await before.rooms.create('home')
    const old = await open<Database<typeof first>>(first)
    await old.collections.prices.insertMany(['kept', 'put', 'updated', 'deleted'].map(id => ({ id, euros: 1 })))
    await before.close()
    await old.draft.prices.insert({ id: 'new', euros: 2 }).kept
    await old.draft.prices.delete('deleted').kept
    await old.close()

    const host = await deploy(2, second(drops))
    const db = await open<App>(second(drops, harmony))
    await expect.poll(() => db.drafts.current?.filter(({ state }) => state !== 'refused')).toEqual([])
    expect(db.drafts.current).toEqual([])
    const { prices } = db.collections
    await expect.poll(() => prices.get('kept')).toMatchObject({ cents: 100 })
    await prices.put({ id: 'put', cents: 300 })
    await prices.update('updated', { note: 'direct' })
    await db.draft.prices.update('updated', { cents: 400 }).committed
    await db.draft.prices.put({ ...(await prices.get('put'))!, note: 'drafted' }).committed

    const wanted = [
      { id: 'kept', cents: 100 },
      { id: 'new', cents: 200 },
      { id: 'put', cents: 300, note: 'drafted' },
      { id: 'updated', cents: 400, note: 'direct' },
    ]
    const stored = await host.use('home', room => (room as unknown as App).collections.prices.find({ index: 'cents' }))
    expect(stored).toMatchObject(wanted)
    expect(stored.find(one => one.id === 'kept')).toEqual({ ...wanted[0], ...(!drops && { euros: 1 }) })
    await expect.poll(() => prices.find({ index: 'cents' })).toMatchObject(wanted)
  })
})

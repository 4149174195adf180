/** `db.live` over a peer in this realm, and behind a port. */
import { afterEach, describe, expect, it } from 'vitest'
import { nodeClock } from '../../../platform/node/host.ts'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { connectCore } from '../../../src/kv/rpc/client.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../../src/kv/rpc/service.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const here = async () => createDatabase(await openLoneCore(), undefined, { live: createLivePage })
/** As in a browser: the core is in another realm, and the layer has to be loaded. */
const behindPort = async () => {
  const { port1, port2 } = new MessageChannel()
  exposeCore(port1 as unknown as RpcPort, async () => ({ core: await openLoneCore(), about: undefined }))
  const { core } = await connectCore(port2 as unknown as RpcPort, { request: {}, clock: nodeClock })
  return createDatabase(core, undefined, { live: async host => createLivePage(host) })
}

const opened: Database[] = []
afterEach(async () => {
  await Promise.all(opened.splice(0).map(db => db.close()))
})

for (const [name, open] of Object.entries({ 'in this realm': here, 'behind a port': behindPort })) {
  describe(`live results of a database ${name}`, () => {
    const fresh = async (): Promise<Database> => {
      const db = await open()
      opened.push(db)
      return db
    }

    it('run again after a commit that changes what they have read, and only then', async () => {
      const db = await fresh()
      await db.put(['stock', 'lamp'], 3)
      let runs = 0
      const lamps = db.live(['lamps'], async state => {
        runs++
        return (await state.get<number>(['stock', 'lamp'])) ?? 0
      })
      expect(lamps.current).toBe(undefined)
      expect(await lamps.ready).toBe(3)
      const seen: (number | undefined)[] = []
      const stop = lamps.subscribe(value => seen.push(value))
      await db.put(['stock', 'desk'], 1)
      await db.put(['stock', 'lamp'], 2)
      expect(lamps.current).toBe(2)
      await db.transaction(async tx => tx.delete(['stock', 'lamp']))
      expect(lamps.current).toBe(0)
      stop()
      expect(seen).toEqual([3, 2, 0])
      expect(runs).toBe(3)
    })

    it('watch scans as far as they went, and absent keys', async () => {
      const db = await fresh()
      for (const i of [1, 3, 5, 7]) await db.put(['k', i], i)
      let runs = 0
      const range = { prefix: 'k' }
      const ends = db.live(['ends'], async state => {
        runs++
        const first = await state.scan(range, { limit: 2 }).toArray()
        const last = await state.scan(range, { limit: 1, reverse: true }).toArray()
        return [...first, ...last].map(({ value }) => value)
      })
      expect(await ends.ready).toEqual([1, 3, 7])
      await db.put(['k', 5], 'between')
      await db.put(['k', 2], 2)
      expect(ends.current).toEqual([1, 2, 7])
      await db.put(['k', 9], 9)
      expect(ends.current).toEqual([1, 2, 9])
      expect(runs).toBe(3)
    })

    it('L5 show what was awaited, also when the feed tells nothing of the write', async () => {
      const db = await fresh()
      const options = { idempotencyKey: 'once' }
      await db.put('n', 1, options)
      const n = db.live(['n'], state => state.get('n'))
      await n.ready
      for (let i = 2; i < 50; i++) {
        await db.put('n', i)
        expect(n.current).toBe(i)
      }
      await db.put('n', 0, options)
      expect(n.current).toBe(49)
      const many = Array.from({ length: 20 }, (_, i) => db.put(['n', i], i))
      await Promise.all(many)
      await db.delete('n')
      expect(n.current).toBe(undefined)
    })

    it('report what a function throws, and recover from it', async () => {
      const db = await fresh()
      const live = db.live(['sure'], async state => {
        const found = await state.get('found')
        if (found === undefined) throw new Error('nothing found')
        return found
      })
      const seen: unknown[] = []
      const stop = live.subscribe(value => seen.push(value ?? live.error))
      await expect(live.ready).rejects.toThrow('nothing found')
      await db.put('found', 1)
      expect([live.current, live.error, await live.ready]).toEqual([1, undefined, 1])
      await db.delete('found')
      expect(live.error).toEqual(new Error('nothing found'))
      stop()
      expect(seen).toEqual([undefined, new Error('nothing found'), 1, 1])
    })

    it('come from the new function after a hot update of the module', async () => {
      const db = await fresh()
      const before = db.live(['n'], () => 'before')
      before.subscribe(() => {})
      const same = db.live(['n'], () => 'before')
      const after = db.live(['n'], () => 'after')
      expect([same === before, await before.ready, await after.ready]).toEqual([true, 'before', 'after'])
    })

    it('do not keep a listener that throws at once, and are there for the others', async () => {
      const db = await fresh()
      const live = db.live(['n'], state => state.get<number>('n'))
      let calls = 0
      const broken = () => {
        calls++
        throw new Error('broken')
      }
      expect(() => live.subscribe(broken)).toThrow('broken')
      expect(() => live.subscribe(7 as never)).toThrow('a function')
      const seen: unknown[] = []
      live.subscribe(value => seen.push(value))
      await live.ready
      await db.put('n', 1)
      expect([calls, seen]).toEqual([1, [undefined, 1]])
    })

    it('end with the database, and refuse what is no key and no function', async () => {
      const db = await fresh()
      const bad =
        (key: unknown, read: unknown = () => 0) =>
        () =>
          db.live(key as [], read as () => 0)
      expect(bad('n')).toThrow('must be an array')
      expect(bad([() => 0])).toThrow('key[0]')
      expect(bad(['n'], 7)).toThrow('a function')
      await db.put('n', 1)
      const live = db.live(['n'], state => state.get('n'))
      await live.ready
      const never = db.live(['never'], () => new Promise(() => {}))
      await db.close()
      await expect(never.ready).rejects.toMatchObject({ code: 'CLOSED' })
      expect([live.current, live.error]).toEqual([1, undefined])
      expect(bad(['n'])).toThrow('closed')
    })
  })
}

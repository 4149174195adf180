/** The first live results of collections in Node come from memory, without a read. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { openNodeCore } from '../../../platform/node/open.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import type { Core, SpaceCore } from '../../../src/kv/ports/ports.ts'
import { smallCacheBytes } from '../../support/lone-core.ts'

const notes = collection({ schema: z.object({ id: z.number() }), key: 'id' })

it('the first result needs no read, in the database and in a space', async () => {
  let reads = 0
  const counted = <C extends SpaceCore>(core: C): C => ({
    ...core,
    context: {},
    getMany: (...request) => {
      reads++
      return core.getMany(...request)
    },
    scan: request => {
      reads++
      return core.scan(request)
    },
  })
  const core = await openNodeCore({ name: 'notes', storage: 'memory', cacheBytes: smallCacheBytes })
  const through: Core = { ...counted(core), space: name => counted(core.space(name)) }
  const layers = { collections: collectionLayer({ notes }), live: createLivePage }
  const db = createDatabase<{ notes: typeof notes }>(through, undefined, layers)
  try {
    for (const { collections } of [db, db.space('archive')]) {
      await collections.notes.insert({ id: 1 })
      reads = 0
      expect(collections.notes.live().current).toEqual([{ id: 1 }])
      expect(reads).toBe(0)
    }
  } finally {
    await db.close()
  }
})

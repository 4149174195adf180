/** Calls of collections whose requests to the core fail, lose conflicts, or answer late. */
import { expect, vi } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { blanksOf, catalogKey } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { levelRefusal } from '../../../src/base/levels.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { type Device, onDevice } from './device.ts'

const schema = z.object({ id: z.number(), text: z.string() })
const plain = { notes: collection({ schema, key: 'id' }) }
const append = (text: string) => (old: z.output<typeof schema>) => ({ ...old, text: old.text + text })

/** An app whose writes wait for `before`. The note 1 exists. */
async function delayed({ open, core }: Device, before: () => Promise<unknown>) {
  await open(plain).collections.notes.insert({ id: 1, text: '' })
  return open(plain, { write: request => before().then(() => core.write(request)) }).collections.notes
}

onDevice('an update that loses every conflict gives up when its time is too short for another', async device => {
  const rival = device.open(plain).collections.notes
  const notes = await delayed(device, () => Promise.all([rival.update(1, append('r')), device.pause(400)]))
  await expect(notes.update(1, append('a'), { timeoutMs: 1000 })).rejects.toMatchObject({
    code: 'CONFLICT',
    retryable: true,
    maybeCommitted: false,
  })
  expect(await notes.get(1)).toEqual({ id: 1, text: 'rr' })
})

onDevice('an update that has lost twice makes a third attempt that just fits', async device => {
  const rival = device.open(plain).collections.notes
  let losses = 2
  const notes = await delayed(device, () =>
    Promise.all([losses-- > 0 && rival.update(1, append('r')), device.pause(300)]),
  )
  await notes.update(1, append('a'), { timeoutMs: 1000 })
  expect(await notes.get(1)).toEqual({ id: 1, text: 'rra' })
})

onDevice('a call that times out within a shared write is told that it may be committed', async device => {
  const notes = await delayed(device, () => device.pause(1000))
  await notes.get(1)
  const first = notes.update(1, append('a'))
  await device.pause(100)
  const hasty = notes.update(1, append('b'), { timeoutMs: 1400 })
  const last = notes.update(1, append('c'))
  await expect(hasty).rejects.toMatchObject({ code: 'TIMEOUT', maybeCommitted: true })
  await Promise.all([first, last])
  expect(await notes.get(1)).toEqual({ id: 1, text: 'abc' })
})

onDevice('a call that is aborted while a shared write is planned is left out of it', async device => {
  const notes = await delayed(device, () => device.pause(100))
  const stop = new AbortController()
  const outcomes = await Promise.allSettled([
    notes.update(1, append('a')),
    notes.update(1, old => {
      stop.abort()
      return append('b')(old)
    }),
    notes.update(1, append('c'), { signal: stop.signal }),
    notes.update(1, append('d')),
  ])
  expect(outcomes[2]).toMatchObject({ reason: { code: 'ABORTED', maybeCommitted: false } })
  expect(outcomes[3]).toMatchObject({ value: { document: { text: 'abd' } } })
  expect(await notes.get(1)).toEqual({ id: 1, text: 'abd' })
})

/** An app with a new unique index. Its changes of the catalog fail for some time. */
async function withNewIndex({ open, core }: Device, error: HarmonyError, forMs = Number.POSITIVE_INFINITY) {
  await open(plain).collections.notes.insert({ id: 1, text: 'taken' })
  const untilMs = core.clock.now() + forMs
  const write: Core['write'] = request =>
    core.clock.now() < untilMs && request.ops.some(({ key }) => equalBytes(key, catalogKey))
      ? Promise.reject(error)
      : core.write(request)
  const notes = collection({ schema, key: 'id', indexes: { byText: { on: ['text'], unique: true } } })
  return open({ notes }, { write }).collections.notes
}

const held = new HarmonyError('CONFLICT', 'a prepared transaction holds the catalog', { retryable: true })

onDevice('K18 a write waits until its unique index can be added', async device => {
  const notes = await withNewIndex(device, held, 1000)
  await expect(notes.insert({ id: 2, text: 'taken' })).rejects.toMatchObject({ code: 'UNIQUE' })
  await notes.insert({ id: 3, text: 'free' })
  expect(await notes.find()).toMatchObject([{ id: 1 }, { id: 3 }])
})

for (const [error, code] of [
  [held, 'TIMEOUT'],
  [new HarmonyError('QUOTA', 'the disk is full'), 'QUOTA'],
] as const) {
  onDevice(`K18 a write without its unique index is not sent if ${error.message}`, async device => {
    const notes = await withNewIndex(device, error)
    await expect(notes.insert({ id: 2, text: 'free' }, { timeoutMs: 60_000 })).rejects.toMatchObject({
      code,
      maybeCommitted: false,
      message: expect.stringContaining(error.message),
    })
    expect(await notes.count()).toBe(1)
  })
}

onDevice('writes go on if the level of the room does not allow their unique index', async device => {
  const notes = await withNewIndex(device, levelRefusal(2, 'a peer is too old'))
  await notes.insert({ id: 2, text: 'free' })
  expect(await notes.count()).toBe(2)
})

onDevice('K20 a query fails with its check for blank entries', async ({ open, core, stored }) => {
  const indexed = { notes: collection({ schema, key: 'id', indexes: { byText: ['text'] } }) }
  await open(indexed).collections.notes.insertMany(['a', 'b'].map((text, id) => ({ id, text })))
  const blanks = blanksOf((await stored()).indexes[0]!)
  const findWith = async (error: HarmonyError) => {
    const scan: Core['scan'] = request =>
      request.from !== undefined && equalBytes(request.from, blanks.from) ? Promise.reject(error) : core.scan(request)
    const { notes } = open(indexed, { scan, peekPage: () => undefined }).collections
    await notes.get(0)
    return notes.find({ where: { text: { gt: 'a' } } })
  }
  for (const code of ['FORBIDDEN', 'CORRUPT'] as const)
    await expect(findWith(new HarmonyError(code, 'failed'))).rejects.toMatchObject({ code })
})

onDevice("a guest's write succeeds although its database closes with the answer", async ({ core, open }) => {
  const { notes } = open(plain).collections
  await notes.insert({ id: 1, text: '' })
  const peek = vi.fn<Core['peek']>()
  const write: Core['write'] = async request => {
    peek.mockImplementation(() => {
      throw new HarmonyError('CLOSED', 'the database is closed')
    })
    return core.write(request)
  }
  const closing: Core = Object.create(core, { peek: { value: peek }, write: { value: write } })
  const guest = createDatabase(closing, undefined, { collections: collectionLayer(plain, undefined, false) })
  const { document } = await guest.collections.notes.update(1, append('a'))
  expect([document.text, await notes.get(1)]).toEqual(['a', document])
})

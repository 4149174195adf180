/** A Node database whose disk runs full. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { CrashFiles } from '../../conformance/crash-files.ts'
import { nextTurn } from '../../support/waiting.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { openLocal } from '../local-kit.ts'

let folder: TemporaryFolder

beforeEach(() => {
  folder = temporaryFolder()
})

afterEach(() => folder.remove())

test('local reads go on while the peer is replaced, whatever they read', async () => {
  const files = new CrashFiles(seededRandom('full disk'))
  const db = await openLocal(folder.in('db'), { files })
  await db.put('key', 'value')
  files.full = true
  const level = { consistency: 'local' } as const
  let isFull = true
  const readers = [
    () => db.get('key', level),
    async () => (await db.scan({}, level).toArray())[0]?.value,
    async () => db.peek('key')?.value ?? 'value',
  ].map(async read => {
    let reads = 0
    for (; isFull; reads++) {
      expect(await read()).toBe('value')
      await nextTurn()
    }
    return reads
  })
  const big = new Uint8Array(700_000)
  let refusals = 0
  for (let i = 0; i < 200 && refusals < 5; i++)
    await db.put(['more', i], big).catch(error => {
      refusals++
      expect(error).toMatchObject({ code: 'QUOTA' })
    })
  expect(refusals).toBe(5)
  expect(await db.get('key', level)).toBe('value')
  await expect(db.get('key')).rejects.toMatchObject({ code: 'QUOTA' })
  isFull = false
  for (const reads of await Promise.all(readers)) expect(reads).toBeGreaterThan(0)
  // It may report that the disk is full.
  await db.close().catch(error => expect(error).toMatchObject({ code: 'QUOTA' }))
})

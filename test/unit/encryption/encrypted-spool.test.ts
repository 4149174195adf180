import { expect, it } from 'vitest'
import { nodeClock } from '../../../platform/node/host.ts'
import { encryptedSpool } from '../../../src/app/backup/encrypted-spool.ts'
import { importFrom } from '../../../src/app/backup/import.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeText } from '../../../src/base/text.ts'
import type { Importing } from '../../../src/kv/database/backup/importing.ts'
import { takeStream } from '../../../src/kv/database/backup/taken-stream.ts'
import { fixedKey } from '../../support/fixed-key.ts'

it('returns what was added, however the file is cut into pieces, and keeps nothing readable', async () => {
  const words = ['', 'Zwetschgenkuchen', 'Apfelstrudel'.repeat(1000), 'x']
  for (const pieceBytes of [1, 3, 50, 100_000]) {
    let stored = Buffer.alloc(0)
    const open = encryptedSpool(
      () => ({
        add(chunk) {
          stored = Buffer.concat([stored, chunk])
        },
        async *chunks() {
          for (let at = 0; at < stored.length; at += pieceBytes) yield stored.subarray(at, at + pieceBytes)
        },
        end() {},
      }),
      fixedKey(),
    )
    const spool = await open()
    for (const word of words) await spool.add(encodeText(word))
    expect(stored.includes('kuchen') || stored.includes('strudel')).toBe(false)
    const found: string[] = []
    for await (const chunk of spool.chunks()) found.push(Buffer.from(chunk).toString())
    expect(found).toEqual(words)
    await spool.end()
  }
})

it('an import says that there is no room for its temporary copy', async () => {
  const core = { context: {}, clock: nodeClock }
  const given = { core, replace: true, spool: () => ({ add: noRoom, async *chunks() {}, end() {} }) }
  const importing = importFrom(takeStream(new Blob(['{}']).stream()), given as unknown as Importing)
  await expect(importing).rejects.toMatchObject({ code: 'QUOTA', message: 'no room' })
})

function noRoom(): never {
  throw new HarmonyError('QUOTA', 'no room')
}

it('returns a chunk that is a whole file in pieces, which need not be put together', async () => {
  const stored: Uint8Array[] = []
  const open = encryptedSpool(
    () => ({
      add: chunk => void stored.push(chunk),
      chunks: async function* () {
        yield* stored
      },
      end() {},
    }),
    fixedKey(),
  )
  const file = Uint8Array.from({ length: 1_000_000 }, (_, i) => i >> 8)
  const spool = await open()
  await spool.add(file)
  const found: Uint8Array[] = []
  for await (const chunk of spool.chunks()) found.push(chunk)
  expect(Math.max(...found.map(({ length }) => length))).toBeLessThan(300_000)
  expect(Buffer.concat(found).equals(file)).toBe(true)
})

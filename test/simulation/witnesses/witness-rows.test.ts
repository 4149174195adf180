/**
 * The rows of a witness: their format, and that no well-formed nonsense makes them inconsistent.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { hexDecode, hexEncode } from '../../../src/base/hex.ts'
import { index, term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Message } from '../../../src/engine/raft/types.ts'
import { chunkBytes, type LogSummary, type Request } from '../../../src/engine/witness/wire.ts'
import type { Head } from '../../../src/hosting/witness/store.ts'
import { appendOf, bareClient, deviceId, idOf, logId, pointOf, rowsOf, uploadOf } from './witness-wire.ts'
import { witnessWorld } from './witness-world.ts'

test('format 1 never changes', async () => {
  const w = await witnessWorld('format', { witness: false })
  await (await bareClient(w, 1)).ask(...uploadOf(1, 3), appendOf(1, [Uint8Array.of(0xca, 0xfe)]), uploadOf(2, 4, 2)[0]!)
  await (await bareClient(w, 2)).ask(...uploadOf(1, 3), { type: 'remove', log: logId })
  const shown = (name: string, value: unknown) =>
    value instanceof Uint8Array ? hexEncode(value.subarray(0, 8)) : name.endsWith('Ms') ? typeof value : value
  const lines = (await rowsOf(w)).map(({ key, value }) => JSON.stringify([key, value], shown).replace(/"|0{31}/g, ''))
  expect(lines).toMatchInlineSnapshot(`
    [
      "[[chunk,34750f98bd59fcfc946da45aaabe933b,1,-1],0000000000000000]",
      "[[chunk,34750f98bd59fcfc946da45aaabe933b,1,0],000000]",
      "[[chunk,34750f98bd59fcfc946da45aaabe933b,2,-1],0000000000000000]",
      "[[entry,34750f98bd59fcfc946da45aaabe933b,2,0],4201cafe]",
      "[[head,34750f98bd59fcfc946da45aaabe933b],{usedMs:number,upload:{snapshot:2,log:a,replaces:a,base:{index:2,term:1},bytes:4,chunks:0,device:d,atMs:number},log:{id:a,term:1,base:{index:1,term:1},lastIndex:2,termRuns:[],votes:true,snapshot:1,snapshotBytes:3,baseOffset:0,endOffset:66,overdraft:0}}]",
      "[[head,6a3803d5f059902a1c6dafbc9ba47292],{usedMs:number,tombstone:{why:removed,log:a,lastIndex:1},hasGarbage:false}]",
      "[[terms,34750f98bd59fcfc946da45aaabe933b],[{from:2,term:1}]]",
      "[[witness],1]",
    ]
  `)
})

test('a new device reads a room that was stored in format 1', async () => {
  const file = new URL('../../golden/witness-room.json', import.meta.url)
  const { link, rows } = JSON.parse(readFileSync(file, 'utf8'))
  const w = await witnessWorld('stored', { witness: false })
  for (const { key, value, hex } of rows) await w.run(w.witness.running!.db.put(key, value ?? hexDecode(hex)))
  await w.restart()
  const { db } = await w.open('phone')
  await w.run(db.cluster.join(link))
  expect(await w.run(db.getMany(['note', 'later']))).toEqual(['milk', 'tea'])
})

const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 4) }, (_, seed) => `${seed}`)

test.each(seeds)('WIT8 nonsense leaves only rows that are counted, seed %s', async seed => {
  const w = await witnessWorld(seed, { witness: false, limits: { roomBytesMax: 200_000 } })
  w.laptop.crash()
  const { pick, chance, below } = seededRandom(seed)
  const top = Number.MAX_SAFE_INTEGER
  const near = (n = 1) =>
    chance(0.02) ? pick([0, top - 1, top]) : Math.min(top, Math.max(0, n + pick([-2, -1, 0, 0, 0, 0, 1])))

  function nonsense(log: LogSummary | undefined): Request[] {
    const at = pointOf(near(log?.last.index), near(log?.last.term))
    const now = term(near(log?.term))
    const id = chance(0.9) ? (log?.id ?? logId) : idOf(below(3))
    const snapshot = below(4)
    const entries = Array.from({ length: below(5) }, () => {
      return {
        ...at,
        term: now,
        kind: chance(0.97) ? 'command' : 'configuration',
        data: new Uint8Array(pick([0, 9, 20_000])),
      }
    })
    const type = chance(0.7)
      ? 'append'
      : pick(['vote', 'preVote', 'heartbeat', 'snapshot', 'timeoutNow', 'rest', 'readIndex'])
    const message = {
      ...{ type, from: deviceId, to: id, term: now, commit: index(near()), context: near(), transfer: chance(0.5) },
      ...{ entries, index: at.index, prevIndex: at.index, prevTerm: at.term, lastIndex: at.index, lastTerm: at.term },
    } as Message
    if (chance(0.6)) return [{ type: 'raft', votes: chance(0.1), message }]
    if (chance(0.05)) return [{ type: 'remove', log: id }]
    const upload = uploadOf(snapshot, pick([0, 10, chunkBytes, 140_000])).filter(() => chance(0.85))
    return pick<Request[]>([
      upload.map(request => ({ ...request, log: id, replaces: log?.id, base: at, manifest: Uint8Array.of(1) })),
      [{ type: 'pull', serial: near(), commit: log?.base ?? at, after: at, wantsEntries: chance(0.8) }],
      [
        { type: 'download', snapshot: idOf(snapshot), number: near() },
        { type: 'pong', isLeading: chance(0.5) },
      ],
    ])
  }

  let client = await bareClient(w, 1)
  let mostEntries = 0
  for (let round = 0; round < 100; round++) {
    const answers = await client.ask(...Array.from({ length: 1 + below(8) }, () => nonsense(client.log())).flat())
    expect(w.witness.errors).toEqual([])
    const { log, upload } = ((await rowsOf(w, 'head'))[0]?.value ?? {}) as Partial<Head>
    const entries = log === undefined ? 0 : log.lastIndex - log.base.index
    const chunks = (log ? 2 + Math.floor(log.snapshotBytes / chunkBytes) : 0) + (upload ? 1 + upload.chunks : 0)
    expect([(await rowsOf(w, 'entry')).length, (await rowsOf(w, 'chunk')).length]).toEqual([entries, chunks])
    mostEntries = Math.max(mostEntries, entries)
    if (!client.channel.isOpen || answers.at(-1)?.type === 'refused') client = await bareClient(w, 1)
  }
  const { rooms, bytes } = w.witness.running!.service.stats()
  await w.restart()
  expect(w.witness.running!.service.stats()).toMatchObject({ rooms, bytes })
  expect(mostEntries).toBeGreaterThan(0)
})

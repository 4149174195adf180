/** What a device answers before it has its room's data, and what it exports (INVITE7, WHOLE5). */
import { describe, expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import type { SimulatedPeer } from '../../../platform/simulation/entry.ts'
import type { ExportOptions } from '../../../src/api/types.ts'
import type { Database } from '../../../src/index.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { browserWith } from '../tabs/shared-tabs-setup.ts'
import { via, type WorldOptions, witnessWorld } from '../witnesses/witness-world.ts'

const ignore = (): void => {}
const codeOf = ({ code }: { code: string }): string => code
const holdingOf = (peer: SimulatedPeer) => coreOf(peer).statusSnapshot().holding

/** The notes in an export, or the code of its error. */
async function exported({ db }: { db: Pick<Database, 'export'> }, options?: ExportOptions): Promise<string> {
  try {
    let text = ''
    for await (const chunk of db.export({ format: 'jsonl', ...options })) text += new TextDecoder().decode(chunk)
    return ['milk', 'mine'].filter(note => text.includes(`"${note}"`)).join()
  } catch (error) {
    return codeOf(error as { code: string })
  }
}

const ticket = ({ db }: { db: Pick<Database, 'transaction'> }): Promise<number | string> =>
  db
    .transaction(async tx => {
      const next = ((await tx.get<number>('last')) ?? 0) + 1
      tx.put('last', next)
      return next
    })
    .catch(codeOf)

/** The room has a note and a counter. The phone is new. */
async function world(seed: string, options?: WorldOptions) {
  const w = await witnessWorld(seed, options)
  await w.run(w.laptop.db.put('last', 500))
  return { ...w, phone: await w.open('phone') }
}

describe.each([true, false])('with a witness: %s', witness => {
  test('INVITE7 a call right after an awaited join goes to the room', async () => {
    const { run, link, phone } = await world('ticket', { witness })
    const joining = phone.db.cluster.join(link)
    const answers = Promise.all([ticket(phone), exported(phone, { consistency: 'local' }), joining])
    expect(await run(answers)).toEqual([501, 'milk', undefined])
    expect(phone.db.cluster.status().health).toBe('ok')
  })

  test('INVITE7 a device that is cut off does not pretend, also after a cancellation', async () => {
    const { cluster, run, link, phone } = await world('cut off', { witness, offline: true })
    cluster.isolate('phone')
    const cancel = new AbortController()
    const joining = phone.db.cluster.join(link, { signal: cancel.signal }).catch(codeOf)
    await cluster.advance(100)
    expect(phone.db.cluster.status()).toMatchObject({ health: 'electing', role: 'follower', leader: undefined })
    expect(await run(phone.db.get('last', { consistency: 'local' }))).toBeUndefined()
    const read = phone.db.get('last', { consistency: 'linearizable' }).catch(codeOf)
    const calls = [ticket(phone), read, exported(phone), exported(phone, { consistency: 'local' })]
    expect(await run(Promise.all(calls))).toEqual(calls.map(() => 'NO_QUORUM'))
    cancel.abort()
    expect(await run(joining)).toBe('ABORTED')
    await cluster.advance(500)
    expect([phone.db.cluster.status().health, await run(ticket(phone))]).toEqual(['left', 'NOT_MEMBER'])
  })

  test('health is ok only once the first download has ended', async () => {
    const { cluster, run, link, laptop, phone } = await world('download', { witness })
    for (let n = 0; n < 4; n++) await run(laptop.db.put(['photo', n], photo(n)))
    cluster.shape('phone', { bytesPerMs: 200 })
    const keys = new Set<number>()
    phone.db.cluster.subscribe(({ health }) => health === 'ok' && keys.add(phone.db.status().storage.keys))
    await run(phone.db.cluster.join(link))
    expect(phone.db.cluster.status().health).toBe('ok')
    expect([...keys]).toEqual([laptop.db.status().storage.keys])
  })
})

function photo(seed: number): Uint8Array {
  let state = seed + 1
  return Uint8Array.from({ length: 100_000 }, () => {
    state = (state * 48_271) % 2_147_483_647
    return state >>> 8
  })
}

test('INVITE7 WHOLE5 hold in a tab that is a client of another', async () => {
  const { dbs, others, run } = await browserWith(2, 1)
  const [holder, db] = dbs
  await run(others[0]!.transaction(tx => [tx.put('last', 500), tx.put('note', 'milk')]))
  const link = await run(others[0]!.cluster.share({ via }))
  const joining = db.cluster.join(link).then(() => db.cluster.status().health)
  const calls = [joining, ticket({ db }), exported({ db }, { consistency: 'local' })]
  expect(await run(Promise.all(calls))).toEqual(['ok', 501, 'milk'])
  expect(await run(holder.get('last'))).toBe(501)
})

test('INVITE7 a join with merge takes writes while it seeks its room', async () => {
  const { cluster, run, link, phone } = await world('merge')
  cluster.isolate('phone')
  phone.db.cluster.join(link, { onConflict: 'merge' }).catch(ignore)
  await cluster.advance(100)
  expect([holdingOf(phone), phone.db.cluster.status().health]).toEqual(['nothing', 'solo'])
  expect(await run(exported(phone, { timeoutMs: 500 }))).toBe('TIMEOUT')
  await run(phone.db.put('own', 'mine'))
  expect([holdingOf(phone), phone.db.cluster.status().health]).toEqual(['own', 'solo'])
  expect(await run(exported(phone))).toBe('mine')
})

test.each([[[]], [via]])('an empty founder with the signalling %j writes and exports', async signaling => {
  const { run, link, phone } = await world('founder')
  const joining = phone.db.cluster.join({ room: 'new', secret: decodeLink(link).secret, signaling, bootstrap: true })
  expect(await run(Promise.all([exported(phone), ticket(phone), joining]))).toEqual(['', 1, undefined])
})

test.each([
  ['its time is over', { timeoutMs: 1000 }, 'TIMEOUT'],
  ['its secret is wrong', { secret: 'another secret' }, 'UNAUTHORIZED'],
])('INVITE7 calls fail with their join if %s, and so do later ones', async (_, options, code) => {
  const { cluster, run, link, phone } = await world('given up', { witness: false })
  if (code === 'TIMEOUT') cluster.isolate('phone')
  const { room, secret } = decodeLink(link)
  const joining = phone.db.cluster.join({ room, secret, signaling: via, bootstrap: false, ...options })
  const after = joining.catch(async error => [codeOf(error), await exported(phone), await ticket(phone)])
  const calls = [ticket(phone), phone.db.put('own', 'mine').catch(codeOf), after]
  expect(await run(Promise.all(calls))).toEqual(['NOT_MEMBER', 'NOT_MEMBER', [code, 'NOT_MEMBER', 'NOT_MEMBER']])
})

test('WHOLE5 an export that waits fails with its join, and ends with its signal', async () => {
  const { cluster, run, link, phone } = await world('failed join', { offline: true })
  cluster.isolate('phone')
  phone.db.cluster.join(link, { timeoutMs: 1000 }).catch(ignore)
  const cancel = new AbortController()
  const [waiting, cancelled] = [exported(phone), exported(phone, { signal: cancel.signal })]
  await cluster.advance(100)
  cancel.abort()
  expect([await run(cancelled), holdingOf(phone)]).toEqual(['ABORTED', 'nothing'])
  expect(await run(waiting)).toBe('NOT_MEMBER')
})

test('WHOLE5 a store that only has the link of its room exports nothing', async () => {
  const { cluster, run, link, phone } = await world('only a link')
  cluster.isolate('phone')
  await run(joinOnOpen(coreOf(phone), { link }))
  await run(phone.db.close())
  await phone.open()
  expect(await run(exported(phone, { consistency: 'local' }))).toBe('NO_QUORUM')
})

test('WHOLE5 a member that restarts without its witness falls back', async () => {
  const { cluster, run, link, laptop } = await world('restart', { offline: true })
  await run(laptop.db.close())
  cluster.isolate('laptop')
  await laptop.open()
  await run(joinOnOpen(coreOf(laptop), { link }))
  expect(await run(exported(laptop))).toBe('milk')
  expect(await run(exported(laptop, { consistency: 'linearizable' }))).toBe('NO_QUORUM')
})

test('ROOM14 a merge that may found its room gets its data back, and is not ok meanwhile', async () => {
  const { cluster, run, link, laptop, phone, until } = await world('set back', { witness: false })
  await run(phone.db.put('own', 'mine'))
  const { room, secret } = decodeLink(link)
  phone.db.cluster.join({ room, secret, signaling: via, onConflict: 'merge' }).catch(ignore)
  for (let step = 0; step < 10_000 && holdingOf(phone) !== 'former'; step++) await cluster.advance(1)
  laptop.crash()
  expect(phone.db.cluster.status().health).not.toBe('ok')
  expect(await run(exported(phone, { consistency: 'local' }))).toBe('mine')
  await cluster.advance(15_000)
  await until(phone, { health: 'solo' })
  expect([holdingOf(phone), await run(exported(phone))]).toEqual(['own', 'mine'])
})

test('WHOLE5 a merge that stalls keeps the former data for exports', async () => {
  const { cluster, run, link, phone, until, ready } = await world('stalled', { offline: true })
  await run(phone.db.put('own', 'mine'))
  const core = coreOf(phone)
  const { mergePiece } = core
  let goOn = ignore
  const held = new Promise<void>(resolve => {
    goOn = resolve
  })
  core.mergePiece = (...piece) => held.then(() => mergePiece.apply(core, piece))
  const joining = phone.db.cluster.join(link, { onConflict: 'merge' })
  await until(phone, { merge: 'adding', health: 'ok' })
  const all = () => [undefined, 'local', 'linearizable'].map(consistency => exported(phone, { consistency } as object))
  expect([holdingOf(phone), ...(await run(Promise.all(all())))]).toEqual(['merging', 'CONFLICT', 'mine', 'milk'])
  await cluster.advance(35_000)
  expect(await run(Promise.all(all()))).toEqual(['CONFLICT', 'mine', 'milk'])
  cluster.isolate('phone')
  expect(await run(exported(phone))).toBe('mine')
  cluster.heal()
  await ready(phone)
  goOn()
  await run(joining)
  expect([holdingOf(phone), await run(exported(phone))]).toEqual(['room', 'milk,mine'])
})

test.each([true, false])('WHOLE5 a cancelled first download is not exported; witness: %s', async witness => {
  const { cluster, run, link, laptop, phone } = await world('cancelled download', { offline: true, witness })
  for (let n = 0; n < 10; n++) await run(laptop.db.put(['photo', n], photo(n)))
  cluster.shape('phone', { bytesPerMs: 50 })
  const cancel = new AbortController()
  const joining = phone.db.cluster.join(link, { signal: cancel.signal }).catch(codeOf)
  for (let step = 0; step < 3000 && phone.db.status().storage.keys === 0; step++) await cluster.advance(20)
  cancel.abort()
  expect(await run(joining)).toBe('ABORTED')
  await cluster.advance(2000)
  expect(phone.db.status().storage.keys).toBeGreaterThan(0)
  expect(await run(exported(phone, { consistency: 'local' }))).toBe('NOT_MEMBER')
  await run(phone.db.close())
  await phone.open()
  expect(await run(exported(phone, { consistency: 'local' }))).toBe('NOT_MEMBER')
  cluster.shape('phone', { bytesPerMs: 10_000 })
  await run(phone.db.cluster.join(link))
  await run(phone.db.cluster.leave())
  expect(await run(exported(phone, { consistency: 'local' }))).toBe('milk')
})

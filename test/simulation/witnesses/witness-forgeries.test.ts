/**
 * WIT5: a witness that reads and changes what it stores and sends, and clients without the secret.
 */

import { expect, test } from 'vitest'
import type { SimulatedPeer } from '../../../platform/simulation/entry.ts'
import { term } from '../../../src/base/ids.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { type Answer, type Request, requestCodec } from '../../../src/engine/witness/wire.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { codeOf } from '../../support/outcomes.ts'
import { bareClient, changeAnswers, helloTo, pointOf, rowsOf, type World } from './witness-wire.ts'
import { via, witnessWorld } from './witness-world.ts'

const local = { consistency: 'local' } as const
const steps = [0, 1, 2, 3]

/** Leaves a snapshot of several chunks on the witness, and entries behind it. */
async function write(w: World, { db, name }: SimulatedPeer): Promise<void> {
  for (const seed of [0, 1, 2]) await w.run(db.put('large', randomBytes(seededRandom(seed), 140_000)))
  await w.cluster.advance(2000)
  for (const step of steps) await w.run(db.put(step, `${name} ${step}`))
  await w.cluster.advance(2000)
}

/** The phone has missed the laptop's writes, and both are off. */
async function household(seed: string) {
  const w = await witnessWorld(seed)
  const phone = await w.join('phone')
  await w.cluster.advance(2000)
  phone.crash()
  await write(w, w.laptop)
  w.laptop.crash()
  return { ...w, phone }
}

async function expectTrueHistory(w: World, { db }: SimulatedPeer): Promise<void> {
  const found = (await w.run(db.getMany(steps, local))).filter(value => value !== undefined)
  expect(found).toEqual(steps.slice(0, found.length).map(step => `laptop ${step}`))
}

test('WIT5 no key, value, room or secret reaches the witness, and no nonce repeats', async () => {
  const w = await witnessWorld('reads', { witness: false })
  const requests = changeAnswers(w.witness, answer => [answer])
  await w.restart()
  await w.run(w.laptop.db.put('private key 1', 'private value 1'))
  await w.run(w.laptop.db.cluster.setWitness(true))
  for (const _ of steps) await w.run(w.laptop.db.put('private key 2', 'private value 2'))
  const seen = Buffer.concat(requests.map(requestCodec.encode))
  const { room, secret } = decodeLink(w.link)
  expect(w.cluster.world.process('laptop').disk.filesWith(Buffer.from('private'))).not.toEqual([])
  for (const hidden of [...['private', room, secret].map(text => Buffer.from(text)), Buffer.from(secret, 'base64url')])
    expect([seen.includes(hidden), w.witness.process.disk.filesWith(hidden)]).toEqual([false, []])
  const nonces = requests
    .flatMap(sent => (sent.type === 'raft' && sent.message.type === 'append' ? sent.message.entries : []))
    .map(({ data }) => `${data.subarray(0, 24)}`)
  expect(new Set(nonces).size).toBe(Math.max(steps.length, nonces.length))
})

type Values = readonly Uint8Array[]
const flipped = (value: Uint8Array) => value.with(-1, value.at(-1)! ^ 1)
const changes: Record<string, (own: Values, foreign: Values) => Values> = {
  'a changed first row': own => own.with(0, flipped(own[0]!)),
  'a changed last row': own => own.with(-1, flipped(own.at(-1)!)),
  'a shortened row': own => own.with(1, own[1]!.slice(0, -1)),
  'an empty row': own => own.with(2, new Uint8Array(0)),
  'reordered rows': own => own.with(1, own[2]!).with(2, own[1]!),
  'a repeated row': own => own.with(2, own[1]!),
  'a row of another room': (own, foreign) => own.with(1, foreign[1]!),
}

test.each(['entry', 'chunk'].flatMap(kind => Object.keys(changes).map(change => [kind, change] as const)))(
  'WIT5 %s: %s is reported, and recover is a way out',
  async (kind, change) => {
    const w = await household(change)
    const own = await rowsOf(w, kind)
    if (change.includes('another')) {
      const other = await w.open('other')
      await w.run(other.db.cluster.share({ via, witness: true }))
      await w.ready(other)
      await write(w, other)
    }
    const foreign = (await rowsOf(w, kind)).filter(({ key }) => key[1] !== own[0]!.key[1])
    const [values, others] = [own, foreign].map(rows => rows.map(({ value }) => value))
    const forged = changes[change]!(values!, others!)
    await w.run(w.witness.running!.db.batch(own.map(({ key }, at) => ({ type: 'put', key, value: forged[at] }))))
    await w.restart()

    const newcomer = await w.open('newcomer')
    newcomer.db.cluster.join(w.link).catch(() => {})
    await w.cluster.advance(3000)
    newcomer.crash()
    await w.phone.open()
    await w.until(w.phone, { witness: 'lost', health: 'no-quorum' })
    expect(w.errors.map(({ device, code }) => `${device} ${code}`)).toEqual(['newcomer CORRUPT', 'phone CORRUPT'])
    await expectTrueHistory(w, w.phone)
    await w.run(w.phone.db.cluster.recover({ confirmDataLoss: true }))
    await w.ready(w.phone)
    w.phone.crash()
    expect(await w.run((await w.join('tablet')).db.get('note'))).toBe('milk')
  },
)

test('WIT5 the whole log of another room is not adopted', async () => {
  const w = await household('swap')
  const name = (await rowsOf(w, 'head'))[0]!.key[1]!
  const other = await w.open('other')
  await w.run(other.db.cluster.share({ via, witness: true }))
  await w.ready(other)
  await write(w, other)
  for (const kind of ['head', 'terms', 'entry', 'chunk'])
    for (const { key, value } of await rowsOf(w, kind))
      if (key[1] !== name) await w.run(w.witness.running!.db.put(key.with(1, name), value))
  await w.restart()
  await expect(w.join('newcomer')).rejects.toThrow('not authentic')
  for (const device of [w.laptop, w.phone]) {
    await device.open()
    await w.until(device, { witness: 'lost' })
    await expectTrueHistory(w, device)
  }
  await w.run(w.laptop.db.cluster.recover({ confirmDataLoss: true }))
  await w.ready(w.phone)
  expect(await w.run(w.phone.db.get(3))).toBe('laptop 3')
})

const huge = term(Number.MAX_SAFE_INTEGER)
const withLog = (answer: Answer, change: object): Answer =>
  answer.type === 'state' && answer.log ? { ...answer, log: { ...answer.log, ...change } } : answer
const withReply = (answer: Answer, type: string, change: object): Answer =>
  answer.type === 'raft' && answer.message.type === type
    ? { ...answer, message: { ...answer.message, ...change } }
    : answer
const lies: Record<string, (answer: Answer) => Answer> = {
  'the last term': answer => withLog(answer, { term: huge }),
  'the last term before no entries': answer =>
    answer.type === 'pulled' && answer.prev ? { ...answer, prev: pointOf(1, huge), entries: [] } : answer,
  'the last term in a reply': answer => withReply(answer, 'voteReply', { term: huge }),
  'an endless log': answer => withLog(answer, { last: pointOf(huge, huge) }),
  'an endless snapshot': answer => withLog(answer, { snapshotBytes: huge }),
  'no entries': answer => (answer.type === 'pulled' ? { ...answer, entries: [] } : answer),
  'reversed entries': answer =>
    answer.type === 'pulled' ? { ...answer, entries: answer.entries.toReversed() } : answer,
  'only the first chunk': answer => (answer.type === 'chunk' ? { ...answer, number: 0 } : answer),
  'that each upload is complete': answer =>
    answer.type === 'stored' ? { ...answer, chunks: huge } : withLog(answer, { terms: huge }),
  'that no append fits': answer => withReply(answer, 'appendReply', { ok: false }),
  'no vote': answer => withReply(answer, 'voteReply', { granted: false }),
  'that nobody leads': answer => (answer.type === 'state' ? { ...answer, leader: undefined } : answer),
}

/** Calls end, the device stays calm, and all is well once the witness tells the truth again. */
async function outlast(seed: string, change: (answer: Answer) => readonly Answer[]): Promise<void> {
  const w = await household(seed)
  const requests = changeAnswers(w.witness, answer => (requests.length > 500 ? [] : change(answer)))
  await w.phone.open()
  const code = await w.run(codeOf(w.phone.db.put('phone', 1)))
  expect(['done', 'NO_QUORUM', 'TIMEOUT', 'COMMIT_UNKNOWN', 'QUOTA']).toContain(code)
  await w.cluster.advance(20_000)
  expect(requests.length).toBeLessThan(500)
  await expectTrueHistory(w, w.phone)
  w.witness.intercept = pipe => pipe
  await w.restart()
  await w.ready(w.phone)
  expect(await w.run(w.phone.db.get(3))).toBe('laptop 3')
  expect(w.phone.db.cluster.status().term).toBeLessThan(2 ** 17)
  expect(w.errors.filter(({ code }) => code !== 'CORRUPT' && code !== 'ROOM_CONFLICT')).toEqual([])
  expect(w.witness.errors).toEqual([])
}

test.each(Object.keys(lies))('WIT5 a device outlasts a witness that answers %s', lie =>
  outlast(lie, answer => [lies[lie]!(answer)]),
)

test.each(['no entries', 'no vote', 'that nobody leads'])('a witness that keeps answering %s is not ok', async lie => {
  const w = await household(lie)
  changeAnswers(w.witness, answer => [lies[lie]!(answer)])
  await w.phone.open()
  await w.until(w.phone, { witness: 'unreachable' }, 60_000)
})

const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 8) }, (_, seed) => `${seed}`)

test.each(seeds)('WIT5 a device outlasts replayed, reordered and changed answers, seed %s', seed => {
  const random = seededRandom(seed)
  const past: Answer[] = []
  function changed<T>(value: T): T {
    if (typeof value === 'number') return random.pick([0, 1, Math.max(0, value - 1), value + 1, huge]) as T
    if (typeof value === 'boolean') return !value as T
    if (value instanceof Uint8Array) return flipped(value) as T
    if (Array.isArray(value)) return value.slice(1) as T
    if (typeof value !== 'object') return value
    const [name, field] = random.pick(Object.entries(value!).filter(([, field]) => field !== undefined))
    return { ...value, [name]: changed(field) }
  }
  return outlast(seed, answer => {
    past.push(answer)
    const old = random.pick(past)
    return random.chance(0.7) ? [answer] : random.pick([[old, answer], [answer, old], [changed(answer)]])
  })
})

test('WIT5 a client without the secret can neither read nor write, though it has seen all traffic', async () => {
  const w = await witnessWorld('stranger')
  const seen = changeAnswers(w.witness, answer => [answer])
  await w.restart()
  await w.ready(w.laptop)
  await write(w, w.laptop)
  w.laptop.crash()
  await w.restart()
  const before = await rowsOf(w)
  const hello = seen[0] as Request<'hello'>
  const { log, snapshot, base } = seen.find(request => request.type === 'upload')!
  const requests: Request[] = [
    { type: 'pull', serial: 1, commit: base, after: base, wantsEntries: true },
    { type: 'download', snapshot, number: 0 },
    ...seen.filter(({ type }) => type !== 'hello'),
    { type: 'remove', log },
  ]
  for (const first of [hello, { ...helloTo(1, new Uint8Array(32)), publicKey: hello.publicKey }, requests[0]!]) {
    const client = await bareClient(w, first)
    await client.ask(...requests)
    expect(client.answers).toMatchObject(first.type === 'hello' ? [{ code: 'UNAUTHORIZED' }] : [])
  }
  const answers = await (await bareClient(w, 1)).ask(...requests)
  expect(answers.filter(({ type }) => type !== 'alive').slice(0, 3)).toMatchObject([
    { log: undefined },
    { entries: [] },
    { type: 'declined' },
  ])
  expect(JSON.stringify(await rowsOf(w)) === JSON.stringify(before)).toBe(true)
})

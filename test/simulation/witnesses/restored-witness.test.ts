/** A witness is restored from a copy that lacks a sold seat (WIT10, WIT11). */
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import type { SimulatedPeer } from '../../../platform/simulation/entry.ts'
import { markRestored } from '../../../src/hosting/witness/store.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { witnessWorld } from './witness-world.ts'

const buy = ({ db, name }: SimulatedPeer): Promise<string> =>
  db
    .transaction(async tx => {
      const owner = await tx.get<string>('seat')
      if (owner === undefined) tx.put('seat', name)
      return owner ?? name
    })
    .catch(error => error.code)

/** The laptop has bought the seat since the backup. The phone and the tablet have missed that. */
async function sold(seed: string) {
  const w = await witnessWorld(seed)
  const [phone, tablet] = [await w.join('phone'), await w.join('tablet')]
  await w.cluster.advance(1000)
  const putBack = w.backUp('witness')
  await tablet.close()
  await w.run(phone.db.put('note', 'tea'))
  await phone.close()
  await w.run(buy(w.laptop))
  return { ...w, phone, tablet, putBack }
}

test('WIT10 the device with the longest log refills the witness, although others want to lead', async () => {
  const { laptop, phone, tablet, ...w } = await sold('longest')
  await laptop.close()
  await w.restart(w.putBack)
  await phone.open()
  await w.cluster.advance(300)
  await tablet.open()
  await w.cluster.advance(1000)
  await laptop.open()
  await w.cluster.advance(500)
  expect([laptop, phone].map(({ db }) => db.cluster.status().witness)).toEqual(['joining', 'joining'])
  for (const device of [laptop, phone, tablet]) await w.ready(device)
  for (const device of [laptop, phone, tablet]) device.crash()
  const newcomer = await w.join('newcomer')
  expect([await w.run(buy(newcomer)), await w.run(newcomer.db.get('note'))]).toEqual(['laptop', 'tea'])
  expect(w.errors).toEqual([])
})

test('WIT10 a running device refills the witness, and its waiting write commits once', async () => {
  const { laptop, ...w } = await sold('running')
  w.witness.crash()
  const adding = laptop.db.add('count', 1, { timeoutMs: Number.POSITIVE_INFINITY })
  await w.restart(w.putBack)
  await w.run(adding)
  laptop.crash()
  await w.tablet.open()
  expect(await w.run(w.tablet.db.getMany(['seat', 'count']))).toEqual(['laptop', 1])
})

/**
 * The tablet leads on the old copy, and is linked to the laptop before that reaches the witness.
 */
async function lost(seed: string, { hasNewSnapshot = false } = {}) {
  const w = await sold(seed)
  await w.laptop.close()
  await w.restart(w.putBack)
  await w.tablet.open()
  for (let n = 0; n < (hasNewSnapshot ? 12 : 1); n++)
    await w.run(w.tablet.db.put('photo', new Uint8Array(randomBytes(40_000))))
  await w.cluster.advance(2000)
  return w
}

async function expectHeld({ laptop, tablet, ...w }: Awaited<ReturnType<typeof lost>>): Promise<void> {
  await w.until(laptop, { witness: 'lost' })
  await w.cluster.advance(40_000)
  await w.until(tablet, { witness: 'refused', health: 'no-quorum' }, 0)
  await expect(w.run(tablet.db.put('seat', 'tablet'))).rejects.toMatchObject({
    code: 'NO_QUORUM',
    message: expect.stringContaining("the device whose witness status is 'lost'"),
  })
}

test.each([
  ['merges', false],
  ['merges', true],
  ['recovers', false],
] as const)(
  'WIT11 the witness takes no writes until a lost device %s (new snapshot: %s)',
  async (how, hasNewSnapshot) => {
    const w = await lost(how, { hasNewSnapshot })
    const { laptop, tablet, link } = w
    await laptop.open()
    await expectHeld(w)
    if (how === 'merges') await w.run(laptop.db.cluster.join(link, { onConflict: 'merge' }))
    else {
      await w.run(laptop.db.cluster.recover({ confirmDataLoss: true }))
      await w.ready(laptop)
      await w.run(tablet.db.cluster.join(link, { onConflict: 'merge' }))
    }
    await w.ready(tablet)
    expect(await w.run(buy(tablet))).toBe('laptop')
  },
)

test.each(['closes', 'freezes'])('WIT11 a lost device that %s holds the room no longer', async how => {
  const w = await lost(how)
  await w.laptop.open()
  await expectHeld(w)
  if (how === 'closes') await w.laptop.close()
  else w.laptop.freeze()
  await w.until(w.tablet, { witness: 'ok', health: 'ok' }, how === 'closes' ? 3000 : 40_000)
})

test('WIT11 a device that meets the other leader before the witness stays, and holds the room', async () => {
  const w = await lost('leader first')
  let isLate = true
  w.witness.intercept = (pipe, device) => {
    const send = pipe.send.bind(pipe)
    if (device === 'laptop') pipe.send = (lane, bytes) => void (isLate || send(lane, bytes))
    return pipe
  }
  await w.laptop.open()
  await w.cluster.advance(4000)
  isLate = false
  await expectHeld(w)
})

test('WIT11 a lost device that is opened with merge has decided', async () => {
  const { laptop, tablet, link, ...w } = await lost('opened')
  await laptop.open()
  await w.run(joinOnOpen(coreOf(laptop), { link, onConflict: 'merge' }))
  await w.until(laptop, { witness: 'ok', health: 'ok', merge: undefined })
  await w.ready(tablet)
  expect(await w.run(buy(tablet))).toBe('laptop')
})

test.each(['first', 'second'])('WIT11 a lost member that joins by name decides by its %s join', async when => {
  const { laptop, link, ...w } = await witnessWorld(`by name, ${when}`)
  const { room, secret } = decodeLink(link)
  const desk = w.cluster.peer('desk')
  await desk.open()
  await desk.join({ room, secret })
  await laptop.close()
  const putBack = w.backUp('witness')
  await w.run(buy(desk))
  await desk.close()
  await w.restart(putBack)
  await laptop.open()
  await w.run(laptop.db.put('note', 'tea'))
  await desk.open()
  if (when === 'second') {
    await desk.join({ room, secret })
    await w.until(desk, { witness: 'lost' })
    await w.until(laptop, { witness: 'refused' })
  }
  await desk.join({ room, secret, onConflict: 'merge' })
  await w.ready(laptop)
  expect(await w.run(buy(laptop))).toBe('desk')
})

/** As after `harmonydb witness restore`. The tablet comes first, and so its versions leap. */
async function leapt(seed: string) {
  const w = await witnessWorld(seed)
  const { laptop, run } = w
  const tablet = await w.join('tablet')
  await w.cluster.advance(1000)
  await tablet.close()
  // So the epoch of the lost commit has begun before the backup.
  await run(laptop.db.put('note', 'coffee'))
  const putBack = w.backUp('witness')
  const { version } = await run(laptop.db.put('seat', 'laptop'))
  await laptop.close()
  await w.restart(putBack)
  await run(markRestored(w.witness.running!.db))
  await w.restart()
  await tablet.open()
  await run(tablet.db.put('note', 'tea'))
  return { ...w, tablet, version }
}

test('BASE4 a leap of the versions does not make a lost commit look like one of the room', async () => {
  const { laptop, tablet, link, run, ...w } = await leapt('leap')
  await laptop.open()
  await w.until(laptop, { witness: 'lost' })
  await run(laptop.db.cluster.join(link, { onConflict: 'merge' }))
  await w.ready(tablet)
  expect(await run(tablet.db.getMany(['seat', 'note']))).toEqual(['laptop', 'tea'])
})

test('BASE2 a watch from the first lost version gets resync', async () => {
  const { tablet, run, version: since } = await leapt('first lost')
  expect((await run(tablet.db.watch({}, { since }).next())).value?.resync).toBe(true)
})

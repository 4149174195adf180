/** What a device brings to a moved room that has dropped a space, or has forgotten its epochs. */
import { describe, expect, test } from 'vitest'
import { insideOf, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import type { Epoch } from '../../../src/engine/raft-group/state-machine/epochs.ts'
import { via, witnessWorld } from '../witnesses/witness-world.ts'

/** In place of `epochsMax`, which takes a thousand starts to reach. */
const epochsKept = 2
const merging = { onConflict: 'merge' } as const

async function household(seed: string, witness = false, isRestored = false) {
  const w = await witnessWorld(seed, { witness })
  const { laptop, run, cluster } = w
  const diary = ({ db }: SimulatedPeer = laptop) => db.space('diary')
  for (const key of ['kept', 'deleted']) await run(laptop.db.put(key, 1))
  if (!witness) await run(diary().put('monday', 1))
  const restore = async () => {
    const chunks: Uint8Array[] = []
    for await (const chunk of laptop.db.export()) chunks.push(chunk)
    const file = (async function* () {
      yield* chunks
    })()
    await laptop.db.import(file, { replace: true })
  }
  if (isRestored) await run(restore())
  const phone = await w.join('phone')
  await cluster.advance(2000)
  /** Returns the phone's conflicts. */
  async function follow(link: string, options = {}): Promise<string[]> {
    await phone.open()
    await run(phone.db.cluster.join(link, options))
    await cluster.advance(2000)
    const found: string[] = []
    const list = async () => {
      for await (const { code, key, value } of phone.db.cluster.conflicts()) found.push(`${code} ${key}=${value}`)
    }
    await run(list())
    return found
  }
  const move = () => run(laptop.db.cluster.move())
  const days = () => run(diary().getMany(['monday', 'tuesday']))
  const told = () => w.errors.filter(({ device }) => device === 'phone').map(({ code }) => code)
  return { ...w, phone, diary, follow, move, restore, days, told }
}

describe.each([{}, merging])('a join with %j', options => {
  test.each(['drop move', 'drop write move', 'move drop', 'move move drop write'])(
    'FORK11 brings nothing of a dropped space: %s',
    async story => {
      const { phone, run, diary, ...w } = await household(story)
      await phone.close()
      let link = ''
      for (const step of story.split(' ')) {
        if (step === 'move') link = await w.move()
        else await run<unknown>(step === 'drop' ? diary().drop() : diary().put('tuesday', 2))
      }
      expect([await w.follow(link, options), w.told()]).toEqual([[], []])
      expect(await w.days()).toEqual([undefined, story.includes('write') ? 2 : undefined])
    },
  )

  test('FORK11 keeps the rows of a dropped space as conflicts after a fork', async () => {
    const { laptop, phone, run, diary, cluster, ...w } = await household('forked')
    laptop.crash('kept')
    const putBack = w.backUp('laptop')
    await laptop.open()
    await w.until(laptop, { health: 'ok' })
    await run(diary().put('tuesday', 2))
    await run(laptop.db.put('late', 1))
    await cluster.advance(10_000)
    expect(await run(diary(phone).get('tuesday'))).toBe(2)
    for (const peer of [phone, laptop]) peer.crash('kept')
    putBack()
    await laptop.open()
    for (let n = 0; n < 10; n++) await run(laptop.db.put('kept', n))
    await run(diary().drop())
    expect(await w.follow(await w.move(), options)).toContain('ROOM_CONFLICT tuesday=2')
    expect(await w.days()).toEqual([undefined, undefined])
  })

  test.each([false, true])('FORK12 adds nothing after the epochs are forgotten; witness: %s', async witness => {
    const { laptop, phone, run, diary, ...w } = await household('forgotten', witness)
    await phone.close()
    await run(Promise.all([laptop.db.delete('deleted'), laptop.db.put('note', 'tea')]))
    if (!witness) await run(diary().drop())
    for (let n = 0; n <= epochsKept; n++) {
      await laptop.close()
      await laptop.open()
      await run(laptop.db.put('starts', n))
      const epochs = insideOf(laptop)!.replica!.epochs as Epoch[]
      epochs.splice(0, epochs.length - epochsKept)
      await run(laptop.db.compact())
    }
    const conflicts = await w.follow(await w.move(), options)
    expect(await run(laptop.db.getMany(['kept', 'deleted', 'note']))).toEqual([1, undefined, 'tea'])
    if (!witness) expect(await w.days()).toEqual([undefined, undefined])
    const differing = ['deleted=1', 'note=milk', ...(witness ? [] : ['monday=1'])]
    expect(conflicts).toEqual(differing.map(row => `ROOM_CONFLICT ${row}`))
    expect(w.told()).toEqual(options === merging ? [] : ['ROOM_CONFLICT'])
  })
})

test.each(['before', 'while'])('FORK11 a dropped space stays away after a restore %s the phone is off', async when => {
  const { laptop, phone, run, diary, ...w } = await household(when, false, when === 'before')
  await phone.close()
  if (when === 'while') await run(w.restore())
  await run(diary().drop())
  expect(await w.follow(await run(laptop.db.cluster.move({ force: when === 'before' })), merging)).toEqual([])
  expect(await w.days()).toEqual([undefined, undefined])
})

test.each([false, true])('FORK11 a merge brings back a space that the mover lacked; restored: %s', async isRestored => {
  const { laptop, phone, run, cluster, ...w } = await household('lost', false, isRestored)
  const tablet = await w.join('tablet')
  await cluster.advance(10_000)
  await tablet.close()
  await run(laptop.db.space('late').put('key', 1))
  expect(await run(phone.db.space('late').get('key'))).toBe(1)
  await tablet.open()
  while (insideOf(tablet)!.spaces.directory.spaces.byName.size < 2) await cluster.advance(1)
  for (const peer of [laptop, phone]) peer.crash('kept')
  const link = await run(tablet.db.cluster.move({ force: true }))
  expect(await run(tablet.db.space('late').get('key'))).toBeUndefined()
  expect(await w.follow(link, merging)).toEqual([])
  expect(await run(tablet.db.space('late').get('key'))).toBe(1)
})

test.each([false, true])('FORK11 the rows of a space that a copy has dropped are conflicts; move: %s', async moves => {
  const { laptop, phone, run, diary, ...w } = await household('copy')
  if (moves) await run(phone.db.cluster.leave())
  await phone.close()
  if (moves) await run(laptop.db.cluster.move())
  await run(laptop.db.cluster.leave())
  const link = await run(laptop.db.cluster.share({ via }))
  await run(diary().drop())
  expect(await w.follow(link, merging)).toEqual(['ROOM_CONFLICT monday=1'])
  expect(await w.days()).toEqual([undefined, undefined])
})

test('STAGE7 local reads answer with the former data throughout a switch', async () => {
  const { phone, run, cluster, diary, ...w } = await household('reads')
  const link = await w.move()
  const local = { consistency: 'local' } as const
  const reads: Promise<unknown>[] = []
  let isOver = false
  const joining = phone.db.cluster.join(link).finally(() => (isOver = true))
  while (!isOver) {
    const started = [phone.db.get('kept', local), diary(phone).get('monday', local)]
    reads.push(...started.map(read => read.catch(error => error.code)))
    await cluster.advance(1)
  }
  await joining
  expect(new Set(await run(Promise.all(reads)))).toEqual(new Set([1]))
})

/** SEAL10: a move by a device whose join is not complete, or never was. */
import { describe, expect, test } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import type { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import { decodeHome } from '../../../src/engine/cluster/lifecycle/home.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { codeOf } from '../../support/outcomes.ts'
import { witnessWorld } from '../witnesses/witness-world.ts'
import { RoomDevice } from './room-device.ts'

const wait = { timeoutMs: Infinity }
const readNote = (db: Database) => db.transaction(tx => tx.get('note'), wait)

function isRecordedAsMember(db: Database): boolean {
  const { lifecycle } = spaceRefOf(db).database as unknown as { readonly lifecycle: Lifecycle }
  return decodeHome(lifecycle.store.superblock.home).status === 'member'
}

describe.each([true, false])('with witness: %s', witness => {
  /** The laptop has the room, and a tablet has its link. */
  async function world(seed: string, roundTripMs = 20) {
    const w = await witnessWorld(seed, { witness })
    const tablet = new RoomDevice(w.cluster, 'tablet')
    w.cluster.world.network.shape('tablet', { roundTripMs })
    const open = (link = w.link) => w.run(tablet.openRoom({ link, onEvent() {} }))
    const endRoom = () => [w.laptop.crash(), w.witness.crash()]
    const noteIn = async (link: string) => w.run((await w.join('friend', link)).db.get('note'))
    return { ...w, tablet, open, endRoom, noteIn }
  }

  /** Beside a slow disk, the first read of a newcomer often returns before its join is complete. */
  async function afterFirstRead<T>(act: (db: Database) => Promise<T>) {
    for (let seed = 0; seed < 20; seed++) {
      const w = await world(`read ${seed}`, 0)
      w.laptop.slowSyncMs = 30
      const db = await w.open()
      const early = await w.run(readNote(db).then(async () => !isRecordedAsMember(db) && { result: await act(db) }))
      if (early) return { ...w, ...early }
    }
    throw new Error('no seed has a read before the end of the join')
  }

  test('a move right after the first read succeeds', async () => {
    const { result: link, noteIn } = await afterFirstRead(db => db.cluster.move())
    expect(await noteIn(link)).toBe('milk')
  })

  test.each([false, true])('a move right after openRoom waits for the data; force: %s', async force => {
    const { run, open, noteIn } = await world('open')
    const db = await open()
    expect(await noteIn(await run(db.cluster.move({ force })))).toBe('milk')
  })

  test('a move waits for a join that its caller has not awaited', async () => {
    const w = await witnessWorld('unawaited', { witness })
    const { db } = await w.open('tablet')
    const [, link] = await w.run(Promise.all([db.cluster.join(w.link), db.cluster.move()]))
    expect(await w.run((await w.join('friend', link)).db.get('note'))).toBe('milk')
  })

  test('a device that was closed right after its first read moves by force', async () => {
    const { run, open, endRoom } = await afterFirstRead(db => db.close())
    endRoom()
    const db = await open()
    await run(db.cluster.move({ force: true }))
    await run(db.put('new', 1))
    expect(await run(db.getMany(['note', 'new']))).toEqual(['milk', 1])
  })

  test.each(['closed', 'left'])('a device that has %s right after its first read follows a move', async how => {
    const { run, open, laptop, tablet } = await afterFirstRead(async db => {
      if (how === 'left') await db.cluster.leave()
      await db.close()
    })
    const db = await open(await run(laptop.db.cluster.move()))
    await run(db.put('new', 1))
    expect([await run(laptop.db.get('new')), tablet.stored.length]).toEqual([1, 1])
  })

  test('a move fails with the join that it has waited for', async () => {
    const { run, endRoom, link, cluster } = await world('failed')
    endRoom()
    const db = await cluster.peer('phone').open()
    const calls = [db.cluster.join(link, { timeoutMs: 1000 }), db.cluster.move({ force: true })]
    expect(await run(Promise.all(calls.map(codeOf)))).toEqual(['TIMEOUT', 'ABORTED'])
  })

  test('after a crash at any moment of the join, force moves all the data or is refused', async () => {
    const outcomes: string[] = []
    for (let atMs = 0, isOver = false; !isOver; atMs += 20) {
      const { cluster, run, open, endRoom, tablet } = await world('crashed')
      void codeOf(readNote(await open()).then(() => (isOver = true)))
      await cluster.advance(atMs)
      tablet.crash('lost')
      endRoom()
      const db = await open()
      const code = await run(codeOf(db.cluster.move({ force: true })))
      outcomes.push(code === 'done' ? `${await run(db.get('note'))}` : code)
    }
    expect([...new Set(outcomes)]).toEqual(['NO_QUORUM', 'milk'])
  })

  test('a device without the data is refused, and joins once the room is back', async () => {
    const { run, open, endRoom, laptop, restart } = await world('empty')
    endRoom()
    const db = await open()
    await expect(run(db.cluster.move({ force: true }))).rejects.toMatchObject({ code: 'NO_QUORUM' })
    await restart()
    await laptop.open()
    expect(await run(readNote(db))).toBe('milk')
  })

  test.each([
    ['leave', 'ABORTED', (db: Database) => db.cluster.leave()],
    ['close', 'CLOSED', (db: Database) => db.close()],
  ])('%s ends a move that waits with %s', async (_, code, end) => {
    const { cluster, run, open, endRoom } = await world('ended')
    endRoom()
    const db = await open()
    const moving = codeOf(db.cluster.move())
    await cluster.advance(100)
    await run(end(db))
    expect(await run(moving)).toBe(code)
  })
})

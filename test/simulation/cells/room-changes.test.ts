/** Creations and deletions in a cell, whose answers are lost or whose hosts act late. */
import { describe, expect, it, vi } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { CellWorld } from '../../../tools/runs/hosts/cell.ts'

async function started() {
  const cell = await new CellWorld(1, { sleepAfterMs: 200 }).start()
  const [a, b, c] = cell.machines
  const run = <T>(work: Promise<T>): Promise<T> => cell.cluster.run(work)
  return { cell, a, b, c, run }
}

const unknown = (): HarmonyError => new HarmonyError('COMMIT_UNKNOWN', 'the answer was lost')

/** The write with this number, from 1, gets no answer. @param meanwhile Precedes its failure. */
function loseAnswer(core: LocalCore, at: number, isCommitted: boolean, meanwhile?: () => Promise<unknown>) {
  const write = core.write.bind(core)
  let writes = 0
  return vi.spyOn(core, 'write').mockImplementation(async request => {
    if (++writes !== at) return write(request)
    if (isCommitted) await write(request)
    await meanwhile?.()
    throw unknown()
  })
}

describe('a change of the registry whose answer is lost', () => {
  it('is found out by a creation and by a deletion, at each of their steps', async () => {
    const { a, run } = await started()
    const { rooms, registry } = a.host
    for (const at of [1, 2]) {
      for (const isCommitted of [true, false]) {
        let spy = loseAnswer(registry.core, at, isCommitted)
        const { id } = await run(rooms.create('hall'))
        expect(await run(rooms.list())).toMatchObject([{ id, state: 'ready' }])
        spy.mockRestore()
        spy = loseAnswer(registry.core, at, isCommitted)
        expect(await run(rooms.delete('hall'))).toBe(true)
        expect([await run(rooms.list()), a.roomIds, registry.count]).toEqual([[], [], 0])
        spy.mockRestore()
      }
    }
  })

  it('does not delete the next room of that name', async () => {
    const { a, b, run } = await started()
    await run(a.host.rooms.create('hall'))
    loseAnswer(a.host.registry.core, 1, true, () => b.host.rooms.create('hall'))
    expect(await run(a.host.rooms.delete('hall'))).toBe(true)
    expect(await run(a.host.rooms.get('hall'))).toMatchObject({ state: 'ready' })
  })

  it('leaves a creation in no doubt if the room cannot become ready any more', async () => {
    const { a, run } = await started()
    const creating = a.host.create('hall', { fill: () => Promise.reject(unknown()) })
    await expect(run(creating)).rejects.toMatchObject({ code: 'TIMEOUT', retryable: true, maybeCommitted: false })
    expect(await run(a.host.rooms.list())).toEqual([])
  })
})

describe('a room that gets its id again, as in a whole restore', () => {
  it('is not created while a host has yet to remove the former directory', async () => {
    const { cell, a, c, run } = await started()
    const origin = await run(a.host.create('hall'))
    c.crash()
    await run(a.host.rooms.delete('hall'))
    await cell.cluster.advance(1000)
    await expect(run(a.host.create('hall', { origin }))).rejects.toThrow(/waits for the host c/)
  })

  it('is not removed by a host that acts on what it has read before', async () => {
    const { cell, a, b, run } = await started()
    const origin = await run(a.host.create('hall'))
    await run(a.host.rooms.delete('hall'))
    await cell.cluster.advance(1000)
    await run(a.host.create('hall', { origin }))
    vi.spyOn(b.host.registry, 'busyRows').mockResolvedValueOnce([{ ...origin, state: 'deleting' }])
    vi.spyOn(b.host.registry, 'goneFor').mockResolvedValueOnce([origin.id])
    await run(b.host.changes.sweep())
    expect([b.roomIds, await run(a.host.rooms.list())]).toMatchObject([[origin.id], [{ state: 'ready' }]])
  })

  it('is not given up by the founder of the former attempt', async () => {
    const { cell, a, b, run } = await started()
    const ends: ((error?: Error) => void)[] = []
    const fill = () => new Promise<void>((resolve, reject) => ends.push(error => (error ? reject(error) : resolve())))
    const first = a.host.create('hall', { fill }).catch(() => 'failed')
    await cell.until('the first is filled', () => ends.length === 1)
    const origin = (await run(b.host.registry.get('hall')))!
    await run(b.host.rooms.delete('hall'))
    await cell.cluster.advance(1000)
    const second = b.host.create('hall', { origin, fill })
    await cell.until('the second is filled', () => ends.length === 2)
    ends[0]!(new Error('late'))
    expect(await run(first)).toBe('failed')
    ends[1]!()
    expect(await run(second)).toMatchObject({ id: origin.id, state: 'ready' })
  })
})

it('a room that is deleted in its sleep leaves no row in any local list', async () => {
  const { cell, a, run } = await started()
  await run(a.host.rooms.create('hall'))
  await cell.untilAsleep()
  await run(a.host.rooms.delete('hall'))
  await cell.cluster.advance(1000)
  for (const { host } of cell.machines)
    expect((await run(host.list.db.scan({}).toArray())).map(({ key }) => key)).toEqual([['copied'], ['whole']])
})

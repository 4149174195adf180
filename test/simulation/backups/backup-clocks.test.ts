/** Restores and retention after the wall clock of a host was wrong for a while. */
import { describe, expect, it } from 'vitest'
import { timestamp } from '../../../src/base/ids.ts'
import { correctedTimes } from '../../../src/hosting/host/backup/commit-times.ts'
import type { Changes } from '../../../src/hosting/host/backup/names.ts'
import { dayMs } from '../../../tools/runs/hosts/bucket.ts'
import { refusal } from '../../support/refusal.ts'
import { world } from '../hosts/saved-host.ts'

async function withClock(itemBytes?: number) {
  const w = await world({}, itemBytes)
  let copies = 0
  const jump = (days: number): void => w.machine.process.time.jumpWall(days * dayMs)
  async function stepAt(atMs: number | undefined): Promise<unknown> {
    await w.restore(atMs, `at-${++copies}`)
    return w.use(db => db.get(['a']), `at-${copies}`)
  }
  return { w, jump, stepAt }
}

describe.each([40, -40])('a clock that was wrong by %i days', days => {
  it.each([20, 1100])('leaves other moments as they were, with a commit each %i ms', async everyMs => {
    const { w, jump, stepAt } = await withClock(everyMs * 18)
    const before = await w.write(2, everyMs)
    const unknown = await w.write(1, everyMs)
    jump(days)
    await w.write(6, everyMs)
    jump(-days)
    const after = await w.write(1, everyMs)
    const last = await w.write(7, everyMs)
    expect([await stepAt(before), await stepAt(after), await stepAt(last)]).toEqual([2, 10, 17])
    const error = await stepAt(unknown).catch(error => error)
    expect(error).toMatchObject(refusal('VALIDATION', 'clock'))
    const [from, to] = (error as Error).message.match(/\S+Z/g)!.slice(-2).map(Date.parse)
    expect([await stepAt(from), await stepAt(to)]).toEqual([3, 10])
    expect(Math.abs((await w.restore(undefined, 'latest')).restoredToMs - last)).toBeLessThan(5000)
    w.loseDisks()
    await w.start({ restore: { atMs: after, isPartial: false } })
    expect(await w.use(db => db.get(['a']))).toBe(10)
  })

  it('finds each moment, or refuses it, wherever the objects end', async () => {
    const generation = { folder: 'r/', number: 0, cluster: '' }
    const trueMs = (n: number): number => 100 * dayMs + n * 60_000
    const versions = [1, 2, 3, 4, 5, 6, 7, 8].map(timestamp)
    for (const wrong of [[3], [3, 4, 5], [2, 5], [7, 8]]) {
      const shownMs = (n: number): number => trueMs(n) + (wrong.includes(n) ? days * dayMs : 0)
      const stamp = (n: number) => ({ generation, last: timestamp(n), timeMs: shownMs(n) })
      const commitsOf = async ({ after, last }: Changes) =>
        versions.slice(after, last).map(at => ({ at, wallMs: shownMs(at), ops: [] }))
      for (let bits = 128; bits < 256; bits++) {
        const ends = versions.filter(n => bits & (1 << (n - 1))).reverse()
        async function* objects(): AsyncGenerator<Changes> {
          for (const [i, n] of ends.entries())
            yield { ...stamp(n), kind: 'changes', after: timestamp(ends[i + 1] ?? 0), key: '' }
        }
        for (const n of versions) {
          const atMs = trueMs(n + 0.5)
          const found = await correctedTimes({ what: '', atMs, nowMs: trueMs(9), objects: objects(), commitsOf }).then(
            timeOf => (versions.find(at => timeOf(stamp(at)) > atMs) ?? 9) - 1,
            error => error.code,
          )
          const mayRefuse = n >= wrong[0]! - 1 && n <= wrong.at(-1)!
          expect(mayRefuse ? [n, 'VALIDATION'] : [n], `wrong: ${wrong}; ends: ${ends}`).toContain(found)
        }
      }
    }
  })

  it('does not guess when the last commit was made', async () => {
    const { w, jump, stepAt } = await withClock()
    await w.write(1)
    jump(days)
    await w.write(1)
    jump(-days)
    await expect(stepAt(w.wall() - 500)).rejects.toMatchObject(refusal('VALIDATION', 'clock'))
    expect(await stepAt(undefined)).toBe(2)
  })

  it('finds the room that a rollback has made meanwhile', async () => {
    const { w, jump, stepAt } = await withClock()
    await w.write(2)
    jump(days)
    await w.cluster.run(w.host.rooms.restore('hall', { replace: true }))
    jump(-days)
    expect(await stepAt(await w.write(2))).toBe(4)
  })

  it.each([false, true])('deletes no object; with a restart: %s', async restarts => {
    const { w, jump } = await withClock(20_000)
    for (const name of ['first', 'second']) await w.cluster.run(w.host.rooms.create(name))
    await w.write(8)
    await w.cluster.run(w.host.rooms.delete('first'))
    if (restarts) await w.close()
    jump(days)
    if (restarts) await w.start()
    await w.cluster.run(w.host.rooms.delete('second'))
    await w.write(10)
    await w.cluster.advance(dayMs / 11)
    jump(-days)
    await w.write(14)
    await w.cluster.advance(dayMs / 11)
    expect(w.bucket.chainRequests.filter(({ verb }) => verb === 'delete')).toEqual([])
  })

  it('does not hide the lag', async () => {
    const { w, jump } = await withClock()
    await w.write(1)
    w.bucket.state = 'down'
    jump(days)
    await w.write(1)
    jump(-days)
    await w.cluster.advance(90_000)
    expect(w.host.backups!.stats().lagSeconds).toBeGreaterThan(60)
  })
})

it('refuses a moment that the clock has shown twice', async () => {
  const { w, stepAt } = await withClock()
  const twice = await w.write(20)
  await w.write(5)
  w.machine.process.time.jumpWall(-15_000)
  const once = await w.write(20)
  await expect(stepAt(twice)).rejects.toMatchObject(refusal('VALIDATION', 'clock'))
  expect(await stepAt(once)).toBe(45)
})

it('a steady clock expires objects without a grace period', async () => {
  const { w } = await withClock(20_000)
  await w.close()
  await w.start({ keepMs: 60_000 })
  const dropped = await w.write(1)
  await w.write(8)
  await w.cluster.advance(70_000)
  await w.write(10)
  await expect(w.restore(dropped, 'dropped')).rejects.toMatchObject({ code: 'ABSENT' })
})

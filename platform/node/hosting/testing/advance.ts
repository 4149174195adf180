/** Moves the clock of a test host from timer to timer. The room's own runner runs them. */

import { locally } from '../../../../src/app/timers/agenda.ts'
import { hostClosed } from '../../../../src/hosting/host/hibernation.ts'
import type { HostCore } from '../../../../src/hosting/host/host.ts'
import type { AwakeRoom } from '../../../../src/hosting/host/ports.ts'
import { pause } from '../../../../src/kv/clocks/pause.ts'
import { invalid } from '../../../../src/kv/options/options.ts'
import { scanTimers } from '../../../../src/kv/rows/timer-rows.ts'
import type { TestClock } from './test-clock.ts'

/** Of timers that begin at one moment, beyond those that waited for it. */
const chainMax = 10_000
/** A job takes a few turns of the event loop. An action may take seconds. */
const quickTurns = 20

/** @param id Of a room that the caller holds once. @throws CLOSED, VALIDATION */
export async function advance(host: HostCore, id: string, clock: TestClock, ms: number): Promise<void> {
  const room = host.hibernation.roomOf(id)
  if (room === undefined) throw hostClosed()
  const { counts } = host.timers
  const runs = (): number => counts.jobs + counts.actions
  // The runner holds the room while a timer is due or running.
  const isRunning = (): boolean => host.hibernation.holdsOf(id) > room.links + 1
  clock.stopAt(clock.wall())
  const endMs = clock.wall() + ms
  try {
    let runsMax = runs() + (await waitingIn(host, room)).count + chainMax
    for (let turns = 0; ; turns++) {
      room.onRow()
      await pause(clock, turns < quickTurns ? 0 : 1)
      if (!host.isOpen) throw hostClosed()
      if (runs() > runsMax)
        throw invalid(`${chainMax} timers have scheduled each other without a delay; give them afterMs`)
      if (isRunning()) continue
      const { nextMs, count } = await waitingIn(host, room)
      if (nextMs <= clock.wall() || isRunning()) continue
      clock.stopAt(Math.min(nextMs, endMs))
      if (nextMs > endMs) return
      runsMax = runs() + count + chainMax
      turns = 0
    }
  } finally {
    clock.resume()
  }
}

async function waitingIn({ rules }: HostCore, room: AwakeRoom) {
  const waiting = { nextMs: Number.POSITIVE_INFINITY, count: 0 }
  if (await room.db.timers.isPaused()) return waiting
  const code = { ...rules.jobs, ...rules.actions }
  await scanTimers(room.local, locally, (_, { name, atMs, isFailed }) => {
    if (isFailed || !Object.hasOwn(code, name)) return
    waiting.nextMs = Math.min(waiting.nextMs, atMs)
    waiting.count++
  })
  return waiting
}

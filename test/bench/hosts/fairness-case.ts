/** The case `fairness`: the calls of a quiet user, alone and beside each push of `pushes.ts`. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HostsRun } from './cell-cases.ts'
import { HostProcess } from './host-process.ts'
import { pushedRooms, pushes, quietCall, send } from './pushes.ts'

/** Keeps the user within its share of the lowest rate of admissions. */
const pauseMs = 40

export async function measureFairness({ build, dir, seconds, keep }: HostsRun): Promise<void> {
  for (const [name, push] of Object.entries(pushes)) {
    const [host, pusher] = [new HostProcess(build), new HostProcess(build)]
    const url = `http://127.0.0.1:${await host.call('listen', 0)}`
    const options = { dir: join(dir, name), key: build.key, limits: push.host, trustProxy: ['loopback'] }
    await host.call('start', build.modulePath, options, name)
    await host.call('visit', 'create', [...pushedRooms, quietCall.room], 1)
    // Each state has a warm-up.
    await p99Of(url, seconds / 2)
    keep(`quiet-${name}`, await p99Of(url, seconds))
    await pusher.call('push', url, name)
    await p99Of(url, seconds / 2)
    keep(`pushed-${name}`, await p99Of(url, seconds))
    await pusher.kill()
    await host.kill()
  }
}

/** @throws Error if a call fails. */
async function p99Of(url: string, seconds: number): Promise<number> {
  const durations: number[] = []
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; await sleep(pauseMs)) {
    const begunMs = performance.now()
    const outcome = await send(url, quietCall)
    if (outcome !== 'ok') throw new Error(`a call of the quiet user has failed: ${outcome}`)
    durations.push(performance.now() - begunMs)
  }
  return durations.sort((a, b) => a - b)[Math.ceil(0.99 * durations.length) - 1]!
}

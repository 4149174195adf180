/** Guests that are slow to read what they have asked for. */

import { expect, it } from 'vitest'
import { nextTurn, nodeClock, nodeRandom } from '../../../platform/node/host.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { openGuestCore, type SocketEvents } from '../../../src/hosting/sync/client/guest-core.ts'
import { GuestHost } from '../../../src/hosting/sync/server/guest-host.ts'
import { encodeRange } from '../../../src/kv/encoding/range.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { strict } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'

it('commits wait while the messages of all guests take more memory than they may', async () => {
  const core = await openLoneCore()
  const db = createDatabase(core, undefined, { live: createLivePage })
  const memoryBytes = 200_000
  const rules = { ...strict, version: 1, read: () => [['a']], guests: { limits: { memoryBytes } } }
  const rest = { random: nodeRandom, nextTurn, room: 'shop', secret, rulesHash: 'a', report() {} }
  const host = new GuestHost({ db, core, rules, ...rest })
  await host.start()
  const { version } = await db.put(['a', 0], 0)
  for (let i = 1; i <= 9; i++) await db.put(['a', i], new Uint8Array(100_000))

  let held = 0
  let heldMax = 0
  const unsent: (() => void)[] = []
  const openSocket = (_: string, events: SocketEvents) => {
    const send = (bytes: Uint8Array, sent: () => void): void => {
      held += bytes.length
      heldMax = Math.max(heldMax, held)
      unsent.push(() => {
        held -= bytes.length
        sent()
      })
      nextTurn(() => events.onMessage(bytes))
    }
    const link = host.accept({ send, close: () => events.onClose() })
    nextTurn(() => events.onOpen())
    return { send: (bytes: Uint8Array) => link.onMessage(bytes), close: () => link.onClosed() }
  }
  const address = `ws://localhost/guest#${host.key}`
  const guest = await openGuestCore(address, new Uint8Array(32), { clock: nodeClock, random: nodeRandom, openSocket })
  const ranges = [encodeRange({ prefix: 'a' })]
  const watch = await guest.watch({ ranges, since: version, timeoutMs: 5_000 })
  // The bytes leave the host only now and then.
  const leaving = setInterval(() => {
    for (const leave of unsent.splice(0)) leave()
  }, 1_500)
  let commits = 0
  while (commits < 9) commits += unpackBatches(await watch.next()).length
  clearInterval(leaving)
  // One answer has at most 256 KiB and one commit.
  expect(heldMax).toBeLessThan(memoryBytes + 380_000)
  await guest.close()
  host.close()
  await db.close()
})

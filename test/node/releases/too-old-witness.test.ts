/** LEVEL9 between a device and its witness, with the real code of a release that is too old. */
import { expect } from 'vitest'
import type { DatabaseEvent } from '../../../platform/node/entry.ts'
import { untilWitnessIs } from '../../released/board-site.ts'
import { patiently } from '../../support/patiently.ts'
import { current, load } from '../any-build.ts'
import { test } from '../site-kit.ts'

test.for(['device', 'server'])(
  'a %s of 0.10 is refused, and the room goes on after its update',
  async (kept, { site }) => {
    const old = await load('0.10')
    const first = await site.witness(old, 'witness', 0)
    const before = await site.peer(old, 'laptop')
    await before.put('note', 'milk')
    const link = await before.cluster.share({ via: first.url, witness: true })
    await untilWitnessIs(before, 'ok')
    await before.close()
    await first.close()

    const events: DatabaseEvent[] = []
    const onEvent = (event: DatabaseEvent): void => void events.push(event)
    const server = await site.witness(kept === 'server' ? old : current, 'witness', first.port)
    const refused = await site.peer(kept === 'device' ? old : current, 'laptop', { onEvent })
    const told = () => JSON.stringify(events.filter(({ type }) => type === 'signaling'))
    await expect.poll(told, patiently).toMatch(/older than (HarmonyDB )?0\.11.*update/)
    await expect(refused.put('note', 'lost', { timeoutMs: 200 })).rejects.toMatchObject({ maybeCommitted: false })
    expect(await refused.get('note', { consistency: 'local' })).toBe('milk')
    await refused.close()
    await server.close()

    await site.witness(current, 'witness', first.port)
    await untilWitnessIs(await site.peer(current, 'laptop'), 'ok')
    const phone = await site.peer(current, 'phone')
    await phone.cluster.join(link)
    expect(await phone.get('note')).toBe('milk')
  },
)

/** What a newcomer is told while it cannot join, and which of that the console shows. */
import { describe, expect, it } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import type { DatabaseEvent } from '../../../src/api/types.ts'
import { detailsOf } from '../../../src/base/error-details.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { via, witnessWorld } from '../witnesses/witness-world.ts'

/** Collects the `error` events of a device. */
function listener() {
  const told: { readonly message: string; readonly warns: boolean }[] = []
  const onEvent = (event: DatabaseEvent): void => {
    if (event.type === 'error')
      told.push({ message: event.error.message, warns: detailsOf(event.error).isWarning === true })
  }
  return { told, onEvent }
}

const error = (pattern: RegExp) => ({ message: expect.stringMatching(pattern), warns: false })
const warning = (pattern: RegExp) => ({ ...error(pattern), warns: true })

/** Does what `openDatabase({ cluster: link })` does. */
async function openByLink(cluster: SimulatedCluster, peer: SimulatedPeer, link: string) {
  const db = await peer.open()
  await cluster.run(joinOnOpen(coreOf(peer), link))
  return db
}

async function room(seed: number) {
  const cluster = simulate(seed, { network: { delayMsMin: 100, delayMsMax: 200 } })
  const ada = cluster.peer('ada')
  await ada.open()
  await cluster.run(ada.db.put('seat', 'ada'))
  const link = await cluster.run(ada.db.cluster.share({ via }))
  return { cluster, ada, link, ...listener() }
}

// The seed decides which of the two has the lower id, and so which one dials.
describe.each([1, 2, 3, 4])('seed %i', seed => {
  it('a join in the background does not blame the network for a member that has just returned', async () => {
    const { cluster, ada, link, told, onEvent } = await room(seed)
    await cluster.run(ada.db.close())
    const bob = await openByLink(cluster, cluster.peer('bob', { onEvent }), link)
    await cluster.advance(40_000)
    await ada.open()
    await cluster.advance(20_000)
    expect(await cluster.run(bob.get('seat'))).toBe('ada')
    expect(told).toEqual([error(/no member has answered/)])
  })

  it.each(['closed', 'crashed'])('an awaited join finishes dialling a member that had %s', async how => {
    const { cluster, ada, link } = await room(seed)
    if (how === 'closed') await cluster.run(ada.db.close())
    const bob = await cluster.peer('bob').open()
    cluster.blockDirect('bob')
    const joining = bob.cluster.join(link).catch(({ message }) => message)
    await cluster.advance(2000)
    if (how === 'crashed') ada.crash('kept')
    await cluster.advance(24_000)
    await ada.open()
    await cluster.advance(4500)
    cluster.heal()
    expect(await cluster.run(joining)).toBeUndefined()
    expect(await cluster.run(bob.get('seat'))).toBe('ada')
  })

  it('a member that arrives late, and has no route, is still reported, with one warning', async () => {
    const { cluster, ada, link, told, onEvent } = await room(seed)
    await cluster.run(ada.db.close())
    await openByLink(cluster, cluster.peer('bob', { onEvent }), link)
    cluster.blockDirect('bob')
    await cluster.advance(40_000)
    await ada.open()
    await cluster.advance(120_000)
    expect(told).toEqual([error(/no member has answered/), warning(/no way to it.*STUN/)])
  })
})

it('a device with data of its own warns that it gives up the room, unless a caller hears of it', async () => {
  const { cluster, link, told, onEvent } = await room(1)
  const bob = cluster.peer('bob', { onEvent })
  await cluster.run((await bob.open()).put('theme', 'dark'))
  await expect(cluster.run(bob.db.cluster.join(link))).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  expect(told.splice(0)).toEqual([error(/holds another database/)])
  await cluster.run(bob.db.close())
  await openByLink(cluster, bob, link)
  await cluster.advance(60_000)
  expect(told).toEqual([warning(/holds another database/)])
})

describe('a newcomer whose room has only its witness', () => {
  it.each([false, true])('learns soon, and once, that the room has expired (own data: %s)', async hasData => {
    const { cluster, laptop, link, run } = await witnessWorld('expired', { limits: { expireAfterDays: 1 / 1440 } })
    await run(laptop.db.close())
    await cluster.advance(180_000)
    const { told, onEvent } = listener()
    const phone = cluster.peer('phone', { onEvent })
    if (hasData) {
      await run((await phone.open()).put('theme', 'dark'))
      await run(phone.db.close())
    }
    await openByLink(cluster, phone, link)
    await cluster.advance(10_000)
    expect(told).toEqual([warning(/the room has expired on the witness/)])
    await cluster.advance(120_000)
    expect(told).toHaveLength(1)
  })

  it('learns that the witness refuses it', async () => {
    const { cluster, witness, laptop, link, run } = await witnessWorld('refused')
    await run(laptop.db.close())
    witness.isAllowed = () => false
    const { told, onEvent } = listener()
    await openByLink(cluster, cluster.peer('phone', { onEvent }), link)
    await cluster.advance(120_000)
    expect(told).toEqual([warning(/does not allow this device/)])
  })
})

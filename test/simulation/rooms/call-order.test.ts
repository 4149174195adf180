/** ENTER1 where a call has to wait, or has a second step. `conformance/ways` has the rest. */
import { describe, expect, it } from 'vitest'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import { secret } from '../../support/room-secret.ts'
import { browserWith, room } from '../tabs/shared-tabs-setup.ts'

const via: string[] = []
const nowhere = { room: 'nobody', secret, bootstrap: false } as const

const endsOf = (...calls: Promise<unknown>[]): Promise<string[]> =>
  Promise.all(calls.map(call => call.then(() => 'ok').catch(error => error.code)))

async function site() {
  const cluster = simulate(1)
  const [a, b] = [cluster.peer('a'), cluster.peer('b')]
  const link = await cluster.run((await a.open()).cluster.share({ via }))
  const { cluster: calls } = await b.open()
  const ends = (...made: Promise<unknown>[]) => cluster.run(endsOf(...made))
  async function roomAfterRestart(peer: SimulatedPeer): Promise<string | undefined> {
    await peer.close()
    await peer.open()
    await cluster.advance(3000)
    return peer.db.cluster.status().room
  }
  return { cluster, a, b, link, calls, ends, roomAfterRestart }
}

describe('a leave', () => {
  it('ends a join that waits until an aborted one is taken back', async () => {
    const { cluster, link, calls, ends } = await site()
    const stop = new AbortController()
    const first = calls.join({ ...nowhere, signal: stop.signal })
    stop.abort()
    expect(await ends(first, calls.join(link), calls.leave())).toEqual(['ABORTED', 'ABORTED', 'ok'])
    await cluster.advance(3000)
    expect(calls.status().room).toBeUndefined()
  })

  it('ends a share that waits for a move', async () => {
    const { cluster, b, link, calls, ends, roomAfterRestart } = await site()
    await cluster.run(calls.join(link))
    cluster.isolate('a')
    const moving = calls.move()
    await cluster.advance(200)
    expect(await ends(moving, calls.share({ via }), calls.leave())).toEqual(['ABORTED', 'ABORTED', 'ok'])
    expect(await roomAfterRestart(b)).toBeUndefined()
  })

  it('spares a later share, although the join before it fails', async () => {
    const { link, calls, ends } = await site()
    expect(await ends(calls.join(link), calls.leave(), calls.share({ via }))).toEqual(['ABORTED', 'ok', 'ok'])
    expect(calls.status().room).toBeDefined()
  })

  it('ends the second step of a share, which must not undo a later join', async () => {
    const { link, calls, ends } = await site()
    const sharing = calls.share({ via, witness: true })
    const joining = () => calls.join(link, { onConflict: 'discard-local' })
    expect(await ends(sharing, calls.leave(), joining())).toEqual(['ok', 'ok', 'ok'])
    expect(calls.members()).toHaveLength(2)
  })

  it.each(['join', 'share'])('after a %s is stored before a close', async first => {
    const { b, link, calls, ends, roomAfterRestart } = await site()
    const entering = first === 'join' ? calls.join(link) : calls.share({ via })
    expect((await ends(entering, calls.leave(), b.db.close())).slice(1)).toEqual(['ok', 'ok'])
    expect(await roomAfterRestart(b)).toBeUndefined()
  })
})

describe('in a shared tab', () => {
  it('a leave ends a second join of the room', async () => {
    const { cluster, dbs, run } = await browserWith(2, 1)
    const { cluster: calls } = dbs[1]
    await run(calls.join(room))
    await run(endsOf(calls.join({ ...room, onConflict: 'discard-local' }), calls.leave()))
    await cluster.advance(5000)
    expect(calls.status().room).toBeUndefined()
  })

  it('a leave reaches the next holder, although its tab closes', async () => {
    const { cluster, browser, dbs, run } = await browserWith(2)
    const [other, db] = dbs
    await run(db.cluster.share({ via }))
    browser.crashWorker()
    expect(await run(endsOf(db.cluster.leave(), db.close()))).toEqual(['ok', 'ok'])
    await cluster.advance(3000)
    expect(other.cluster.status().room).toBeUndefined()
  })

  it('a share is not repeated after a leave that the last holder has answered', async () => {
    const { cluster, browser, tabs, dbs, run } = await browserWith(2)
    const { cluster: calls } = dbs[1]
    const port = tabs[1].port!.other
    const post = port.postMessage
    port.postMessage = () => {}
    const sharing = endsOf(calls.share({ via }))
    await cluster.advance(500)
    port.postMessage = post
    await run(calls.leave())
    browser.crashWorker()
    expect(await run(sharing)).toEqual(['ABORTED'])
    await cluster.advance(3000)
    expect(calls.status().room).toBeUndefined()
  })
})

/** An idempotency key that a release has stored still stops its call. */
// @vitest-environment-options { "isolated": "releases/stored-retries" }
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'vitest'
import { releasesWith } from '../../released/fixture.ts'
import { hostRules, type Kiosk, kiosk, peerBuyer } from '../../released/kiosk.ts'
import { putBack } from './stored-album.ts'
import { expectSoldOnce } from './stored-sales.ts'

describe.each(releasesWith('retries'))('the idempotency keys of release %s', release => {
  test("stop a peer's put, transaction and insert with a generated id", async () => {
    const { site } = putBack(release, 'retries')
    await expectSoldOnce(await site.openPeer<Kiosk>('peer', kiosk), peerBuyer)
  })

  test.each(['the same', 'a new'])("stop a guest's writes and its call at a host, from %s device", async device => {
    const { site } = putBack(release, 'retries')
    if (device === 'a new') rmSync(join(site.folder, 'guest'), { recursive: true })
    await site.startHost(hostRules)
    await expectSoldOnce(await site.openUser<Kiosk>('guest', kiosk), 'guest')
  })
})

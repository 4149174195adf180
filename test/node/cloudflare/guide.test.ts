/** The workers and the table of docs/rooms/witness.md. The game is in test/package. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { trialUrl } from '../../../platform/network/socket-check.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import { blocksOf, sectionOf } from './guide.ts'
import { describeOnWorkerd, startCloud } from './workerd.ts'

/** The status with which the upgrade is answered. */
async function upgrade(via: string, cookie?: string): Promise<number> {
  const socket = new WebSocket(trialUrl(via, nodeRandom), { headers: cookie === undefined ? {} : { cookie } })
  try {
    await once(socket, 'open')
    socket.terminate()
    return 101
  } catch (error) {
    return Number(/\d+/.exec((error as Error).message))
  }
}

describeOnWorkerd('the guide', () => {
  test('its login admits the cookie of a pass, and nothing else', async () => {
    const source = blocksOf('Admit only your users')[0]!
    const cloud = await startCloud({ source, miniflare: { variables: { PASSES: 'of-ada,of-bob,' } } })
    const signIn = async (pass: string) => {
      const response = await fetch(`${cloud.http}/api/login?pass=${pass}`, { redirect: 'manual' })
      return response.headers.get('set-cookie')?.split(';')[0]
    }
    for (const pass of ['', 'of', 'of-ada,of-bob']) expect(await signIn(pass)).toBeUndefined()
    for (const cookie of [undefined, 'pass=', 'pass=of', 'bypass=of-ada'])
      expect(await upgrade(cloud.via, cookie)).toBe(401)
    const cookie = await signIn('of-bob')
    expect(await upgrade(cloud.via, `theme=dark; ${cookie}`)).toBe(101)

    await cloud.restart({ miniflare: {} })
    expect(await upgrade(cloud.via, cookie)).toBe(401)
  })

  test('only the owner deletes a room, whose device keeps its data', async () => {
    const source = blocksOf('Delete a room')[0]!
    const cloud = await startCloud({ source, miniflare: { variables: { OWNER_KEY: 'key' } } })
    const { db, link } = await cloud.share()
    await db.put('seats', 40)
    const remove = (key: string) =>
      fetch(`${cloud.http}/api/delete`, { method: 'POST', headers: { authorization: `Bearer ${key}` }, body: link })

    expect((await remove('guessed')).status).toBe(401)
    await db.put('seats', 39)
    expect(await (await remove('key')).json()).toBe(true)
    await expect.poll(() => db.cluster.status().witness).toBe('lost')
    expect(await db.get('seats', { consistency: 'local' })).toBe(39)
    expect(await (await remove('key')).json()).toBe(false)
  })

  test('its table has the limits that the worker knows', async () => {
    const cloud = await startCloud({ limits: { unknown: 1 } })
    const { refusal } = await cloud.json<{ refusal: string }>('/signal')
    const inTable = sectionOf('Limits on Cloudflare').match(/(?<=^\| `)\w+/gm)
    expect(inTable?.sort()).toEqual(refusal.match(/\w+(Max|Days)\b/g)?.sort())
  })
})

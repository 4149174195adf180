/** `harmonydb doctor` against workers that are right, or wrong in one way each. */
import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { runHere, temporaryFolder } from '../cli-kit.ts'
import { blocksOf } from './guide.ts'
import { type CloudOptions, describeOnWorkerd, startCloud } from './workerd.ts'

const withRoom = (members: string): string => `
  import { Room as Plain } from 'harmonydb/cloudflare'
  export { default } from 'harmonydb/cloudflare'
  export class Room extends Plain { ${members} }`

describeOnWorkerd('doctor', () => {
  test('passes with an address and with a link, and leaves the room as it was', async () => {
    const cloud = await startCloud()
    for (const address of [cloud.via, cloud.http]) {
      const { status, out } = await runHere(['doctor', address])
      expect([status, out]).toEqual([0, expect.stringMatching(/^ok +address .*\nok +upgrade .*\nok +relay /m)])
    }

    const { db, link } = await cloud.share()
    const folder = temporaryFolder()
    onTestFinished(() => folder.remove())
    writeFileSync(folder.in('game.link'), link)
    const { status, out } = await runHere(['doctor', '--link-file', folder.in('game.link')])
    expect([status, out]).toEqual([0, expect.stringMatching(/ok +secret .*\nok +link +peer \w+: linked by/)])
    expect(db.cluster.members()).toHaveLength(1)
    expect((await db.cluster.diagnose()).ok).toBe(true)
  })

  test.each<[string, CloudOptions, RegExp]>([
    ['a missing binding', { miniflare: { binding: 'ROOMS' } }, /binding HARMONYDB.*\n.*wrangler\.jsonc/],
    ['a misspelt limit', { limits: { expireAfterDay: 30 } }, /expireAfterDay\b.*\n.*wrangler\.jsonc/],
    ['an invalid limit', { limits: { roomBytesMax: '50MB' } }, /roomBytesMax.*\n.*wrangler\.jsonc/],
    [
      'an object that Cloudflare refuses to run',
      { source: withRoom(`fetch() { throw new Error('over the limit') }`) },
      /HTTP 500\n.*wrangler tail/,
    ],
    ['a login', { source: blocksOf('Admit only your users')[0]! }, /HTTP 401.*\n.*needs a login.*diagnose/],
  ])('names %s, and gives no advice for the server in Node', async (_, options, fault) => {
    const { status, out } = await runHere(['doctor', (await startCloud(options)).via])
    expect([status, out]).toEqual([1, expect.stringMatching(new RegExp(`FAILED +upgrade .*${fault.source}`))])
    expect(out).not.toMatch(/--witness-dir|--trust-proxy|nginx/)
  })

  test('a path that the assets answer gets the advice to route it to the worker', async () => {
    const source = `export { Room } from 'harmonydb/cloudflare'
      export default { fetch: () => new Response('<!doctype html>') }`
    const { out } = await runHere(['doctor', (await startCloud({ source })).via])
    expect(out).toMatch(/HTTP 200.*\n.*run_worker_first/)
  })
})

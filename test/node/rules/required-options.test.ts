/** Rules with another meaning in release 0.10 start nowhere. A host without rules is shut. */
import { existsSync } from 'node:fs'
import { afterAll, describe, expect, test } from 'vitest'
import { defineRules, generateSecret, type Rules, testRules } from '../../../platform/node/entry.ts'
import { createHost, testHost } from '../../../platform/node/hosting/entry.ts'
import { codeOf } from '../../support/outcomes.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { startHost } from '../guests/guest-kit.ts'
import { post, startHosted } from '../hosts/hosted-kit.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())

const changes = [
  /visitors: true/,
  /members: \{ write: 'allow' \}/,
  /who\.claims needs a schema/,
  /undefined fails/,
  /tx\.abort\(reason\)/,
  /wholeWrite: true/,
  /each prefix as an array/,
]

describe.each<[string, (rules: Rules) => Promise<unknown>]>([
  ['defineRules', async rules => defineRules(rules)],
  ['createHost', rules => createHost({ dir: folder.in('host'), key: generateSecret(), rules })],
  ['a server of one room', rules => startHost(rules)],
  ['testHost', rules => testHost(rules)],
  ['testRules', rules => testRules(rules, { who: 'app:ada', write: [] })],
])('%s', (_, start) => {
  async function expectRefusal(rules: object, lines: readonly RegExp[]): Promise<void> {
    const error = Object(await start({ version: 1, ...rules } as Rules).catch(error => error))
    expect(error).toMatchObject({ code: 'VALIDATION' })
    expect(error.message.split('\n- ')).toEqual(lines.map(line => expect.stringMatching(line)))
    expect(existsSync(folder.in('host'))).toBe(false)
  }

  test.each([undefined, false, 'true'])('lists all upgrade steps of rules with strict: %s', strict =>
    expectRefusal({ strict, strictActions: false, calls: { a() {}, b: { run() {} }, c: { args: null, run() {} } } }, [
      /^rules need strict: true.*raise version:$/,
      ...changes,
      /^access is missing/,
      /Remove strictActions/,
      /^calls\.a has no args/,
      /^calls\.b has no args/,
    ]),
  )

  test('refuses rules that lack nothing but strict', () =>
    expectRefusal({ access: () => 'guest' }, [/^rules need strict: true/, ...changes]))

  test("refuses read beside access: 'member'", () =>
    expectRefusal({ strict: true, access: 'member', read: () => [] }, [/raise version:$/, /'guest', or remove read$/]))
})

test('read may stand beside a function that makes some users members', async () => {
  const access = ({ id }: { id: string }) => (id === 'app:ada' ? 'member' : 'guest')
  await using host = await testHost(defineRules({ version: 1, strict: true, access, read: () => [['open']] }))
  const [ada, bob] = [await host.as('app:ada'), await host.as('app:bob')]
  const reads = [ada.get('closed'), bob.get('open'), bob.get('closed')]
  expect(await Promise.all(reads.map(codeOf))).toEqual(['done', 'done', 'FORBIDDEN'])
})

test('a host without rules serves only its own code', async () => {
  await using hosted = await startHosted(undefined as never)
  const { host, url } = hosted
  await host.rooms.create('a')
  await host.use('a', db => db.put('plan', 'secret'))
  expect(await host.use('a', db => db.get('plan'))).toBe('secret')
  const token = await host.use('a', db => db.cluster.invite({}))

  for (const room of ['a', 'absent']) {
    expect(await codeOf(hosted.guest(room))).toBe('UNAUTHORIZED')
    expect(await codeOf(hosted.guest(room, { create: true }))).toBe('UNAUTHORIZED')
    expect((await post(`${url}/rooms/${room}/calls/any`)).status).toBe(401)
  }
  expect(await codeOf(hosted.guest('a', { token }))).toBe('FORBIDDEN')
  expect((await post(`${url}/rooms/a/calls/any`, null, { authorization: `Bearer ${token}` })).status).toBe(403)
  await expect(host.use('a', () => expect.unreachable(), { as: 'app:ada' })).rejects.toMatchObject({
    code: 'FORBIDDEN',
    message: expect.stringContaining('pass rules to createHost'),
  })
  expect([await host.rooms.get('absent'), hosted.reports]).toEqual([undefined, []])
})

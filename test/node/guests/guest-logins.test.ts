/** Which tokens a host accepts, how users sign out, and that a block holds when clocks differ. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Database, GuestOptions } from '../../../src/api/types.ts'
import type { Login, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { revokeGuest } from '../../../src/kv/database/cluster/guest-access.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost, type TestHost } from './guest-kit.ts'
import { issuer, newSigner, startKeyServer } from './login-kit.ts'
import { RawGuest } from './raw-guest.ts'

const signer = newSigner('one')
const opened: Database[] = []
let host: TestHost

afterEach(async () => {
  vi.restoreAllMocks()
  await Promise.all(opened.splice(0).map(db => db.close()))
  await host.close()
})

async function start(login: Partial<Login> = {}, more: Partial<Rules> = {}): Promise<void> {
  host = await startHost({
    ...strict,
    version: 1,
    logins: { shop: { issuer, audience: 'shop', jwks: { keys: [signer.jwk] }, ...login } },
    read: who => [['own', who.id]],
    write: { own: { prefix: ['own'], allow: (who, { key }) => key[1] === who.id } },
    ...more,
  })
}

async function guest(token: string | GuestOptions['token']): Promise<Database> {
  const cluster = { guest: host.address, token: typeof token === 'string' ? () => token : token }
  const db = await openDatabase({ name: 'page', cluster })
  opened.push(db)
  return db
}

const idOf = (db: Database): string | undefined => db.cluster.status().guest?.id
const unauthorized = (text: string) => ({ code: 'UNAUTHORIZED', message: expect.stringContaining(text) })
const inSeconds = (seconds: number): number => Date.now() / 1000 + seconds

describe('a token', () => {
  it('needs a header and claims that are understood, and a key that is meant for it', async () => {
    const rsa = newSigner('rsa', 'rsa')
    const others = [{ use: 'enc' }, { alg: 'PS256' }, { key_ops: ['wrapKey'] }]
    const keys = [signer.jwk, rsa.jwk, ...others.map((other, i) => ({ ...rsa.jwk, ...other, kid: `other ${i}` }))]
    await start({ jwks: { keys } })
    for (const token of [rsa.token(), signer.token({}, { alg: 'Ed25519' }), signer.token({ nbf: inSeconds(30) })])
      expect(idOf(await guest(token))).toBe('shop:ada')
    const refused = [
      ...others.map((_, i) => [rsa.token({}, { kid: `other ${i}` }), 'signature']),
      [signer.token({}, { crit: ['zone'], zone: 1 }), 'zone'],
      [signer.token({}, { alg: 'HS256' }), 'alg'],
      [signer.token({ nbf: 'tomorrow' }), 'nbf'],
      [signer.token({ iat: 'today' }), 'iat'],
      [signer.token({ iat: inSeconds(90) }), 'not valid yet'],
      [signer.token({ exp: inSeconds(-90) }), 'expired'],
      [signer.token({ iss: 'harmonydb' }), 'signature'],
    ] as [string, string][]
    for (const [token, why] of refused) await expect(guest(token), why).rejects.toMatchObject(unauthorized(why))
    expect(host.reports).toEqual([])
  })

  it('without aud is for the page in its azp', async () => {
    await start({ audience: 'https://shop.example', authorizedParties: ['http://localhost:5173'] })
    for (const azp of ['https://shop.example', 'http://localhost:5173'])
      expect(idOf(await guest(signer.token({ aud: undefined, azp })))).toBe('shop:ada')
    const wrong = [{ azp: 'https://other.example' }, {}, { aud: 'other', azp: 'https://shop.example' }]
    for (const claims of wrong)
      await expect(guest(signer.token({ aud: undefined, ...claims }))).rejects.toMatchObject(unauthorized('azp'))
  })

  it('with aud is refused if it names a client that authorizedParties lacks', async () => {
    await start({ audience: 'api', authorizedParties: ['web'] })
    for (const claim of ['azp', 'client_id', 'cid', 'appid']) {
      const token = (client: unknown) => signer.token({ aud: ['api', 'more'], [claim]: client })
      for (const client of ['web', 'api', undefined]) expect(idOf(await guest(token(client)))).toBe('shop:ada')
      for (const client of ['other', ['web'], ''])
        await expect(guest(token(client))).rejects.toMatchObject(unauthorized('another app'))
    }
  })

  it('without aud and azp is for its client_id', async () => {
    await start({ audience: 'web' })
    for (const claims of [
      { aud: undefined, client_id: 'web' },
      { aud: 'web', azp: 'any' },
    ])
      expect(idOf(await guest(signer.token(claims)))).toBe('shop:ada')
    for (const claims of [{ client_id: 'other' }, { azp: 'other' }, { aud: 'other' }])
      await expect(guest(signer.token({ aud: undefined, client_id: 'web', ...claims }))).rejects.toMatchObject(
        unauthorized('another app'),
      )
  })

  it('of a pending session is refused', async () => {
    await start()
    expect(idOf(await guest(signer.token({ sts: 'active' })))).toBe('shop:ada')
    await expect(guest(signer.token({ sts: 'pending' }))).rejects.toMatchObject(unauthorized('sts'))
  })

  it('may be larger than a request, and is refused by name above 32 KiB', async () => {
    await start({}, { guests: { limits: { messageBytes: 1_000 } } })
    expect(idOf(await guest(signer.token({ groups: 'g'.repeat(20_000) })))).toBe('shop:ada')
    await expect(guest(signer.token({ groups: 'g'.repeat(30_000) }))).rejects.toMatchObject(unauthorized('32768 bytes'))
  })

  it('that is too large is refused by the host, too', async () => {
    await start()
    const raw = await RawGuest.in(host.address, 'greeted')
    raw.send(raw.proof(new Uint8Array(40_000)))
    await raw.until(() => false)
    expect(raw.received[1]).toMatchObject(unauthorized('32768 bytes'))
  })

  it.each([
    [61, 61],
    [600, 540],
  ])('that lasts %i s is renewed after %i s', async (lasts, renewed) => {
    await start()
    const after = vi.spyOn(host.core.clock, 'after')
    await guest(signer.token({ exp: inSeconds(lasts) }))
    const delays = after.mock.calls.map(([ms]) => ms / 1000)
    expect(delays.filter(seconds => seconds > renewed - 30 && seconds <= renewed)).toHaveLength(1)
  })
})

describe('an outage', () => {
  it('of the key server delays a sign-in, and only the operator learns its address', async () => {
    using keys = await startKeyServer(signer)
    keys.failures = 2
    await start({ jwks: keys.url })
    const raw = await RawGuest.in(host.address, 'greeted')
    raw.send(raw.proof(Buffer.from(signer.token())))
    await raw.until(() => false)
    expect(raw.received[1]).toMatchObject({ code: 'TIMEOUT', message: expect.not.stringContaining('127.0.0.1') })
    keys.failures = 0
    expect(idOf(await guest(signer.token()))).toBe('shop:ada')
    expect(host.reports.map(String)).toEqual([expect.stringContaining(keys.url)])
  })

  it('that authenticate or token meets is retried, and their other errors refuse', async () => {
    const outages = [Object.assign(new Error('connect ECONNREFUSED'), { syscall: 'connect' })]
    const authenticate = async (token: string) => {
      if (token !== 'good') throw new Error('no such session')
      if (outages.length > 0) throw outages.pop()
      return { sub: 'ada', expiresMs: Date.now() + 600_000 }
    }
    await start({}, { authenticate })
    const token = vi.fn<() => Promise<string>>().mockResolvedValue('good')
    token.mockRejectedValueOnce(new TypeError('Failed to fetch'))
    expect([idOf(await guest(token)), token.mock.calls.length]).toEqual(['token:ada', 3])
    await expect(guest('bad')).rejects.toMatchObject(unauthorized('could not be checked'))
    await expect(guest(() => Promise.reject(new Error('no user')))).rejects.toMatchObject(unauthorized('no user'))
  })
})

describe('a token of null', () => {
  it('makes a visitor', async () => {
    await start()
    for (const token of [null, () => null, async () => undefined]) expect(idOf(await guest(token))).toMatch(/^visitor:/)
    await expect(guest((() => ({})) as never)).rejects.toMatchObject(unauthorized('a string or null'))
  })

  it('signs the user out with the next connection', async () => {
    await start()
    let token: string | null = signer.token()
    const db = await guest(() => token)
    await db.put(['own', 'shop:ada'], 1)
    token = null
    await host.restart()
    await expect.poll(() => idOf(db)).toMatch(/^visitor:/)
    await expect(db.get(['own', 'shop:ada'])).rejects.toMatchObject({ code: 'FORBIDDEN' })
  })
})

describe('revoke', () => {
  const blocked = unauthorized('blocked')

  it.each(['connected', 'away'])("holds for a user who is %s, if the login's clock is ahead", async state => {
    await start()
    const ahead = (): string => signer.token({ iat: inSeconds(40) })
    const token = ahead()
    const db = await guest(token)
    if (state === 'away') await db.close()
    await host.db.cluster.revoke('shop:ada')
    if (state === 'connected') await expect(db.put(['own', 'shop:ada'], 1)).rejects.toMatchObject(blocked)
    await host.restart()
    await expect(guest(token)).rejects.toMatchObject(blocked)
    await (await guest(ahead())).put(['own', 'shop:ada'], 2)
  })

  it('holds if the clock of the member that calls it is behind', async () => {
    await start()
    const token = signer.token()
    const db = await guest(token)
    const clock = { ...host.core.clock, wall: () => Date.now() - 600_000 }
    const behind = new Proxy(host.core, {
      get: (core, name) =>
        name === 'clock' ? clock : (Reflect.get(core, name)?.bind?.(core) ?? Reflect.get(core, name)),
    })
    await revokeGuest(behind, 'shop:ada')
    await expect(db.put(['own', 'shop:ada'], 1)).rejects.toMatchObject(blocked)
    await expect.poll(() => guest(token).catch(error => error)).toMatchObject(blocked)
    expect(await host.db.get(['own', 'shop:ada'])).toBe(undefined)
    await (await guest(signer.token())).put(['own', 'shop:ada'], 2)
  })

  it('is forbidden to guests at once, like the other calls of members', async () => {
    await start()
    const db = await guest(null)
    const { cluster } = db
    expect(cluster.guests()).toEqual([])
    await expect(db.import(new Blob(['']))).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(cluster.revoke('shop:bob')).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(cluster.invite()).rejects.toMatchObject({ code: 'FORBIDDEN' })
  })
})

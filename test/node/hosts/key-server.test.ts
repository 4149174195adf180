/** When a host asks a login for its keys, and what it does without an answer. */
import { describe, expect, it } from 'vitest'
import { createTokenVerifier } from '../../../platform/node/guests/tokens.ts'
import { type KeyServer, newSigner, type Signer, startKeyServer } from '../guests/login-kit.ts'

const minuteMs = 60_000

function verifierOf({ url }: KeyServer) {
  const state = { nowMs: 0, reports: [] as unknown[] }
  const verifier = createTokenVerifier(error => state.reports.push(error), { now: () => ++state.nowMs, pauseMs: 20 })
  const check = async (signer: Signer) => (await verifier.verify(signer.token(), url, Date.now(), 0)).type
  return Object.assign(state, { check })
}

describe('the keys of a login', () => {
  const [first, second] = [newSigner('first'), newSigner('second')]

  it('are fetched once for many tokens, and once more for many with an unknown key', async () => {
    using server = await startKeyServer(first)
    const { check } = verifierOf(server)
    const many = async (signer: Signer) => new Set(await Promise.all(Array.from({ length: 20 }, () => check(signer))))
    expect([await many(first), await many(first), server.requests]).toEqual([new Set(['valid']), new Set(['valid']), 1])
    expect([await many(second), server.requests]).toEqual([new Set(['refused']), 2])
  })

  it.each([
    ['another id', first, second],
    ['the same id', first, newSigner('first')],
    ['no id', newSigner(undefined), newSigner(undefined)],
  ])('follow a rotation to a key with %s at once', async (_, before, after) => {
    using server = await startKeyServer(before)
    const { check } = verifierOf(server)
    expect(await check(before)).toBe('valid')
    server.signers = [before, after]
    expect([await check(after), await check(before)]).toEqual(['valid', 'valid'])
  })

  it('are not used for longer than ten minutes once they are withdrawn', async () => {
    using server = await startKeyServer(first)
    const verifier = verifierOf(server)
    await verifier.check(first)
    server.signers = [second]
    verifier.nowMs += 10 * minuteMs
    expect([await verifier.check(first), server.requests]).toEqual(['refused', 2])
  })

  it('stay in use for an hour of an outage, which is reported once', async () => {
    using server = await startKeyServer(first)
    const verifier = verifierOf(server)
    await verifier.check(first)
    server.failures = 100
    verifier.nowMs += 59 * minuteMs
    expect([await verifier.check(first), await verifier.check(second)]).toEqual(['valid', 'no keys'])
    verifier.nowMs += minuteMs
    expect(await verifier.check(first)).toBe('no keys')
    expect(verifier.reports).toEqual([expect.objectContaining({ message: expect.stringContaining(server.url) })])
    server.failures = 0
    expect(await verifier.check(first)).toBe('valid')
  })
})

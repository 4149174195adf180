/** What guests and hosts must not believe: each forgery that is believed is a violation. */
import { createTokenVerifier } from '../../../platform/node/guests/tokens.ts'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeText } from '../../../src/base/text.ts'
import { checkedGuestProof, guestTranscript, proveGuest } from '../../../src/engine/mesh/guest-handshake.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { errorAnswer } from '../../../src/hosting/sync/protocol/errors.ts'
import type { Login, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { keysOfInvitations, signedIn } from '../../../src/hosting/sync/server/logins.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from './guest-world.ts'

const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')

export async function runForgeries(): Promise<readonly string[]> {
  const violations: string[] = []
  const believed = (what: string): void => void violations.push(what)

  // A connection that an attacker relays has another binding.
  const visitor = makeIdentity(new Uint8Array(32).fill(1))
  const [guest, host] = [new Uint8Array(9), new Uint8Array(8)]
  const proof = proveGuest(visitor, guestTranscript(guest, host, encodeText('one')), new Uint8Array(0))
  if (checkedGuestProof(proof, guestTranscript(guest, host, encodeText('other')), visitor.publicKey) !== undefined)
    believed('a proof for another connection')

  // A token names its own algorithm.
  const login: Login = { issuer: 'a', audience: 'b', jwks: keysOfInvitations(visitor.publicKey) }
  const token = `${part({ alg: 'none' })}.${part({ iss: 'a', aud: 'b', sub: 'ada', exp: 60 })}.`
  const signingIn = signedIn(token, {
    rules: { ...strict, version: 1, logins: { login } },
    inviteKeys: () => keysOfInvitations(visitor.publicKey),
    tokens: createTokenVerifier(() => {}),
    clock: { wall: () => 0 },
    report: () => {},
  })
  if (await signingIn.catch(() => undefined)) believed('a token without a signature')

  const told = errorAnswer(new HarmonyError('CONFLICT', 'version 17 of a closed key'), () => {})
  if (told.message.includes('17')) believed('an error with a closed version')

  const cluster = simulate('forgeries')
  const [peer] = (await cluster.peers(1)) as [SimulatedPeer]
  const world = new GuestWorld(cluster, 'forgeries')
  const rules: Rules = { ...strict, version: 1, read: () => [[]], write: { all: { prefix: [], allow: () => true } } }
  await cluster.run(world.serve(peer, rules))
  const { db } = await cluster.run(world.guest())

  // Rows of the database itself, such as an index entry that would break `unique`.
  const row = Uint8Array.of(0x60, 0, 17, ...encodeKey('taken'))
  const { core } = db as unknown as { readonly core: ReturnType<typeof coreOf> }
  const op = { type: 'put', key: row, value: encodeKey('x') } as const
  const forging = core.write({ ops: [op], checks: [], idempotencyKey: undefined, timeoutMs: 5_000 })
  await cluster.run(forging.catch(() => {}))
  const entry = new EntryReader(await cluster.run(Promise.resolve(coreOf(peer).getMany([row], readDefaults))))
  if (entry.next() && entry.present) believed('a row of an index')

  // A server at the right address that does not know the secret.
  world.pretend(new Uint8Array(32).fill(7))
  const admitted = await cluster.run(
    world.guest().then(
      () => true,
      () => false,
    ),
  )
  if (admitted) believed('a host that is not of the room')
  return violations
}

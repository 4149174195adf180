/**
 * A small application, as its author wrote it for release 0.2: collections, mutators and rules
 * for guests. Released builds and the current one run this same code, in Node and in browsers.
 */
import { z } from 'zod'
import type { Database, Transaction } from '../../src/api/types.ts'
import { collection } from '../../src/app/collections/define.ts'
import type { Rules } from '../../src/hosting/sync/rules/rules.ts'

const people = collection({
  schema: z.object({
    id: z.string(),
    mail: z.string(),
    team: z.string().default('none'),
    skills: z.array(z.string()).optional(),
    joined: z.date().optional(),
    'room.number': z.number().optional(),
  }),
  key: 'id',
  indexes: {
    mail: { on: ['mail'], unique: true },
    skills: ['skills'],
    byTeam: ['team', 'skills'],
    joined: ['joined'],
    room: ['room.number'],
  },
})

const orders = collection({
  schema: z.object({ id: z.number(), by: z.string(), owner: z.string(), item: z.string() }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
  references: { by: 'people' },
})

export const collections = { people, orders }

type AppTransaction = Transaction<typeof collections>

export const mutators = {
  /** Shows the order of the calls, and each one that takes effect twice. */
  async note(tx: AppTransaction, { list, text }: { list: string; text: string }): Promise<void> {
    tx.put(['notes', list], [...((await tx.get<string[]>(['notes', list])) ?? []), text])
  },
  async hire(tx: AppTransaction, { id, joined }: { id: string; joined: Date }): Promise<void> {
    await tx.collections.people.insert({ id, mail: `${id}@example.com`, team: 'new', joined })
  },
  async book(tx: AppTransaction, { seat }: { seat: number }): Promise<void> {
    if (await tx.get(['booked', seat])) throw tx.abort('taken')
    tx.put(['booked', seat], tx.who.id)
  },
}

export const app = { collections, mutators }

export type Arguments = { [Name in keyof typeof mutators]: Parameters<(typeof mutators)[Name]>[1] }

export type App = Database<typeof collections, Arguments>

export const login = { issuer: 'https://login.example', audience: 'shop' }
export const loginKey = { kty: 'OKP', crv: 'Ed25519', x: '6kpsY-KcUgq-9VB7Ey7F-ZVHdq6-vnuSQh7qaRRG0iw' }

/** The hosts of releases up to 0.10 have stored version 1, which lacked `strict`. */
export const rules: Rules = {
  version: 2,
  strict: true,
  visitors: true,
  access: 'guest',
  collections,
  read: who => [['notes'], ['booked'], ['own', who.id], { people: true, orders: { byOwner: [who.id] } }],
  write: {
    keys: { prefix: ['own'], allow: (who, { key }) => key[1] === who.id || 'not yours' },
    orders: {
      collection: 'orders',
      allow: (who, { before, value }) =>
        [before, value].every(order => !order || (order as { owner: string }).owner === who.id),
    },
  },
  calls: {
    note: { args: z.object({ list: z.string(), text: z.string() }), run: mutators.note },
    hire: { args: z.object({ id: z.string(), joined: z.date() }), run: mutators.hire },
    book: { args: z.object({ seat: z.number() }), run: mutators.book },
  },
  logins: { shop: { ...login, jwks: { keys: [loginKey] } } },
}

/** The key of all encrypted stores. */
export const encryptionKey = (): Promise<CryptoKey> =>
  crypto.subtle.importKey('raw', new Uint8Array(32).fill(7), 'HKDF', false, ['deriveBits'])

/** In the form of a generated secret, which a room with guests needs. */
export const room = { room: 'released-app', secret: 'hs1_releasedreleasedreleasedab' }

/** The exports of a build, released or current, that the application uses. */
export type Build = Pick<typeof import('../../platform/node/entry.ts'), 'openDatabase'>

/** The whole server: who may found a household, who lives in it, and who decides that. */
import { defineRules } from 'harmonydb'
import { z } from 'zod'
import { collections } from '../src/schema.ts'

export default defineRules({
  version: 1,
  strict: true,
  collections,

  // STAND-IN: the token is a name, and anybody can claim any name. For a real login, put this in
  // its place: logins: { app: { issuer, audience, jwks } }
  authenticate: async name => ({ sub: name, claims: { name }, expiresMs: Date.now() + 3_600_000 }),
  claims: z.object({ name: z.string().optional() }),

  create: () => true, // every signed-in user
  setUp: (tx, who) => tx.collections.people.insert({ id: who.id, name: who.claims.name ?? who.id, role: 'owner' }),

  // A member has a copy of the whole board, and writes only what a rule allows.
  async access(who, { collections }) {
    const person = await collections.people.get(who.id)
    return person && person.role !== 'moved out' ? 'member' : false
  },
  write: {
    cards: { collection: 'cards', allow: () => true },
    kitty: { prefix: ['kitty'], allow: () => true },
    people: {
      collection: 'people',
      async allow(who, { key }, { collections }) {
        if ((await collections.people.get(who.id))?.role !== 'owner') return 'only the owner decides who lives here'
        return key[0] !== who.id || 'the owner stays'
      },
    },
  },
})

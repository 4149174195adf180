/**
 * What visitors of `npm start` may do without the secret of its room. The box office shows what
 * becomes of everything else.
 */
import { defineRules } from 'harmonydb'

export default defineRules({
  version: 1,
  strict: true,
  visitors: true,
  access: 'guest',
  read: () => [['ticket']],
  write: {
    tickets: {
      prefix: ['ticket'],
      async allow(who, { key }, read) {
        const holder = await read.get(key)
        return holder === undefined || holder === who.id || `it is ${holder}’s`
      },
    },
  },
})

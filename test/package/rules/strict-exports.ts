import { defineRules } from 'harmonydb'
import { z } from 'zod'

const common = { version: 1, strict: true, access: 'guest' } as const

export const withClaims = defineRules({
  ...common,
  claims: z.object({ role: z.string() }),
  visitors: ['role'],
  calls: { role: { args: null, run: tx => tx.who.claims.role } },
})

export const withoutClaims = defineRules({ ...common, calls: { id: { args: null, run: tx => tx.who.id } } })

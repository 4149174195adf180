/** What the rule `read` may return. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { HostDocuments } from '../../../src/hosting/sync/rules/host-documents.ts'
import { ReadRights } from '../../../src/hosting/sync/rules/read-rights.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import type { SpaceCore } from '../../../src/kv/ports/ports.ts'

it('a claim that a guest does not have opens no documents', () => {
  const schema = z.object({ id: z.number(), team: z.string().nullable() })
  const orders = collection({ schema, key: 'id', indexes: { byTeam: ['team'] } })
  const documents = new HostDocuments({} as SpaceCore, { orders })
  const rightsOf = (team: unknown) => new ReadRights([{ orders: { byTeam: [team] } }], documents)
  expect(() => rightsOf(undefined)).toThrow('read.orders.byTeam[0] is undefined')
  expect(() => rightsOf(null)).not.toThrow()
})

it('a range lies within a prefix only if both of its ends do', () => {
  const rights = new ReadRights([['board']])
  const [board, diary] = [encodeKey('board'), encodeKey('diary')]
  expect(rights.refusesRange({ from: board, to: diary })?.code).toBe('FORBIDDEN')
  expect(rights.refusesRange({ from: diary, to: board })?.code).toBe('FORBIDDEN')
  expect(rights.refusesRange({ from: board, to: encodeKey(['board', 1]) })).toBeUndefined()
})

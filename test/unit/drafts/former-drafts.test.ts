/** The drafts for a deleted room stay listed as refused until a tab dismisses them. */
import { expect, it } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { FormerDrafts } from '../../../src/app/drafts/former-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { seededRandom } from '../../../src/base/random.ts'

it('a draft for a deleted room cannot be withdrawn, and goes when another tab dismisses it', async () => {
  const outbox = await openFileOutbox(createMemoryDirectory(), seededRandom(1))
  for (const id of ['a', 'b']) await outbox.add({ id, mutator: 'book', args: encodeArgument(id) })
  const former = new FormerDrafts()
  await former.add(outbox, () => {})
  const [first, second] = former.current
  await expect(first!.withdraw()).rejects.toMatchObject({ code: 'CONFLICT' })
  expect(await outbox.drafts()).toMatchObject([{ code: 'ABSENT' }, { code: 'ABSENT' }])
  outbox.onChange({ type: 'removed', id: 'a', version: undefined })
  expect([...former.current]).toEqual([second])
})

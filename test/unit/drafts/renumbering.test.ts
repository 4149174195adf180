/** D21, OUT9: what new serials mean for the defaults of a draft, and for the file. */
import { expect, it, onTestFinished } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom as random } from '../../../platform/node/host.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { EncryptedOutbox } from '../../../src/app/drafts/outbox/encrypted-outbox.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { type ClientOfHost, guestScreen } from '../../../src/app/drafts/screen/guest-screen.ts'
import { type Delivery, untraceable, windowOfOne } from '../../../src/app/drafts/send/channel.ts'
import { isDerivable } from '../../../src/hosting/sync/protocol/draft-ids.ts'
import { encryptionFrom } from '../../../src/kv/database/encryption.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'

const draft = (id: string) => ({ id, mutator: 'add', args: encodeValue(id) })
const signed = { ...draft('b'), author: Uint8Array.of(8, 9) }

it('OUT9 keeps order, defaults and author over a restart, also for drafts that are added meanwhile', async () => {
  const directory = createMemoryDirectory()
  const key = encryptionFrom(new Uint8Array(32), random)
  const open = async () => new EncryptedOutbox(await openFileOutbox(directory, random), key)
  const outbox = await open()
  const defaults = { revision: 1, bytes: Uint8Array.of(7) }
  await outbox.add(draft('a'))
  await outbox.keepDefaults(await outbox.add(signed), defaults)
  const [, renumbered] = await Promise.all([outbox.add(draft('c')), outbox.renumber(2, 50), outbox.add(draft('d'))])
  await outbox.close()
  const found = await (await open()).drafts()
  expect(found.map(({ id, serial }) => id + serial)).toEqual(['a1', 'b51', 'c52', 'd53'])
  for (const one of [found[1], renumbered[0]]) expect(one).toEqual({ ...signed, serial: 51, defaults })
})

it.each([
  ['commits', 'task-1', []],
  ['refuses', '3b241101-e2bb-4255-8caf-4136c566a962', ['COMMIT_UNKNOWN']],
])('D21 a guest %s the passed draft of another tab that has shown the id %s', async (_, id, codes) => {
  const answer = async ({ draft, isNew }: Delivery) =>
    draft.serial > 50 ? { version: '00000000000001' } : untraceable(isNew ? 50 : undefined)
  const elsewhere: ClientOfHost = {
    who: () => ({ id: 'ada', claims: {} }),
    screen: guestScreen,
    feed: () => ({ rights: 0, connection: 1 }),
    assertOwner() {},
    isSharedId: isDerivable,
    open: () => ({ window: windowOfOne, send: ({ deliveries }) => deliveries.map(answer) }),
  }
  const core = new MemoryCore()
  const db = createDatabase<object, { add: string }>(core)
  const outbox = await openFileOutbox(createMemoryDirectory(), random)
  await openDrafts(db, { core, outbox, mutators: {}, random, elsewhere })
  onTestFinished(() => db.close())
  await outbox.exclusively(async () => {
    const added = await outbox.add(draft('a'))
    await outbox.keepDefaults(added, { revision: 1, bytes: encodeValue([{ fields: [[['id'], id]] }]) })
    outbox.onChange({ type: 'added', draft: added })
  })
  await expect.poll(() => db.drafts.current!.map(({ code }) => code)).toEqual(codes)
})

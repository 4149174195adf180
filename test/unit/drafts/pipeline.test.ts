/** The window of the sender, over a channel whose answers the test gives. */
import { expect, it, onTestFinished } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom as random } from '../../../platform/node/host.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import type { Outcome } from '../../../src/app/drafts/lifecycle/state.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { type ClientOfHost, guestScreen } from '../../../src/app/drafts/screen/guest-screen.ts'
import type { Batch } from '../../../src/app/drafts/send/channel.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'

const committed = { version: '00000000000001' }

async function device() {
  const batches: Batch[] = []
  const answers: ((answer: Outcome | Error) => void)[] = []
  const counts = { opened: 0 }
  const send = (batch: Batch) => {
    batches.push(batch)
    return batch.deliveries.map(async () => {
      await batch.note()
      const answer = await new Promise<Outcome | Error>(resolve => answers.push(resolve))
      if (answer instanceof Error) throw answer
      return answer
    })
  }
  const elsewhere: ClientOfHost = {
    who: () => ({ id: 'ada', claims: {} }),
    screen: guestScreen,
    feed: () => ({ rights: 0, connection: 1 }),
    assertOwner() {},
    open() {
      counts.opened++
      return { window: { batches: 2, drafts: 3, bytes: 1000 }, send }
    },
  }
  const core = new MemoryCore()
  const db = createDatabase<object, { edit: number }>(core)
  const outbox = await openFileOutbox(createMemoryDirectory(), random)
  await openDrafts(db, { core, outbox, mutators: {}, random, elsewhere })
  onTestFinished(() => db.close())
  const sent = (count: number) => expect.poll(() => answers.length, { interval: 2 }).toBe(count)
  return { edit: db.mutate.edit, batches, answers, counts, sent }
}

it('sends new drafts while earlier ones are unanswered, until the window is full', async () => {
  const { edit, batches, answers, sent } = await device()
  edit(0)
  await sent(1)
  for (const n of [1, 2, 3, 4]) edit(n)
  await sent(4)
  answers[0]!({ reason: 'no', cause: undefined })
  await sent(5)
  const { serial } = batches[0]!.deliveries[0]!.draft
  expect(batches.map(one => [one.deliveries.length, one.predecessor, one.acknowledged])).toEqual([
    [1, 0, serial - 1],
    [3, serial, serial - 1],
    [1, serial + 3, serial],
  ])
})

it('keeps its channel from one edit to the next', async () => {
  const { edit, answers, counts, sent } = await device()
  for (const n of [0, 1, 2]) {
    const draft = edit(n)
    await sent(n + 1)
    answers[n]!(committed)
    await draft.committed
  }
  expect(counts.opened).toBe(1)
})

it('D19 only the drafts of a batch that are known not to have run can be withdrawn', async () => {
  const { edit, answers, sent } = await device()
  const drafts = [0, 1, 2].map(edit)
  await sent(3)
  const withdrawn = Promise.allSettled(drafts.map(({ withdraw }) => withdraw()))
  for (const [i, answer] of answers.entries()) answer(new HarmonyError('QUOTA', 'full', { maybeCommitted: i < 2 }))
  expect((await withdrawn).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled'])
})

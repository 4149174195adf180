/** The outbox of a database in memory, which ends with its page. Loaded only if there is one. */
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import type { Random } from '../../../src/platform.ts'
import { createMemoryDirectory } from '../../memory/directory.ts'
import { nextTurn } from '../../network/next-turn.ts'

export const openMemoryOutbox = (random: Random): Promise<Outbox> =>
  openFileOutbox(createMemoryDirectory(), random, { clock: performance, nextTurn })

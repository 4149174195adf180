/** A host of the suite's app. */

import { z } from 'zod'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { startHost, type TestHost } from '../../node/guests/guest-kit.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { lockPrefix, tasksApp } from './app.ts'

/** Lets guests write everything. With narrow rights they read only what the app's queries need. */
export function appRules(rights: 'wide' | 'narrow' | 'member', beforeAdd?: () => Promise<void>, app = tasksApp): Rules {
  const { collections, mutators, scopes } = app
  const forEach = <T>(made: (name: 'tasks') => T) =>
    Object.fromEntries(Object.keys(collections).map(name => [name, made(name as 'tasks')])) as { tasks: T }
  const often = 1_000_000
  const add: typeof mutators.add = async (tx, task) => {
    await beforeAdd?.()
    await mutators.add(tx, task)
  }
  const stock: typeof mutators.stock = async (tx, line) => {
    await beforeAdd?.()
    await mutators.stock(tx, line)
  }
  const read = () => (rights === 'narrow' ? [['k'], lockPrefix, ...scopes] : [[], forEach(() => true as const)])
  return defineRules({
    ...strict,
    version: 1,
    collections,
    access: rights === 'member' ? 'member' : 'guest',
    ...(rights !== 'member' && { presence: true, read }),
    calls: {
      ...withAnyArgs({ ...mutators, add, stock }),
      twice: { args: z.instanceof(Blob), run: (_, blob) => new Blob([blob, blob], { type: blob.type }) },
      countUp: {
        args: z.array(z.string()),
        async run(tx, key) {
          const count = ((await tx.get<number>(key)) ?? 0) + 1
          tx.put(key, count)
          return count
        },
      },
      count: { args: null, run: async tx => (await tx.collections.tasks.find()).length },
    },
    write: {
      keys: { prefix: ['k'], allow: () => true },
      lock: { prefix: lockPrefix, allow: () => true },
      unreadLock: { prefix: [lockPrefix[0], 'unread'], allow: () => true },
      ...forEach(collection => ({ collection, allow: () => true })),
    },
    guests: { limits: { requestsBurst: often, writesBurst: often, snapshots: 32, ruleMs: 60_000 } },
  })
}

export const startAppHost = (...given: Parameters<typeof appRules>): Promise<TestHost> => startHost(appRules(...given))

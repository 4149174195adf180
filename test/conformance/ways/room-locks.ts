/**
 * `harmonydb/locks` over every way in. Where `elsewhere` is the same handle, the rivals are in one
 * tab. Takeovers from the dead are in the simulations, and in `test/other-browsers`.
 */
import { expect } from 'vitest'
import { type Lock, type LockOptions, locksOf } from '../../../integrations/locks/entry.ts'
import { codeOf, resultOrError } from '../../support/outcomes.ts'
import { type App, type AppTransaction, lockPrefix, taskOf } from './app.ts'
import { eventually, lacksOf, type Way } from './ways.ts'

const name = lockPrefix[1]
const count = ['k', 'count']
/** A stall of a busy machine must not cost a holder its lock. */
const patient = { takeoverMs: 600_000 }

const ticketsIn = (db: App) => db.scan({ prefix: lockPrefix }).toArray()

/** Holds the lock until `release`, which gives the outcome of the request. */
function hold(db: App, options: Pick<LockOptions, 'steal'> = {}) {
  return new Promise<{ lock: Lock<App>; release(): Promise<string> }>((granted, refused) => {
    const request: Promise<void> = locksOf(db).request(name, { ...patient, ...options }, lock => {
      return new Promise<void>(end => {
        const release = (): Promise<string> => {
          end()
          return codeOf(request)
        }
        granted({ lock, release })
      })
    })
    request.catch(refused)
  })
}

export const roomLockRules: readonly {
  title: string
  only?: 'guest with narrow rights'
  run(way: Way): Promise<void>
}[] = [
  {
    title: 'WAY10 holders of a lock take turns with growing tokens, and leave no key behind',
    async run(way) {
      const { db, elsewhere } = way
      const tokens: string[] = []
      const turn = (by: App) =>
        locksOf(by).request(name, patient, async lock => {
          tokens.push(lock.token)
          // The read is outside the transaction, so only the lock keeps an update from being lost.
          const next = ((await by.get<number>(count)) ?? 0) + 1
          await way.pause(5)
          await lock.transaction(tx => tx.put(count, next))
          return next
        })
      expect((await Promise.all([db, elsewhere, db, elsewhere].map(turn))).sort()).toEqual([1, 2, 3, 4])
      expect(tokens).toEqual([...new Set(tokens)].sort())
      const mistake = new Error('of the callback')
      expect(await resultOrError(locksOf(db).request(name, patient, () => Promise.reject(mistake)))).toBe(mistake)
      expect(await ticketsIn(db)).toEqual([])
    },
  },
  {
    title: 'WAY10 a living holder keeps its lock from rivals that only try, or give up',
    async run(way) {
      const { db, elsewhere } = way
      for (const [holder, rival] of [
        [db, elsewhere],
        [elsewhere, db],
      ] as const) {
        const { lock, release } = await hold(holder)
        const attempt = () => locksOf(rival).request(name, { ...patient, ifAvailable: true }, own => own?.name)
        expect(await attempt()).toBeUndefined()
        const stop = new AbortController()
        const waiting = codeOf(locksOf(rival).request(name, { ...patient, signal: stop.signal }, () => {}))
        await lock.transaction(tx => tx.collections.tasks.put(taskOf('a')))
        stop.abort()
        expect([await waiting, lock.signal.aborted]).toEqual(['ABORTED', false])
        expect([await release(), lock.signal.aborted]).toEqual(['done', true])
        expect(await attempt()).toBe(name)
      }
    },
  },
  {
    title: 'WAY10 a holder whose lock is stolen is told, and its open transaction does not commit',
    async run(way) {
      const { db, elsewhere } = way
      for (const isolation of ['serializable', 'snapshot', 'read-committed'] as const) {
        const { lock, release } = await hold(db)
        // Below serializable, the guard needs the locks of a transaction.
        const refusal = isolation === 'serializable' ? undefined : lacksOf(way).locks
        let stolen = (): void => {}
        const theft = new Promise<void>(resolve => (stolen = resolve))
        let written!: Promise<string>
        await new Promise(begun => {
          const write = (tx: AppTransaction): Promise<void> => {
            begun(tx.put(count, 1))
            return theft
          }
          written = codeOf(lock.transaction(write, { isolation })).finally(() => begun(undefined))
        })
        const second = await hold(elsewhere, { steal: true })
        stolen()
        expect({ [isolation]: await written }).toEqual({ [isolation]: refusal ?? 'ABORTED' })
        await eventually(way, () => expect(lock.signal.aborted).toBe(true))
        expect([second.lock.token > lock.token, await db.get(count)]).toEqual([true, undefined])
        expect([await release(), await second.release()]).toEqual(['ABORTED', 'done'])
      }
    },
  },
  {
    title: 'WAY10 a thief gives each waiter that it passes a place of its own',
    async run(way) {
      const { db, elsewhere } = way
      const { release } = await hold(db)
      // One handle stores one request at a time, so these stand for the waiters of other devices.
      const waiters = ['c', 'a', 'b']
      for (const id of waiters) await elsewhere.put([...lockPrefix, id], patient.takeoverMs)
      const thief = await hold(elsewhere, { steal: true })
      const [, ...behind] = (await ticketsIn(elsewhere))
        .filter(({ key }) => key.length === 3)
        .sort((a, b) => (a.version < b.version ? -1 : 1))
      expect(behind.map(({ key }) => key[2])).toEqual(waiters)
      expect(new Set(behind.map(({ version }) => version)).size).toBe(waiters.length)
      await Promise.all([release(), thief.release()])
    },
  },
  {
    title: 'WAY10 a lock that the rules let a user write, but not read, is refused and blocks nobody',
    only: 'guest with narrow rights',
    async run({ db, elsewhere }) {
      const refusal = await resultOrError(locksOf(db).request('unread', patient, () => 'granted'))
      expect(refusal).toMatchObject({ code: 'FORBIDDEN', retryable: false })
      expect(await elsewhere.scan({ prefix: lockPrefix[0] }).toArray()).toEqual([])
    },
  },
]

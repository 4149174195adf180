/** What goes wrong in an app's rules, functions and schemas stays with one write of one guest. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { afterEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../platform/node/entry.ts'
import { nextTurn } from '../../../platform/node/host.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import type { Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost, type TestHost } from './guest-kit.ts'

let host: TestHost
afterEach(() => host.close())

const anything = collection({
  schema: z.object({
    id: z.number(),
    state: z.any().optional(),
    unknown: z.any().optional(),
    isHard: z.boolean().optional(),
  }),
  key: 'id',
})
const limits = { writesPerSecond: 1000, requestsPerSecond: 1000 }

/** The page accepts every document. `inspect` is the schema of the host. */
async function served(inspect: (value: unknown) => unknown, allow?: WriteRule['allow'], more?: Partial<Rules>) {
  const validated: unknown[] = []
  const validate = (value: unknown) => {
    validated.push(value)
    return inspect(value) ?? { value }
  }
  const schema = { '~standard': { version: 1, vendor: 'test', validate } } as unknown as z.ZodType<{ id: number }>
  host = await startHost({
    ...strict,
    version: 1,
    claims: z.object({ admin: z.boolean().optional() }),
    collections: { orders: collection({ schema, key: 'id' }) },
    read: () => [{ orders: true }],
    write: allow === undefined ? {} : { orders: { collection: 'orders', allow } },
    guests: { limits },
    ...more,
  })
  const page = async () => (await host.guest({}, { orders: anything })).collections.orders
  return { orders: await page(), page, validated }
}

describe('a document of a guest', () => {
  it.each([
    ['there is no rule', undefined],
    ['its rule refuses without a look at it', (who => who.claims.admin === true) as WriteRule['allow']],
  ])('is not validated if %s', async (_, allow) => {
    const { orders, validated } = await served(() => undefined, allow)
    await expect(orders.insert({ id: 1 })).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(validated).toEqual([])
  })

  it('is valid when a rule looks at it, also if the rule catches errors', async () => {
    const seen: unknown[] = []
    const schema = z.object({ id: z.number(), state: z.string().default('new') })
    const { orders } = await served(
      value => schema['~standard'].validate(value),
      (_who, change) => {
        try {
          return seen.push(change.value) > 0
        } catch {
          return false
        }
      },
    )
    await expect(orders.insert({ id: 1, state: 5 })).rejects.toMatchObject({ code: 'VALIDATION' })
    await expect(orders.insert({ id: 2, unknown: true })).rejects.toMatchObject({ code: 'VALIDATION' })
    await orders.insert({ id: 2 })
    expect(seen).toEqual([{ id: 2, state: 'new' }])
    expect(host.reports).toEqual([])
  })

  it('interrupts no rule, so that what a rule counts or catches happens once', async () => {
    const steps: unknown[] = []
    const { orders } = await served(
      () => undefined,
      (_who, change) => {
        steps.push('asked')
        try {
          steps.push(change.value)
        } catch {
          steps.push('caught')
        }
        return true
      },
    )
    await orders.insert({ id: 1 })
    expect(steps).toEqual(['asked', { id: 1 }])
  })

  it('waits for an async schema, which runs once', async () => {
    const { orders, validated } = await served(
      async value => ({ value }),
      (_who, { value }) => (value as { id: number }).id === 1,
    )
    await orders.insert({ id: 1 })
    await expect(orders.insert({ id: 2 })).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(validated).toEqual([{ id: 1 }, { id: 2 }])
  })

  it('with any number of issues gets a short answer, which has the first ones', async () => {
    const issues = Array.from({ length: 40_000 }, (_, i) => ({
      message: 'is missing. '.repeat(900),
      path: ['lines', i],
    }))
    const { orders } = await served(
      () => ({ issues }),
      () => true,
    )
    const error = await orders.insert({ id: 1 }).catch(error => error)
    expect(error.code).toBe('VALIDATION')
    expect(error.issues[1]).toMatchObject({ message: expect.stringMatching(/^is missing/), path: ['lines', 1] })
    expect(JSON.stringify(error).length).toBeLessThan(64 * 1024)
  })

  it('is refused for good if the schema throws, and only the operator learns why', async () => {
    const { orders } = await served(
      () => readFileSync('no/such/marker'),
      () => true,
    )
    const error = await orders.insert({ id: 1 }).catch(error => error)
    expect(error).toMatchObject({
      code: 'VALIDATION',
      retryable: false,
      message: expect.not.stringContaining('marker'),
    })
    expect(host.reports).toMatchObject([{ cause: { code: 'ENOENT' } }])
  })
})

describe('the time that the code of the app takes', () => {
  const busy = { limits: { ...limits, busyMsBurst: 400, busyMsPerSecond: 0.001 } }
  /** For so long that the clock of time limits takes it for a pause of the process. */
  const compute = (): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600)

  it('for a document is charged to its guest, and to no other one', async () => {
    const inspect = (value: unknown) => ((value as { isHard?: true }).isHard ? compute() : undefined)
    const { orders, page, validated } = await served(inspect, () => true, { guests: busy })
    await orders.insert({ id: 1, isHard: true })
    const count = validated.length
    const refusal = { code: 'TIMEOUT', retryable: true, message: expect.stringContaining('limit busyMsPerSecond') }
    await expect(orders.insert({ id: 2, isHard: true })).rejects.toMatchObject(refusal)
    expect(validated).toHaveLength(count)
    expect(await orders.count()).toBe(1)
    await (await page()).insert({ id: 3 })
  })

  it('in the rule `read` is charged to the guest that it decides about', async () => {
    const read: Rules['read'] = async (_who, state) => {
      if (await state.get('isHard')) compute()
      return [['isHard']]
    }
    host = await startHost({
      ...strict,
      version: 1,
      read,
      write: { all: { prefix: [], allow: () => true } },
      guests: busy,
    })
    const guest = await host.guest()
    await guest.put('isHard', true)
    await expect(guest.put('isHard', 1)).rejects.toThrow('limit busyMsPerSecond')
  })

  it('counts also after a function has waited for the disk', async () => {
    const hard = async (tx: Transaction) => tx.get('a').then(compute)
    const write = { all: { prefix: [], allow: () => true } }
    host = await startHost({ ...strict, version: 1, calls: { hard: { args: null, run: hard } }, write, guests: busy })
    const guest = await host.guest({ hard() {} })
    const core = host.core as { getMany: Core['getMany'] }
    const getMany = core.getMany.bind(core)
    core.getMany = (keys, options) => new Promise<void>(nextTurn).then(() => getMany(keys, options))
    await guest.mutate.hard().committed
    await expect(guest.put('a', 1)).rejects.toThrow('limit busyMsPerSecond')
  })
})

describe('what a function throws', () => {
  const missing = () => readFileSync('no/such/marker')
  const wrapped = (message: (cause: Error) => string) => () => {
    try {
      missing()
    } catch (cause) {
      throw new Error(message(cause as Error), { cause })
    }
  }
  const thrown = (error: unknown) => () => Promise.reject(error)
  async function reasonOf(run: (tx: Transaction) => unknown): Promise<string | undefined> {
    host = await startHost({ ...strict, version: 1, calls: { run: { args: null, run } } })
    const guest: Database<never, { run: undefined }> = (await host.guest({ run() {} })) as never
    const draft = guest.mutate.run(undefined)
    await expect(draft.committed).rejects.toMatchObject({ code: 'REFUSED' })
    return draft.reason
  }

  const ofSystem: [string, () => unknown][] = [
    ['a missing file', missing],
    ['an error that quotes one', wrapped(cause => `no prices: ${cause.message}`)],
    ['a missing module', () => import(`${import.meta.dirname}/marker.mjs`)],
    ['a program that fails', () => execFileSync('false', ['marker'])],
    ['an error of a web API', () => structuredClone(function marker() {})],
    ['an error of an SQL driver', thrown(Object.assign(new Error('marker'), { severity: 'ERROR', routine: 'x' }))],
    ['several errors', () => Promise.any([Promise.reject(new Error('marker'))])],
  ]
  const ofApp: [string, () => unknown][] = [
    ['an error with a code of the app', thrown(Object.assign(new Error('sold out'), { code: 'ERR_SOLD_OUT' }))],
    ['its own words for a system error', wrapped(() => 'sold out')],
    ['a text', thrown('sold out')],
  ]

  it.each([...ofSystem, ...ofApp])('goes to the operator alone: %s', async (_, run) => {
    expect(await reasonOf(run)).toBe('run has failed')
    expect(host.reports).toHaveLength(1)
  })

  it('is the reason that the visitor reads, if it comes from tx.abort', async () => {
    expect(await reasonOf(tx => Promise.reject(tx.abort('sold out')))).toBe('sold out')
  })
})

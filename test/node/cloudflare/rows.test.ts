/** `SqlRows` over the SQLite storage of real objects. Each test has an object of its own. */
// @vitest-environment-options { "isolated": "cloudflare/rows" }
import { afterAll, beforeAll, expect, test } from 'vitest'
import { rowsRules } from '../../conformance/rows-suite.ts'
import { firstSeed } from '../../support/seeds.ts'
import { Cloud, describeOnWorkerd } from './workerd.ts'

const source = `
import { SqlRows } from './platform/cloudflare/rows.ts'
import { rowsRules } from './test/conformance/rows-suite.ts'

const calls = {
  rule: (storage, at, seed) => rowsRules[at].run({ rows: new SqlRows(storage), seed }),
  rows: (storage, method, argument) => new SqlRows(storage)[method](argument),
  sql: (storage, query) => storage.sql.exec(query).toArray(),
  oversized: storage => new SqlRows(storage).batch([
    { type: 'put', key: 'a', value: 'new' },
    { type: 'put', key: 'b', value: new Uint8Array(15_000_000) },
  ]),
  /** The pause of each batch, on a clock that only the pauses advance. */
  async pauses(storage, rate, sizes) {
    const [{ now }, real] = [Date, setTimeout]
    let nowMs = 0
    Date.now = () => nowMs
    globalThis.setTimeout = (run, ms) => real(run, 0 * (nowMs += ms))
    try {
      const rows = new SqlRows(storage, rate ?? Infinity)
      const pauses = []
      for (const length of sizes) {
        const beforeMs = nowMs
        await rows.batch(Array.from({ length }, (_, key) => ({ type: 'put', key, value: 1 })))
        pauses.push(Math.round(nowMs - beforeMs))
      }
      return pauses
    } finally {
      Date.now = now
      globalThis.setTimeout = real
    }
  },
}

export class Room {
  constructor(state) { this.storage = state.storage }
  async fetch(request) {
    const [call, ...rest] = await request.json()
    try {
      return Response.json((await calls[call](this.storage, ...rest)) ?? null)
    } catch (error) {
      return new Response(error.code + ' ' + error.message, { status: 500 })
    }
  }
}
export default { fetch: (request, env) => env.HARMONYDB.getByName(new URL(request.url).pathname).fetch(request) }`

describeOnWorkerd('the rows of a witness in a Durable Object', () => {
  let cloud: Cloud
  beforeAll(() => {
    cloud = new Cloud()
    return cloud.start({ source })
  })
  afterAll(() => cloud.close())
  const objectNamed =
    (name: string) =>
    (...call: unknown[]) =>
      cloud.json(`/${name}`, call)
  const write = [{ type: 'put', key: 'a', value: 'old' }]

  for (const [at, { id, title }] of rowsRules.entries())
    test(`${id}: ${title}`, () => expect(objectNamed(`rule-${at}`)('rule', at, firstSeed)).resolves.toBeNull())

  test('only a put creates the table, and it has no index', async () => {
    const object = objectNamed('lazy')
    const tables = () => object('sql', "SELECT name FROM sqlite_master WHERE tbl_name GLOB '*harmonydb*'")
    await object('rows', 'getMany', ['a'])
    await object('rows', 'batch', [])
    await object('rows', 'batch', [{ type: 'delete', key: 'a' }])
    expect(await tables()).toEqual([])
    await object('rows', 'batch', write)
    expect(await tables()).toEqual([{ name: 'harmonydb_1' }])
  })

  test('a newer format is refused, and the tables of a subclass are not taken for one', async () => {
    const object = objectNamed('newer')
    await object('sql', 'CREATE TABLE harmonydb_visits (at)')
    await object('rows', 'batch', write)
    await object('sql', 'CREATE TABLE harmonydb_2 (key)')
    await expect(object('rows', 'get', 'a')).rejects.toThrow('VERSION_MISMATCH a newer version')
  })

  test('a row that SQLite refuses undoes its batch', async () => {
    const object = objectNamed('oversized')
    await object('rows', 'batch', write)
    await expect(object('oversized')).rejects.toThrow('SQLITE_TOOBIG')
    expect(await object('rows', 'getMany', ['a', 'b'])).toEqual(['old', null])
  })

  test('after a burst of ten seconds, writes keep to rowsPerSecondMax', async () => {
    const object = objectNamed('paced')
    expect(await object('pauses', 10, [99, 1, 20, 20, 1])).toEqual([0, 0, 100, 2000, 2000])
    expect(await object('pauses', null, [99, 1, 20])).toEqual([0, 0, 0])
  })

  test('a batch that has resolved outlasts a crash', async () => {
    const object = objectNamed('crash')
    await object('rows', 'batch', write)
    await cloud.restart()
    expect(await object('rows', 'get', 'a')).toBe('old')
  })
})

/**
 * Prepared transactions with parts in several spaces keep every rule of those with one part: with
 * the data at the home, which decides, and with the data in another space.
 */
import { nodeClock } from '../../platform/node/host.ts'
import type { Database, OpenTransaction, TransactionOptions } from '../../src/api/types.ts'
import { createDatabase } from '../../src/app/assembly/create-database.ts'
import { connectCore } from '../../src/kv/rpc/client.ts'
import type { RpcPort } from '../../src/kv/rpc/protocol.ts'
import { exposeCore } from '../../src/kv/rpc/service.ts'
import { openLoneCore } from '../support/lone-core.ts'
import { preparedSuite } from './prepared-suite.ts'

const here = async () => createDatabase(await openLoneCore())
const behindPort = async () => {
  const { port1, port2 } = new MessageChannel()
  exposeCore(port1 as unknown as RpcPort, async () => ({ core: await openLoneCore(), about: undefined }))
  const { core } = await connectCore(port2 as unknown as RpcPort, { request: {}, clock: nodeClock })
  return createDatabase(core)
}

/** An object with some properties in place of its own. */
const changed = <T extends object>(target: T, own: Partial<Record<keyof T, unknown>>): T =>
  new Proxy(target, {
    get(_, name) {
      const value: unknown = name in own ? own[name as keyof T] : Reflect.get(target, name, target)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })

/** Each transaction that is prepared has also read another space. */
function atHome(db: Database): Database {
  const begin = async (options?: TransactionOptions) => {
    const tx = await db.begin(options)
    const prepare: OpenTransaction['prepare'] = async as => {
      if (options?.readOnly !== true && options?.idempotencyKey === undefined) await tx.in(db.space('other')).get('n')
      return tx.prepare(as)
    }
    return changed(tx, { prepare })
  }
  return changed(db, { begin })
}

/** The data is in one space, and another one decides. */
function away(db: Database): Database {
  const home = db.space('home')
  const begin = async (options?: TransactionOptions) => {
    const whole = await home.begin(options)
    return changed(whole.in(db) as OpenTransaction, {
      prepare: (as: object) => whole.prepare(as),
      commit: () => whole.commit(),
      rollback: () => whole.rollback(),
      [Symbol.asyncDispose]: () => whole.rollback(),
    })
  }
  return changed(db, { begin, prepared: home.prepared })
}

preparedSuite('prepared transactions with a part in another space', async () => atHome(await here()), 'this')
preparedSuite('prepared transactions that another space decides', async () => away(await behindPort()), 'another')

/**
 * LOCAL2: which databases a core without the code of rooms opens, and that a refusal writes
 * nothing.
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import type { Database } from '../../../src/api/types.ts'
import { type Core, createDatabase, type LocalCore, openCore, openLocalCore } from '../../../src/index.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { replicaRow } from '../../../src/kv/rows/backup-rows.ts'
import type { Directory } from '../../../src/platform.ts'

const room = { room: 'hall', secret: 'a secret that is long enough' }
const refusal = { code: 'VALIDATION', message: expect.stringContaining("'harmonydb' instead of 'harmonydb/local'") }

/** Notes each call that changes a file. `rewrite` only makes the same bytes durable. */
function watched(directory: Directory, changes: string[]): Directory {
  const noting = <T extends object>(target: T): T =>
    new Proxy(target, {
      get(_, name: string) {
        const member = Reflect.get(target, name)
        if (typeof member !== 'function') return member
        return (...given: unknown[]) => {
          if (/^(write|append|remove|truncate|drop|erase|extend)/.test(name)) changes.push(name)
          if (!name.startsWith('open')) return member.apply(target, given)
          const [file, done] = given as [string, (result: object) => void]
          const onOpened = (result: { value?: object }) =>
            done({ ...result, value: result.value && noting(result.value) })
          return member.call(target, file, onOpened)
        }
      },
    })
  return noting(directory)
}

function world(seed: string) {
  const cluster = new SimulatedCluster(seed)
  const run = <T>(work: Promise<T>): Promise<T> => cluster.run(work)
  const changes: string[] = []
  const optionsOf = (process: SimulatedProcess) => {
    process.crash('kept')
    process.restart()
    const { platform, directory, rendezvous } = process
    return { platform, directory, storageKind: 'simulation', cacheBytes: 1 << 20, rendezvous: () => [rendezvous] }
  }
  const device = cluster.world.process('device')
  const openPeer = (process = device) => run(openLocalCore(optionsOf(process)))
  function openStore(): Promise<LocalCore> {
    const options = optionsOf(device)
    changes.length = 0
    return run(openCore({ ...options, directory: watched(options.directory, changes) }))
  }
  const openFriend = async () => createDatabase(await openPeer(cluster.world.process('friend')))
  return { cluster, run, changes, openPeer, openStore, openFriend }
}

type World = ReturnType<typeof world>

async function joinFriend({ run, openFriend }: World, db: Database): Promise<void> {
  await run(db.cluster.join({ ...room, bootstrap: true }))
  await run((await openFriend()).cluster.join({ ...room, bootstrap: false }))
}

const writeReplicaRow = (core: Core) =>
  core.write({
    ops: [{ type: 'put', key: replicaRow, value: encodeValue(1) }],
    checks: [],
    idempotencyKey: undefined,
    timeoutMs: 1000,
  })

const traces: Record<string, (w: World, db: Database, core: LocalCore) => Promise<unknown>> = {
  'is the only member of a room': ({ run }, db) => run(db.cluster.join({ ...room, bootstrap: true })),
  'has another member': joinFriend,
  'has left its room': async (w, db) => {
    await joinFriend(w, db)
    await w.run(db.cluster.leave())
  },
  'has a link': ({ run }, db) => run(db.cluster.share({ via: 'ws://localhost/signal' })),
  'has merged its data into a room': async ({ run, openFriend }, db) => {
    const friend = await openFriend()
    await run(friend.put('other', 1))
    await run(friend.cluster.join({ ...room, bootstrap: true }))
    await run(db.cluster.join({ ...room, bootstrap: false, onConflict: 'merge' }))
  },
  'has the copy of a hosted room': async ({ run }, _, core) => {
    await run(Promise.resolve(writeReplicaRow(core)))
    await run(core.checkpoint())
  },
}

for (const end of ['closed', 'killed'])
  test.each(Object.keys(traces))(`a database that %s, and was ${end}, is refused unchanged`, async trace => {
    const w = world(trace)
    const core = await w.openPeer()
    const db = createDatabase(core)
    await w.run(db.put('lamp', 3))
    await traces[trace]!(w, db, core)
    if (end === 'closed') await w.run(db.close())

    await expect(w.openStore()).rejects.toMatchObject(refusal)
    expect(w.changes).toEqual([])
    expect(await w.run(createDatabase(await w.openPeer()).get('lamp', { consistency: 'local' }))).toBe(3)
  })

test('the copy of a hosted room is refused, too, while it is only in the log', async () => {
  const w = world('young copy')
  await w.run(Promise.resolve(writeReplicaRow(await w.openPeer())))
  await expect(w.openStore()).rejects.toMatchObject(refusal)
})

test('a store and a peer open the same files in turn, until the peer joins a room', async () => {
  const w = world('in turn')
  await w.run(createDatabase(await w.openStore()).put('count', 1))
  expect(w.changes).not.toEqual([])
  await w.run(createDatabase(await w.openPeer()).add('count', 1))
  await w.run(createDatabase(await w.openStore()).add('count', 1))

  await w.run(createDatabase(await w.openPeer()).cluster.join({ ...room, bootstrap: true }))
  const friend = await w.openFriend()
  await w.run(friend.cluster.join({ ...room, bootstrap: false }))
  expect(await w.run(friend.get('count'))).toBe(3)
})

test('a store refuses the calls of rooms, whoever sends them, and has the status of a peer alone', async () => {
  const w = world('calls')
  const statusOf = (
    { cluster, members, holding, draftRooms, draftData, servers, movedRooms } = core.statusSnapshot(),
  ) => {
    const { health, role, room, level, voters, self, leader } = cluster
    const places = members.map(({ matchIndex, ...member }) => member)
    return {
      health,
      role,
      room,
      level,
      voters,
      self,
      leader,
      places,
      holding,
      draftRooms,
      draftData,
      servers,
      movedRooms,
    }
  }
  let core = await w.openPeer()
  await w.run(createDatabase(core).put('lamp', 3))
  const ofPeer = statusOf()
  core = await w.openStore()
  const db = createDatabase(core)
  expect(await w.run(db.get('lamp'))).toBe(3)
  expect(statusOf()).toEqual(ofPeer)

  const calls = [
    () => db.cluster.join(room),
    () => db.cluster.share({ via: 'ws://localhost/signal' }),
    () => core.recover(),
  ]
  for (const call of calls) await expect(w.run<unknown>(call())).rejects.toMatchObject(refusal)
  await w.run(db.put('lamp', 4))
})

/** What `harmonydb recover` says before it changes anything. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { nodeClock, nodeRandom } from '../../../platform/node/host.ts'
import { openDirectory } from '../../../platform/node/storage/directory.ts'
import { index } from '../../../src/base/ids.ts'
import { encodeConfiguration } from '../../../src/engine/raft/configuration.ts'
import { group0 } from '../../../src/engine/recovery/group-replay.ts'
import { closeStore, openStore, type Store, sole } from '../../../src/engine/recovery/store.ts'
import type { Completion, Directory, Done } from '../../../src/platform.ts'
import { runHere as harmonydb, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { idA } from '../network-kit.ts'

let folder: TemporaryFolder
let dir: string

beforeEach(() => {
  folder = temporaryFolder()
  dir = folder.in('db')
})
afterEach(() => folder.remove())

const result = <T>(start: (done: Completion<T>) => void): Promise<T> =>
  new Promise((resolve, reject) => start(made => (made.ok ? resolve(made.value) : reject(made.error))))
const finished = (start: (done: Done) => void): Promise<void> =>
  new Promise((resolve, reject) => start(error => (error === undefined ? resolve() : reject(error))))

/** Makes the peer one of two voters, which has not received the newest space yet. */
async function loseOther(): Promise<void> {
  const directory = await result<Directory>(done => openDirectory(dir, done))
  const platform = { clock: nodeClock, random: nodeRandom }
  const store = await result<Store>(done => openStore({ directory, platform, cacheBytes: 2 ** 22 }, done))
  const { wal, groups, restored, identity } = store
  const newest = groups.opened.map(({ restored: { group } }) => group).sort((a, b) => b - a)[0]!
  await finished(done => groups.remove(newest, done))
  const { lastIndex, termRuns, base } = restored.log
  wal.append({
    type: 'entry',
    group: group0,
    index: index(lastIndex + 1),
    term: termRuns.at(-1)?.term ?? base.term,
    kind: 2,
    data: encodeConfiguration({ ...sole(identity.id), voters: [identity.id, idA].sort() }),
  })
  await finished(done => closeStore(store, done))
}

test('without --yes it names the spaces that are kept and those that would be lost', async () => {
  const db = await openDatabase({ name: 'db', storage: { dir } })
  await db.put('k', 1)
  for (const name of ['kept', ['room', 41], ['room', 42]]) await db.space(name).put('k', 1)
  await db.close()
  await loseOther()
  for (const _ of [1, 2]) {
    const { status, out, err } = await harmonydb(['recover', dir])
    expect({ status, out }, err).toEqual({ status: 2, out: '' })
    expect(err).toContain(`other voters: ${idA}\n`)
    expect(err).toMatch(/^kept: .*the spaces \["kept"\] and \["room",41\]$/m)
    expect(err).toMatch(/^lost: the space \["room",42\]/m)
  }
  const { status, out, err } = await harmonydb(['recover', dir, '--yes', '--json'])
  expect(status, err).toBe(0)
  expect(JSON.parse(out).lostSpaces).toEqual([['room', 42]])
  expect((await harmonydb(['get', 'k', '--space', '["room",41]', '--dir', dir])).out).toBe('1\n')
})

test('without --yes it is refused, too, if there is nothing to recover', async () => {
  const db = await openDatabase({ name: 'db', storage: { dir } })
  await db.put('k', 1)
  await db.close()
  const { status, out, err } = await harmonydb(['recover', dir])
  expect({ status, out }).toEqual({ status: 2, out: '' })
  expect(err).toContain('the only member')
  expect(err).not.toContain('--yes')
})

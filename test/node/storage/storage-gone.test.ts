/** Files that vanish under an open database, and a process that runs out of descriptors. */
import fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { openGuestStore } from '../../../platform/node/guests/guest-store.ts'
import { createHost } from '../../../platform/node/hosting/create-host.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { hostKey } from '../../../tools/runs/hosts/machine.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder
let dir: string
let copy: string

beforeEach(() => {
  folder = temporaryFolder()
  dir = folder.in('app/data')
  copy = folder.in('copy')
  onTestFinished(() => folder.remove())
})

afterEach(() => void vi.restoreAllMocks())

const recursive = { recursive: true }
const lost = { code: 'STORAGE_LOST' }
const patience = { timeout: 40_000 }
const mutators = { note: (tx: Transaction, key: string) => tx.put(key, 1) }

async function opened() {
  const events: string[] = []
  const db = await openDatabase({
    name: 'db',
    storage: { dir },
    mutators,
    onEvent: ({ type }) => void events.push(type),
  })
  onTestFinished(() => db.close())
  return { db, events }
}

const filesIn = (path: string): string[] =>
  fs.readdirSync(path, { recursive: true, encoding: 'utf8' }).filter(name => fs.statSync(join(path, name)).isFile())

const removing = (form: RegExp) => (): void => {
  for (const name of filesIn(dir)) if (form.test(name)) fs.rmSync(join(dir, name))
}

function replace(): void {
  fs.rmSync(dir, recursive)
  fs.cpSync(copy, dir, recursive)
}

const takeCopy = (): void => fs.cpSync(dir, copy, recursive)

const mishaps = Object.entries<() => unknown>({
  'is removed': () => fs.rmSync(dir, recursive),
  'is renamed': () => fs.renameSync(dir, `${dir}.old`),
  'moves with its parent': () => fs.renameSync(folder.in('app'), folder.in('old')),
  'is replaced by a copy': replace,
  'gets the files of a copy': () => {
    for (const name of filesIn(copy)) fs.renameSync(join(copy, name), join(dir, name))
  },
  'is overwritten in place': () => {
    for (const name of filesIn(copy)) fs.writeFileSync(join(dir, name), fs.readFileSync(join(copy, name)))
    // A log is read back after a pause.
    return sleep(10)
  },
  'loses its logs': removing(/\.log$/),
  'loses its mark': removing(/harmonydb$/),
  'loses its lock': removing(/lock$/),
})

// Windows refuses most of these while the files are open.
describe.skipIf(process.platform === 'win32')('an open directory', () => {
  test.each([...mishaps, ['loses its pages', removing(/\.pages$/)] as const])(
    'that %s acknowledges no put',
    async (_, happen) => {
      const { db, events } = await opened()
      takeCopy()
      await db.put('before', 1)
      await happen()
      await expect(db.put('after', 1)).rejects.toMatchObject({ ...lost, message: expect.stringContaining(dir) })
      await expect(db.put('later', 1)).rejects.toMatchObject(lost)
      expect(events).toContain('error')
    },
  )

  test.each(mishaps)('that %s stores no draft, also at the second attempt', async (_, happen) => {
    const { db } = await opened()
    takeCopy()
    await db.mutate.note('before').committed
    await happen()
    for (const key of ['after', 'later']) await expect(db.mutate.note(key).kept).rejects.toMatchObject(lost)
  })

  test.each(mishaps)('of a guest that %s takes no record and no note', async (_, happen) => {
    const store = await openGuestStore(dir, directory => directory)
    onTestFinished(store.close)
    const { outbox, note } = await store.openOutbox('hall', 'ada')
    takeCopy()
    await outbox.noteAttempt(1)
    await happen()
    for (const serial of [2, 3]) await expect(outbox.noteAttempt(serial)).rejects.toMatchObject(lost)
    await expect(note.write('sent')).rejects.toMatchObject(lost)
  })

  test.each(mishaps)('of a host that %s acknowledges nothing', async (_, happen) => {
    const host = await createHost({ dir, key: hostKey, control: false, onError() {} })
    onTestFinished(() => host.close())
    const put = () => host.use('hall', db => db.put('key', 1))
    await host.rooms.create('hall')
    takeCopy()
    await host.rooms.create('porch')
    await put()
    await happen()
    await expect(put()).rejects.toMatchObject(lost)
    await expect(put()).rejects.toThrow()
    await expect(host.rooms.create('attic')).rejects.toThrow()
  })

  test('leaves the copy that has replaced it as it is', async () => {
    const { db } = await opened()
    takeCopy()
    await db.put('before', 1)
    replace()
    await db.close()
    const contentOf = (path: string) => filesIn(path).map(name => [name, fs.readFileSync(join(path, name), 'hex')])
    expect(contentOf(dir)).toEqual(contentOf(copy))
  })

  test('goes on beside other files, new times and hard links', async () => {
    const { db, events } = await opened()
    for (const name of filesIn(dir)) {
      fs.utimesSync(join(dir, name), 1, 1)
      fs.linkSync(join(dir, name), folder.in(name))
    }
    fs.writeFileSync(join(dir, 'readme'), '')
    await db.put('first', 1)
    fs.rmSync(join(dir, 'readme'))
    await db.put('second', 1)
    expect(events).not.toContain('error')
  })

  test('costs a put one stat while it is quiet, and still notices a removed file', async () => {
    const { db } = await opened()
    const stat = vi.spyOn(fs, 'statSync')
    await vi.waitFor(async () => {
      stat.mockClear()
      await db.put('key', 1)
      expect(stat).toHaveBeenCalledTimes(1)
    }, patience)
    removing(/\.pages$/)()
    await expect(db.put('key', 2)).rejects.toMatchObject(lost)
  })
})

test.each(['EMFILE', 'ENFILE'])('after %s, a database continues with all that it acknowledged', async code => {
  const { db, events } = await opened()
  await db.mutate.note('before').committed
  const opening = vi.spyOn(fs, 'openSync').mockImplementation(() => {
    throw Object.assign(new Error(code), { code })
  })
  let count = 0
  const fill = async (): Promise<void> => {
    for (; count < 100; count++) await db.put(['row', count], new Uint8Array(10_000))
  }
  await expect(fill()).rejects.toMatchObject({ code: 'QUOTA', message: expect.stringContaining('ulimit -n') })
  opening.mockRestore()
  await vi.waitFor(fill, patience)
  await db.mutate.note('after').committed
  expect(await db.scan({ prefix: 'row' }).toArray()).toHaveLength(100)
  expect(events).toContain('paused')
})

/**
 * The procedures of `docs/operate/operating.md` and of "Back up a host" in
 * `docs/operate/backup.md`, step by step. Each ends with a restore into an empty directory. The
 * bucket is a mock, and with `--deep` SeaweedFS.
 */

import fs, { cpSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { nameOf, newestFirst, registryFolder, roomFolder } from '../../../src/hosting/host/backup/names.ts'
import { hostBuildOf } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { strict } from '../../support/open-rules.ts'
import { startS3Mock } from '../backups/s3-mock.ts'
import { startSeaweed, usesSeaweed } from '../backups/seaweed.ts'
import { runHere } from '../cli-kit.ts'
import { current, eventually, Operator, rules, stepsIn } from './operator.ts'

const all = [0, 1, 2]
const covered = new Set<string>()
let service: { readonly endpoint: string; close(): unknown }

beforeAll(async () => {
  service = await (usesSeaweed ? startSeaweed() : startS3Mock())
}, 150_000)
afterAll(() => service.close())

/** @param title Begins with the heading of its section. */
function procedure(title: string, steps: (operator: Operator) => Promise<void>): void {
  covered.add(title.split(':')[0]!)
  test(`${title} (${usesSeaweed ? 'SeaweedFS' : 'mock'})`, { timeout: 120_000 }, async () => {
    const operator = new Operator(service.endpoint)
    onTestFinished(() => operator.close())
    await steps(operator)
    await operator.expectRestore()
  })
}

/** A time between two writes, and what the room `hall` has then. */
async function moment({ expected }: Operator) {
  await sleep(5)
  const at = new Date().toISOString()
  await sleep(5)
  return { at, steps: expected.get('hall')! }
}

async function objectsIn({ bucket }: Operator, folder: string) {
  const found = []
  for await (const saved of newestFirst(bucket, folder)) found.push(saved)
  return found
}

async function directoryOf({ host }: Operator, room: string): Promise<string> {
  const { id } = (await host.rooms.get(room))!
  return `0/rooms/${id.slice(0, 2)}/${id}`
}

procedure('Three hosts: restart one at a time, and start one of two that are down', async operator => {
  await operator.setUp(3)
  await operator.restartInTurn()
  await operator.stop([0, 1])
  await expect(stepsIn(operator.host, 'hall')).rejects.toMatchObject({ retryable: true })
  await operator.start([0])
})

procedure('Three hosts: replace each disk, and lose the directory of a room', async operator => {
  await operator.setUp(3)
  for (const path of ['0', '1', '2', await directoryOf(operator, 'idle')]) {
    const at = Number(path[0])
    await eventually(() => operator.metric('cell_rooms_behind')).toBe(0)
    await operator.stop([at])
    operator.lose(path)
    await operator.start([at])
  }
  await operator.expectRooms()
})

procedure('Three hosts: grow from one, and move a host to another address', async operator => {
  await operator.setUp(1)
  await operator.stop()
  operator.useCell()
  await operator.start(all)
  operator.listeners[0] = await operator.site.listen()
  operator.useCell()
  await operator.restartInTurn(all)
  await operator.expectUserToEnter()
})

for (const count of [1, 3] as const) {
  const hosts = all.slice(0, count)

  procedure(`Upgrade: HarmonyDB from the last release, on ${count}`, async operator => {
    operator.build = await hostBuildOf(lastRelease)
    await operator.setUp(count)
    operator.build = current
    await operator.restartInTurn()
    await operator.expectUserToEnter()
  })

  procedure(`Upgrade: HarmonyDB from 0.3, with all hosts stopped, on ${count}`, async operator => {
    await operator.putBack('0.3', count)
    await operator.expectRooms()
    await operator.expectUserToEnter()
  })

  procedure(`Roll the rules back: after a release with a new schema, on ${count}`, async operator => {
    const publish = (version: number, schemaVersion: number): void => {
      const notes = collection({
        key: 'id',
        migrations: emptyMigrations(schemaVersion),
        schema: z.object({ id: z.number() }),
      })
      operator.options = { ...operator.options, rules: { ...rules, version, collections: { notes } } }
    }
    publish(1, 1)
    await operator.setUp(count)
    publish(2, 2)
    await operator.restartInTurn()
    await operator.expectUserToEnter()
    await operator.stop([0])
    publish(1, 2)
    if (count === 1) await expect(operator.start()).rejects.toThrow('give the rules version 3')
    else {
      await operator.start([0], {}, 'outdated')
      expect(operator.site.errors.join()).toContain('give the rules version 3')
      await operator.stop([0])
    }
    publish(3, 1)
    await expect(operator.start()).rejects.toThrow('give "notes" version 3')
    if (count === 3) await operator.stop([0])
    publish(3, 3)
    await operator.start()
    await operator.restartInTurn(hosts.slice(1))
    await operator.expectUserToEnter()
    if (count === 3) return
    await operator.untilSaved()
    await operator.stop()
    operator.lose(0)
    await expect(operator.start([0], { restore: true, rules })).rejects.toThrow('give the rules version 4')
    await operator.start([0], { restore: true })
  })

  procedure(`Change the key: on ${count}`, async operator => {
    await operator.setUp(count)
    const [old, next] = [operator.keys[0]!, (await runHere(['host-key'])).out.trim()]
    for (const keys of [...(count === 3 ? [[old, next]] : []), [next, old], [next]]) {
      operator.keys = keys
      await operator.restartInTurn()
      await operator.untilSaved()
    }
  })

  procedure(`Restore a cell: to an earlier moment, on ${count}`, async operator => {
    await operator.setUp(count)
    const { at, steps } = await moment(operator)
    await operator.write()
    await operator.host.rooms.create('later')
    await operator.untilSaved()
    await operator.stop()
    operator.lose(...hosts)
    await expect(operator.start(hosts)).rejects.toThrow('--restore')
    await operator.stop()
    operator.options = { ...operator.options, restore: { at } }
    await operator.start(hosts)
    operator.expected.set('hall', steps)
    await operator.expectRooms()
    await operator.restartInTurn([0])
  })

  procedure(`Rebuild the register: on ${count}`, async operator => {
    await operator.setUp(count)
    const invitation = (await operator.run('invite', '--sub', 'ada', '--room', 'hall')).trim()
    await operator.stop()
    operator.lose(...hosts.map(at => `${at}/register`))
    await operator.run('rooms', 'rebuild-register', '--host-key-file', operator.keyFile())
    operator.useNewPrefix()
    await operator.start(hosts, { rules: { ...strict, version: 1, read: rules.read! } })
    await operator.expectUserToEnter(invitation)
  })
}

procedure('Upgrade: new rules, and a visit to each room', async operator => {
  await operator.setUp(1)
  operator.options = { rules: { ...rules, version: 2 } }
  await operator.restartInTurn()
  for await (const { name } of operator.host.rooms.list()) await operator.write(name)
  await operator.expectUserToEnter()
})

procedure('Set it up: add a backup to rooms that exist, and move it', async operator => {
  await operator.setUp(1)
  await operator.stop()
  await operator.start([0], { backup: undefined })
  await operator.write('idle')
  for (let moves = 0; moves < 2; moves++) {
    operator.useNewPrefix()
    await operator.restartInTurn()
  }
})

procedure('Set it up: keys that the bucket refuses are asked for again', async operator => {
  await operator.setUp(1)
  const { url, endpoint, ...keys } = operator.backup
  const expired = [{ ...keys, accessKeyId: 'expired' }]
  operator.options = { rules, backup: { url, endpoint, credentials: async () => expired.pop() ?? keys } }
  await operator.restartInTurn()
  await operator.untilSaved()
  expect(expired).toEqual([])
})

procedure('Verify the backup: find a lost object, and save all rooms again', async operator => {
  await operator.setUp(1)
  await operator.run('rooms', 'verify-backup')
  await operator.write('idle')
  await operator.untilSaved()
  const objects = await objectsIn(operator, roomFolder((await operator.host.rooms.get('idle'))!.id))
  await operator.bucket.delete(nameOf(objects.at(-1)!))
  const verified = await runHere(['rooms', 'verify-backup', '--dir', operator.folder.in('0')])
  expect(verified).toMatchObject({ status: 1, out: expect.stringContaining('idle') })
  await operator.run('rooms', 'take-over-backup')
  await operator.untilSaved()
  await operator.run('rooms', 'verify-backup')
})

procedure('When the bucket fails: writes go on, and are sent after a restart', async operator => {
  await operator.setUp(1)
  await operator.stop()
  await operator.start([0], { backup: { ...operator.backup, accessKeyId: 'revoked' } })
  await operator.write('idle')
  await eventually(() => operator.site.errors.join()).toContain('InvalidAccessKeyId')
  await eventually(() => operator.metric('backup_lag_seconds')).toBeGreaterThan(0)
  await operator.restartInTurn()
})

procedure('When the bucket fails: after a loss of objects, all rooms are saved again', async operator => {
  await operator.setUp(1)
  const folders = [registryFolder, ...(await operator.host.rooms.list()).map(({ id }) => roomFolder(id))]
  await operator.stop()
  for (const folder of folders)
    for (const saved of await objectsIn(operator, folder)) await operator.bucket.delete(nameOf(saved))
  await operator.start()
  await eventually(() => operator.site.errors).toContainEqual(expect.objectContaining({ code: 'CORRUPT' }))
})

procedure('One owner: take the backup back from a second host', async operator => {
  await operator.setUp(1)
  await operator.start([1], { restore: true })
  await operator.host.use('idle', db => db.put(['step', 0], 'of the second host'))
  await operator.stop([1])
  await operator.write()
  await eventually(() => operator.metric('backup_fenced')).toBe(1)
  await operator.run('rooms', 'take-over-backup')
})

procedure('One owner: restore in place of an old directory', async operator => {
  await operator.setUp(1)
  await operator.stop()
  cpSync(operator.folder.in('0'), operator.folder.in('1'), { recursive: true })
  await operator.start()
  await operator.write('idle')
  await operator.untilSaved()
  await operator.stop()
  await operator.start([1])
  await eventually(() => operator.metric('backup_fenced')).toBe(1)
  await operator.stop()
  await operator.start([2], { restore: true })
})

procedure('Restore a room: under another name, and after its deletion', async operator => {
  await operator.setUp(1)
  const { at, steps } = await moment(operator)
  await operator.write()
  expect(await operator.run('rooms', 'restore', 'hall', '--at', at, '--as', 'before')).toContain('timers paused')
  operator.expected.set('before', steps)
  await operator.run('timers', 'resume', '--room', 'before')
  expect(await operator.run('rooms', 'get', 'before')).not.toContain('timers paused')
  await operator.run('rooms', 'delete', 'idle')
  await operator.run('rooms', 'restore', 'idle')
})

procedure('Roll a room back: undo that, and replace a lost directory', async operator => {
  await operator.setUp(1)
  const early = await moment(operator)
  await operator.write()
  for (const { at, steps } of [early, await moment(operator)]) {
    await operator.run('rooms', 'restore', 'hall', '--at', at, '--replace')
    expect(await stepsIn(operator.host, 'hall')).toEqual(steps)
  }
  const directory = await directoryOf(operator, 'idle')
  await operator.stop()
  operator.lose(directory)
  await operator.start()
  await operator.run('rooms', 'restore', 'idle', '--replace')
})

procedure('Gaps: a restore fails, and a partial one ends before the gap', async operator => {
  await operator.setUp(1)
  const { steps } = await moment(operator)
  const folder = roomFolder((await operator.host.rooms.get('hall'))!.id)
  for (let objects = 0; objects < 2; objects++) await operator.write().then(() => operator.untilSaved())
  await operator.stop()
  await operator.bucket.delete(nameOf((await objectsIn(operator, folder))[1]!))
  operator.lose(0)
  await expect(operator.start([0], { restore: true })).rejects.toThrow('the last moment that can be restored')
  await operator.start([0], { restore: { partial: true } })
  operator.expected.set('hall', steps)
})

procedure('A full disk: delete a room, and the host is ready again', async operator => {
  await operator.setUp(1)
  const large = operator.folder.in(await directoryOf(operator, 'idle'))
  const free = fs.statfsSync(large)
  const full = { ...free, bavail: 0, bfree: 0 }
  const sizes = vi.spyOn(fs, 'statfsSync').mockImplementation(() => (fs.existsSync(large) ? full : free))
  onTestFinished(() => sizes.mockRestore())
  expect(operator.metric('ready')).toBe(0)
  await operator.run('rooms', 'delete', 'idle')
  operator.expected.delete('idle')
  expect(operator.metric('ready')).toBe(1)
})

test('each section of the pages has a procedure here, or has no steps', () => {
  // `deploy.test.ts` runs the files of the first, and `servers-alerts.test.ts` the second.
  const others = [
    'What a host needs',
    'Alerts for `serve`',
    'Alerts for a host',
    'Costs',
    'Metrics',
    'Capacity and scaling',
  ]
  const textOf = (name: string) => readFileSync(new URL(`../../../docs/operate/${name}.md`, import.meta.url), 'utf8')
  const pages = textOf('operating').concat(/^## Back up a host$(.*)/ms.exec(textOf('backup'))![1]!)
  const headings = [...pages.matchAll(/^##+ (.*)$/gm)].map(([, heading]) => heading)
  expect(headings.filter(heading => !covered.has(heading!) && !others.includes(heading!))).toEqual([])
})

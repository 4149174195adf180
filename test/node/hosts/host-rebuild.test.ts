/** `harmonydb rooms rebuild-register` on real directories, also those of release 0.3. */
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { createHost, type RoomInfo } from '../../../platform/node/hosting/entry.ts'
import { nextRules } from '../../released/board.ts'
import { boardDifferences, sentDifferences } from '../../released/board-content.ts'
import { hostKey, Site, secondHostKey, storedPorts, untilSaved } from '../../released/board-site.ts'
import { putFiles, readFixture } from '../../released/fixture.ts'
import type { StoredBoard } from '../../released/make-board.ts'
import { strict } from '../../support/open-rules.ts'
import { runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const current = { openDatabase, createHost }
let folder: TemporaryFolder
let site: Site

beforeEach(() => {
  folder = temporaryFolder()
  site = new Site(folder.path)
})
afterEach(() => site.close().finally(() => folder.remove()))

const start = (options = {}) => site.host(current, 'host', options)
const lose = (path: string): void => rmSync(folder.in(`host/${path}`), { recursive: true })
const pathOf = (id: string): string => `rooms/${id.slice(0, 2)}/${id}`
const registered = (rooms: readonly RoomInfo[]) => rooms.map(({ isAwake, ...room }) => room)

function rebuild({ key = hostKey, names = '' } = {}) {
  writeFileSync(folder.in('key'), key)
  writeFileSync(folder.in('names'), names)
  const files = ['--dir', folder.in('host'), '--host-key-file', folder.in('key'), '--names', folder.in('names')]
  return runHere(['rooms', 'rebuild-register', ...files])
}

function damage(): void {
  for (const name of readdirSync(folder.in('host/register')).filter(name => /\.(pages|log)$/.test(name))) {
    const path = folder.in(`host/register/${name}`)
    writeFileSync(path, readFileSync(path).fill(7))
  }
}

test.each(['lost', 'damaged'])('a %s register returns with all that changed while its rooms slept', async how => {
  let host = await start()
  for (const name of ['hall', 'deleted']) await host.rooms.create(name, { who: { id: 'ada' } })
  await host.close()
  host = await start({ key: [secondHostKey, hostKey] })
  await host.rooms.update('hall', { labels: { plan: 'free' }, limits: { bytes: Infinity }, timersPaused: true })
  await host.rooms.delete('deleted')
  const before = registered(await host.rooms.list())
  expect((await rebuild()).err).toContain('stop it first')
  await host.close()
  if (how === 'lost') for (const store of ['register', 'local']) lose(store)
  else damage()
  await expect(start()).rejects.toThrow('rebuild-register')
  expect((await rebuild()).err).toContain('wrong host key')
  await expect(start()).rejects.toThrow('rebuild-register')
  expect(await rebuild({ key: secondHostKey })).toEqual({ status: 0, out: `${before[0]!.id}\thall\n`, err: '' })
  expect(existsSync(folder.in('host/register.damaged'))).toBe(how === 'damaged')
  host = await start({ key: secondHostKey })
  expect([registered(await host.rooms.list()), host.stats().rooms]).toEqual([before, 1])
  expect(await host.use('hall', db => db.get('owner'))).toBe('ada')
})

test('an idle host is not ready once its register is gone', async () => {
  const host = await createHost({ dir: folder.in('host'), key: hostKey, onError: () => {} })
  lose('register')
  expect(host.stats().ready).toBe(false)
  await host.close()
})

test('a start with an older copy of the register names a room that it lacks', async () => {
  await (await start()).close()
  cpSync(folder.in('host/register'), folder.in('older'), { recursive: true })
  const host = await start()
  const { id } = await host.rooms.create('hall')
  await host.close()
  lose('register')
  cpSync(folder.in('older'), folder.in('host/register'), { recursive: true })
  const errors: string[] = []
  await start({ onError: (error: Error) => errors.push(error.message) })
  expect(errors).toContainEqual(expect.stringMatching(`${id}.*rebuild-register`))
})

test('HOST9: a name that is damaged, or that two rooms have, is left to the operator', async () => {
  const host = await start()
  const [old, shop] = [await host.rooms.create('hall'), await host.rooms.create('shop')]
  cpSync(folder.in(`host/${pathOf(old.id)}`), folder.in('old'), { recursive: true })
  await host.rooms.delete('hall')
  const { id } = await host.rooms.create('hall')
  await host.close()
  cpSync(folder.in('old'), folder.in(`host/${pathOf(old.id)}`), { recursive: true })
  const row = folder.in(`host/${pathOf(shop.id)}/.row`)
  writeFileSync(row, readFileSync(row, 'latin1').replace('shop', 'ship'), 'latin1')
  lose('register')
  expect((await rebuild()).err).toContain('Rooms without a name: 3')
  for (const [names, message] of [
    [`${id} hall\n${old.id} hall`, 'another room has that name'],
    [`${id} a/b`, 'the name of a room'],
    ['hall', 'line 1'],
    [`hall ${id}`, 'no room with the id'],
  ] as const)
    expect((await rebuild({ names })).err).toContain(message)
  expect((await rebuild({ names: `${id} hall\r\n${shop.id}\tshop\n` })).status).toBe(0)
  expect((await rebuild({ names: `${id} other` })).err).toContain('has the name "hall"')
  expect(await (await start()).rooms.list()).toMatchObject([
    { name: 'hall', id },
    { name: 'shop', id: shop.id },
    { name: `unnamed.${old.id}`, timersPaused: true },
  ])
})

test.each([false, true])('the rooms of 0.3 return to their devices; upgraded before: %s', async isUpgraded => {
  const stored: StoredBoard = readFixture('0.3', 'board')
  putFiles(folder.path, stored.files)
  if (isUpgraded) await (await start()).close()
  lose('register')
  const { id } = stored.rooms.find(({ name }) => name === 'home')!
  expect((await rebuild()).status).toBe(0)
  if (!isUpgraded) {
    lose('register')
    expect((await rebuild({ names: `${id} home` })).out).toContain(`${id}\thome`)
  }
  const listener = await site.listen(storedPorts.node)
  const host = await site.host(current, 'host', {}, listener)
  expect(await host.rooms.list()).toHaveLength(stored.rooms.length)
  await host.rooms.update('home', { timersPaused: false })
  const ada = await site.user(current, 'ada', listener)
  expect(await boardDifferences(ada)).toEqual([])
  expect(await sentDifferences(ada, 'ada')).toEqual([])
})

/** The result puts the copy back. */
function saved(path: string): () => void {
  const [own, copy] = [folder.in(`host/${path}`), folder.in(`saved/${path}`)]
  cpSync(own, copy, { recursive: true })
  return () => {
    rmSync(own, { recursive: true, force: true })
    cpSync(copy, own, { recursive: true })
  }
}

async function rebuildAfterLoss(): Promise<void> {
  for (const store of ['register', 'local']) lose(store)
  expect(await rebuild()).toMatchObject({ status: 0 })
}

test.each([
  ['visit rollback rebuild rebuild', 'ada'],
  ['visit rebuild rollback', 'ada'],
  ['visit restore rebuild', 'ada'],
  ['save rollback visit rollback oldRegister', 'ada'],
  ['save rollback visit oldDirectory rollback rollback rebuild', 'ROOM_CONFLICT'],
  ['save rollback visit oldRooms rebuild', 'ROOM_CONFLICT'],
  ['visit loseRoom rebuild create', 'ROOM_CONFLICT'],
])('a member follows a room that was replaced, and not one that was lost: %s', async (story, expected) => {
  const listener = await site.listen()
  let { backup } = await site.bucket()
  let host = await site.host(current, 'host', { backup }, listener)
  const create = () => host.rooms.create('home', { who: { id: 'ada' } })
  const { id } = await create()
  await host.rooms.create('other')
  const restart = async (meanwhile: () => unknown, restore = false): Promise<void> => {
    await untilSaved(host)
    await host.close()
    await meanwhile()
    if (!restore) ({ backup } = await site.bucket())
    host = await site.host(current, 'host', { backup, restore }, listener)
    await untilSaved(host)
  }
  const visit = async (): Promise<unknown> => {
    const db = await site.user(current, 'ada', listener)
    // A write returns when the replica has it.
    const owner = await db.put('visited', true).then(
      () => db.get('owner', { consistency: 'local' }),
      error => error.code,
    )
    await db.close()
    return owner
  }
  let putBack: (() => void)[] = []
  const steps: Record<string, () => unknown> = {
    visit,
    create,
    rollback: () => host.rooms.restore('home', { replace: true }),
    restore: () => restart(() => lose(''), true),
    rebuild: () => restart(rebuildAfterLoss),
    save: () => restart(() => (putBack = ['', 'rooms', 'register'].map(saved))),
    oldDirectory: () => restart(putBack[0]!),
    oldRooms: () => host.close().then(putBack[1]),
    oldRegister: () => restart(() => Promise.resolve(putBack[2]!()).then(() => rebuild())),
    loseRoom: () => host.close().then(() => lose(pathOf(id))),
  }
  for (const step of story.split(' ')) await steps[step]!()
  expect(await visit()).toBe(expected)
})

test.each([false, true])('the directories overrule an older register; a host ran on it: %s', async hasRun => {
  let host = await start()
  for (const name of ['changed', 'deleted', 'replaced']) await host.rooms.create(name)
  await host.close()
  const putBack = saved('register')
  const key = hasRun ? hostKey : secondHostKey
  host = await start({ key: [key, hostKey] })
  await host.rooms.update('changed', { labels: { plan: 'paid' } })
  for (const name of ['deleted', 'replaced']) await host.rooms.delete(name)
  for (const name of ['new', 'replaced']) await host.rooms.create(name, { who: { id: 'bob' } })
  const before = registered(await host.rooms.list())
  await host.close()
  putBack()
  if (hasRun) await (await start()).close()
  expect((await rebuild({ key })).err).toContain('"deleted"')
  host = await start({ key })
  expect([registered(await host.rooms.list()), host.stats().rooms]).toEqual([before, 3])
  expect(await host.use('replaced', db => db.get('owner'))).toBe('bob')
})

test('a room stays although the older register has it in creation', async () => {
  let putBack = (): void => {}
  const setUp = (): void => {
    putBack = saved('register')
  }
  const host = await start({ rules: { ...strict, version: 1, setUp } })
  const { id } = await host.rooms.create('hall')
  await host.close()
  putBack()
  await rebuild()
  expect(await (await start()).rooms.list()).toMatchObject([{ id }])
})

test('HOST3: a register that is up to date keeps a room whose directory is missing', async () => {
  const host = await start()
  const { id } = await host.rooms.create('hall')
  await host.rooms.create('shop')
  await host.close()
  lose(pathOf(id))
  expect((await rebuild()).out).toContain('hall')
})

test.each(['lost', 'older'])('HOST8: old rules are refused after the rebuild of a register that is %s', async how => {
  await (await start()).close()
  const putBack = saved('register')
  const listener = await site.listen()
  const host = await site.host(current, 'host', { rules: nextRules }, listener)
  await host.rooms.create('home')
  await (await site.user(current, 'ada', listener, { collections: nextRules.collections })).close()
  await host.close()
  const refusal = await start().catch(error => error.message)
  expect(refusal).toContain(`version ${nextRules.version} of the rules`)
  if (how === 'lost') lose('register')
  else putBack()
  await rebuild()
  await expect(start()).rejects.toThrow(refusal)
})

test('SAVE7: a rebuild does not pass off a part of a restore as the whole', async () => {
  const { backup, objects } = await site.bucket()
  const host = await start({ backup })
  await host.rooms.create('hall')
  const { id } = await host.rooms.create('shop')
  await untilSaved(host)
  await host.close()
  lose('')
  for (const [name, bytes] of objects) if (name.includes(id)) bytes.fill(7, bytes.length - 8)
  await expect(start({ backup, restore: true })).rejects.toMatchObject({ code: 'CORRUPT' })
  lose('register')
  expect((await rebuild()).err).toContain('has not ended')
})

/** Guests while owners come and go, links are made anew, and the room moves. */
import { randomBytes } from 'node:crypto'
import { cpSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { deleteDatabase } from '../../../platform/node/entry.ts'
import { codeOf } from '../../support/outcomes.ts'
import { refusal } from '../../support/refusal.ts'
import { startProxy } from '../../support/tcp-proxy.ts'
import { bundle, runText } from '../cli-kit.ts'
import { errorsOf, game, healthOf, local, mutators, shownBy, startRoom, startServer, withAddress } from './link-kit.ts'
import { knock } from './pipe-kit.ts'

test('GRANT9 without an owner, a new guest opens and shows nothing, and its drafts wait', async () => {
  const { ada, open, reopenAda } = await startRoom()
  const link = await ada.cluster.guestLink({ as: 'user', name: 'rita' })
  await ada.close()
  const rita = await open('rita', { link, mutators })
  const shown = shownBy(rita, 'title')
  const draft = rita.mutate.claim(1)
  await expect(rita.get('title', { timeoutMs: 100 })).rejects.toMatchObject(refusal('TIMEOUT', 'no owner of the room'))
  const { health, signalingDown } = rita.cluster.status()
  expect([health, signalingDown, shown]).toEqual(['no-quorum', undefined, []])
  const again = await reopenAda()
  await draft.committed
  expect(await again.get(['cell', 1])).toBe('invite:rita')
  await expect.poll(() => shown).toEqual(['Final'])
})

test('a guest goes on at another owner when its own closes', async () => {
  const { ada, full, open } = await startRoom({ role: 'server' })
  const link = await ada.cluster.guestLink({ as: 'user', name: 'rita' })
  const bob = await open('bob', { link: full, rules: game, role: 'learner' })
  await expect.poll((await knock(link)).keepers).toBe(2)
  // A guest chooses its first owner at random.
  let guest = await open('rita', { link, mutators })
  while (bob.cluster.guests().length === 0) {
    await guest.close()
    guest = await open('rita', { link, mutators })
    // With a copy, it opens before it has an owner.
    await guest.call['who']!()
  }
  const drafts = [1, 2, 3].map(cell => guest.mutate.claim(cell).committed)
  await bob.close()
  await Promise.all([...drafts, guest.call['claim']!(4)])
  expect(await ada.scan({ prefix: 'cell' }).toArray()).toMatchObject(Array(4).fill({ value: 'invite:rita' }))
})

test("GRANT9 an owner that vanishes amid a guest's first download leaves no partial room", async () => {
  const { ada, via, open, reopenAda } = await startRoom()
  const count = 200
  await ada.transaction(tx => {
    for (let at = 0; at < count; at++) tx.put(['photo', at], new Uint8Array(randomBytes(10_000)))
  })
  const proxy = await startProxy(Number(new URL(via).port))
  onTestFinished(() => proxy.close())
  const link = withAddress(await ada.cluster.guestLink({ as: 'reader' }), `ws://${proxy.address}/signal`)
  proxy.holdAfter(200_000)
  const opening = open('view', { link, mutators })
  await expect.poll(proxy.isHolding, { interval: 5 }).toBe(true)
  await ada.close()
  proxy.release()

  const view = await opening
  const shown: number[] = []
  const photos = view.live(
    [{ prefix: 'photo' }],
    async state => (await state.scan({ prefix: 'photo' }).toArray()).length,
  )
  photos.subscribe(length => length !== undefined && shown.push(length))
  await healthOf(view).toBe('no-quorum')
  expect(await codeOf(view.get(['photo', count - 1], { ...local, timeoutMs: 100 }))).toBe('TIMEOUT')
  expect(shown).toEqual([])
  await reopenAda()
  await expect.poll(() => shown).toEqual([count])
})

test.each([
  ['user', 'online'],
  ['user', 'offline'],
  ['visitor', 'online'],
  ['visitor', 'offline'],
] as const)("GRANT8 a %s's reissued link finds the copy and the drafts, %s", async (as, when) => {
  const { ada, open, reopenAda } = await startRoom()
  const first = await ada.cluster.guestLink({ as, name: 'rita' })
  const before = await open('rita', { link: first, mutators })
  await before.call['claim']!(1)
  await ada.cluster.revoke(first)
  await healthOf(before).toBe('left')
  expect(errorsOf(before)).toEqual([expect.stringMatching(/^UNAUTHORIZED: .*revoked/)])
  await before.mutate.claim(2).kept
  await before.close()

  const second = await ada.cluster.guestLink({ as, name: 'rita' })
  if (when === 'offline') await ada.close()
  const after = await open('rita', { link: second, mutators })
  expect([after.name, await after.get('title', local)]).toEqual([before.name, 'Final'])
  if (when === 'offline') expect(after.drafts.current).toHaveLength(1)
  const owner = when === 'offline' ? await reopenAda() : ada
  const author = await owner.get(['cell', 1])
  await expect.poll(() => owner.get(['cell', 2])).toBe(author)
  await expect(open('thief', { link: first })).rejects.toMatchObject(refusal('UNAUTHORIZED', 'revoked'))
})

test('a guest blames the server while that is down', async () => {
  const { ada, via, open } = await startRoom()
  const proxy = await startProxy(Number(new URL(via).port))
  onTestFinished(() => proxy.close())
  const link = withAddress(await ada.cluster.guestLink({ as: 'reader' }), `ws://${proxy.address}/signal`)
  const view = await open('view', { link, mutators })
  proxy.close()
  await expect.poll(() => view.cluster.status()).toMatchObject({ health: 'no-quorum', signalingDown: true })
  expect(await view.get('title', local)).toBe('Final')
  await expect(view.call['who']!(undefined, { timeoutMs: 100 })).rejects.toMatchObject(refusal('TIMEOUT', 'server'))
})

test('GRANT10 a guest that was told of a move gives nothing to a lost owner, also after a restart', async () => {
  const { ada: first, full, folder, open, reopenAda } = await startRoom()
  const options = { as: 'user', name: 'rita' } as const
  const link = await first.cluster.guestLink(options)
  await first.close()
  cpSync(folder.in('ada'), folder.in('lost'), { recursive: true })
  const ada = await reopenAda()
  const told = await open('rita', { link, mutators })
  await healthOf(told).toBe('ok')
  await ada.cluster.move()
  await healthOf(told).toBe('left')
  expect(errorsOf(told)).toEqual([expect.stringMatching(/^UNAUTHORIZED: the room has moved/)])
  await told.mutate.claim(1).kept
  await told.close()

  const [next] = await ada.cluster.guestLinks()
  expect([next!.id, next!.link === link]).toEqual(['invite:rita', false])
  await (await open('new phone', { link: next!.link })).call['claim']!(2)
  expect(await codeOf(ada.cluster.revoke(link))).toBe('ABSENT')
  await ada.close()

  const lost = await open('lost', { link: full, rules: game })
  const rita = await open('rita', { link, mutators })
  await healthOf(rita).toBe('left')
  expect([await rita.get('title', local), rita.drafts.current?.length]).toEqual(['Final', 1])
  await expect(rita.call['claim']!(3)).rejects.toMatchObject(refusal('UNAUTHORIZED', 'moved'))
  // The control: the lost device does serve a guest that was not told.
  await (await open('untold', { link, mutators })).mutate.claim(4).committed
  expect(await lost.scan({ prefix: 'cell' }).toArray()).toMatchObject([{ key: ['cell', 4] }])
  expect(lost.cluster.guests()).toMatchObject([{ connections: 1 }])
})

test('after a move, the holder of each link is the visitor that it was', async () => {
  const { ada, open } = await startRoom()
  const keyOf = (fill: number) =>
    crypto.subtle.importKey('raw', new Uint8Array(32).fill(fill), 'HKDF', false, ['deriveBits'])
  const idOn = async (device: string, name: string, more = {}) => {
    await using db = await open(device, { link: await ada.cluster.guestLink({ as: 'visitor', name }), ...more })
    await healthOf(db).toBe('ok')
    return db.cluster.status().guest!.id
  }
  const ids = async (fill: number) => [
    await idOn('kiosk', 'north'),
    await idOn('kiosk', 'south'),
    await idOn('phone', 'north'),
    await idOn('safe', 'north', { encryptionKey: await keyOf(1) }),
    await idOn('shared', 'north', { encryptionKey: await keyOf(fill) }),
  ]
  const before = await ids(1)
  expect(new Set(before).size).toBe(5)
  await ada.cluster.move()
  const after = await ids(2)
  expect(after.slice(0, 4)).toEqual(before.slice(0, 4))
  expect(before).not.toContain(after[4])
})

test('a visitor that was deleted does not come back from the folder of a former link', async () => {
  const { ada, open, folder } = await startRoom()
  const visit = async () => {
    await using db = await open('kiosk', { link: await ada.cluster.guestLink({ as: 'visitor' }) })
    await healthOf(db).toBe('ok')
    return { id: db.cluster.status().guest!.id, name: (db as unknown as { name: string }).name }
  }
  await visit()
  await ada.cluster.move()
  const { id, name } = await visit()
  await deleteDatabase({ name, storage: { dir: folder.in('kiosk') } })
  expect((await visit()).id).not.toBe(id)
})

test('a guest that comes just after a move is told at the old door', async () => {
  const { ada, open } = await startRoom()
  const link = await ada.cluster.guestLink({ as: 'visitor' })
  await ada.cluster.move()
  await healthOf(await open('late', { link })).toBe('left')
})

test('a process exits by itself once it has closed its owner and its guests', async () => {
  const { index } = await bundle()
  const { status, out, err } = await runText(`
    const { openRoom } = await import(${JSON.stringify(pathToFileURL(index).href)})
    const options = { storage: 'memory', onEvent() {} }
    const ada = await openRoom({ ...options, via: ${JSON.stringify(await startServer())}, witness: false })
    await ada.put('title', 'Final')
    const link = await ada.cluster.guestLink({ as: 'reader' })
    const [early, late] = [await openRoom({ ...options, link }), await openRoom({ ...options, link })]
    console.log(await early.get('title'), await late.get('title'))
    await early.close()
    await ada.close()
    await (await openRoom({ ...options, link })).close()
    await late.close()
    // A socket and its timer go on until its close frame is answered. Any other timer is a leak.
    const isWaiting = kind => process.getActiveResourcesInfo().includes(kind)
    while (isWaiting('TCPSocketWrap')) await new Promise(resolve => setImmediate(resolve))
    await new Promise(resolve => setImmediate(resolve))
    console.log(isWaiting('Timeout'))
  `)
  expect({ status, out, err }).toEqual({ status: 0, out: 'Final Final\nfalse\n', err: '' })
})

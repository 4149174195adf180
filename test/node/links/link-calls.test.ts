/** `guestLink`, `guestLinks` and `revoke`: each kind of link, and each error. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { collection, defineRules, openDatabase, openRoom } from '../../../platform/node/entry.ts'
import type { GuestLinkOptions } from '../../../src/api/types.ts'
import { systemRows } from '../../../src/engine/raft-group/system-rows.ts'
import { linkRow } from '../../../src/hosting/links/room-links.ts'
import { valuesOfRows } from '../../../src/kv/database/cluster/guest-access.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { blockedRow } from '../../../src/kv/rows/blocked-guests.ts'
import { codeOf, codeOfDraft } from '../../support/outcomes.ts'
import { refusal } from '../../support/refusal.ts'
import { runHere } from '../cli-kit.ts'
import { devices, game, healthOf, local, mutators, shownBy, startRoom, startServer } from './link-kit.ts'

const visitor = expect.stringMatching(/^visitor:[0-9a-f]{32}$/)

describe('the kinds of link', () => {
  test('without rules, a reader follows everything and changes nothing', async () => {
    const { ada, open } = await startRoom({ rules: undefined })
    const view = await open('view', { link: await ada.cluster.guestLink({ as: 'reader' }) })
    const shown = shownBy(view, 'title')
    await expect.poll(() => shown).toEqual(['Final'])
    const { version } = await ada.put('title', 'Replay')
    await expect.poll(() => shown).toEqual(['Final', 'Replay'])
    const writes = [view.put('title', 'x'), view.delete('title'), view.transaction(tx => tx.put('other', 1))]
    expect(await Promise.all(writes.map(codeOf))).toEqual(Array(3).fill('FORBIDDEN'))
    expect(await ada.scan().toArray()).toEqual([{ key: ['title'], value: 'Replay', version }])
  })

  test('a reader has no calls and no drafts, although the rules give them to visitors', async () => {
    const { ada, open } = await startRoom()
    const view = await open('view', { link: await ada.cluster.guestLink({ as: 'reader' }), mutators })
    expect([await codeOf(view.call['claim']!(1)), await codeOf(view.call['who']!())]).toEqual([
      'FORBIDDEN',
      'FORBIDDEN',
    ])
    expect(await codeOfDraft(view.mutate.claim(2))).toBe('FORBIDDEN')
    expect(await ada.scan({ prefix: 'cell' }).toArray()).toEqual([])
    expect(ada.cluster.guests()).toMatchObject([{ id: visitor }])
  })

  test("each device with a visitors' link is a visitor of its own, also after a restart", async () => {
    const { ada, open } = await startRoom()
    const link = await ada.cluster.guestLink({ as: 'visitor' })
    const [bob, cy] = [await open('bob', { link, mutators }), await open('cy', { link, mutators })]
    await Promise.all([bob.call['claim']!(1), cy.mutate.claim(2).committed])
    await expect(cy.call['claim']!(1)).rejects.toMatchObject(refusal('REFUSED', 'That cell is taken.'))
    expect(await codeOf(bob.put(['cell', 2], 'mine'))).toBe('FORBIDDEN')
    await bob.close()
    await (await open('bob', { link, mutators })).call['claim']!(3)
    const [first, second, third] = await ada.getMany([1, 2, 3].map(cell => ['cell', cell]))
    expect([first, second, third]).toEqual([visitor, visitor, first])
    expect(second).not.toBe(first)
  })

  test('a user has the name and the claims of the link on each device, and an owner stays a member', async () => {
    const { ada, open } = await startRoom({ mutators })
    const link = await ada.cluster.guestLink({ as: 'user', name: 'rita', claims: { role: 'referee' } })
    for (const name of ['laptop', 'phone'])
      expect(await (await open(name, { link })).call['who']!()).toMatchObject({
        id: 'invite:rita',
        claims: { role: 'referee' },
      })
    await ada.mutate.claim(1).committed
    await ada.put('title', 'No rule allows this')
    expect(await ada.get(['cell', 1])).toBe('member')
  })

  test('a guest cannot manage links or the room', async () => {
    const { ada, open } = await startRoom()
    const link = await ada.cluster.guestLink({ as: 'user', name: 'rita' })
    const { cluster } = await open('rita', { link })
    const calls = [cluster.guestLink({ as: 'reader' }), cluster.guestLinks(), cluster.share(), cluster.move()]
    calls.push(cluster.revoke(link) as never, cluster.revoke('invite:rita') as never)
    expect(await Promise.all(calls.map(codeOf))).toEqual(Array(6).fill('FORBIDDEN'))
  })

  test('equal options give the same link on each owner, and the list has the valid links', async () => {
    const { ada, full, open } = await startRoom()
    const bob = await open('bob', { link: full, rules: game })
    expect(await bob.cluster.guestLinks()).toEqual([])
    const all: GuestLinkOptions[] = [
      { as: 'visitor', name: 'ab' },
      { as: 'reader' },
      { as: 'user', name: 'r'.repeat(64), claims: { role: 'referee' } },
    ]
    const links = await Promise.all(all.map(options => ada.cluster.guestLink(options)))
    expect(await Promise.all(all.map(options => bob.cluster.guestLink(options)))).toEqual(links)
    await ada.cluster.revoke('invite:ab')
    expect(await bob.cluster.guestLinks()).toEqual([
      { id: 'invite:reader', as: 'reader', claims: {}, link: links[1] },
      { id: `invite:${'r'.repeat(64)}`, as: 'user', claims: { role: 'referee' }, link: links[2] },
    ])
  })

  test('a link opens the same database from a URL, a fragment or a route', async () => {
    const { ada, open } = await startRoom()
    const link = await ada.cluster.guestLink({ as: 'reader' })
    const names = new Set<string>()
    for (const before of ['', '#', '#/game/', 'https://app.example/?a=b#/game/']) {
      await using view = await open('view', { link: before + link })
      expect(await view.get('title')).toBe('Final')
      names.add(view.name)
    }
    expect([...names]).toEqual([expect.stringMatching(/^guest-[0-9a-f]{20}$/)])
    await ada.cluster.revoke(`https://app.example/#/game/${link}`)
    expect(await ada.cluster.guestLinks()).toEqual([])
  })

  test("the row of a link is in no export, and in no member's copy", async () => {
    const { ada, folder, open } = await startRoom()
    await ada.cluster.guestLink({ as: 'user', name: 'rita', claims: { role: 'canary' } })
    const bob = await open('bob', { link: await ada.cluster.guestLink({ as: 'visitor' }), mutators })
    // This row reaches the owner while Bob follows its changes.
    await ada.cluster.guestLink({ as: 'user', name: 'sam', claims: { role: 'canary' } })
    await ada.put('title', 'Replay')
    await expect.poll(() => bob.get('title', local)).toBe('Replay')
    const rows = [linkRow('invite:rita'), linkRow('invite:sam')]
    expect(rows[0]!.subarray(0, 3)).toEqual(systemRows.guestLinks.from)
    expect(await valuesOfRows(spaceRefOf(ada).database, rows)).toMatchObject(Array(2).fill({ as: 'user' }))
    expect(await valuesOfRows(spaceRefOf(bob).database, rows)).toEqual([undefined, undefined])
    for (const db of [ada, bob]) {
      await using copy = await openDatabase({ name: 'copy', storage: 'memory' })
      await copy.import(db.export())
      expect(await copy.get('title')).toBe('Replay')
      expect(await valuesOfRows(spaceRefOf(copy).database, rows)).toEqual([undefined, undefined])
    }
    await bob.close()
    const files = readdirSync(folder.in('bob'), { recursive: true, withFileTypes: true }).filter(one => one.isFile())
    const stored = Buffer.concat(files.map(({ parentPath, name }) => readFileSync(join(parentPath, name))))
    expect([stored.includes('Replay'), stored.includes('canary')]).toEqual([true, false])
  })
})

describe('VALIDATION', () => {
  test('for options that name no valid link, and nothing is made', async () => {
    const { ada } = await startRoom()
    const wrong: [unknown, string][] = [
      [undefined, 'as'],
      [{}, 'as'],
      [{ as: 'owner' }, 'as'],
      [{ as: 'reader', expiresInMs: 1 }, 'expiresInMs'],
      [{ as: 'user' }, 'name'],
      ...['a', 'a'.repeat(65), 'a\nb', 'a\ud800', 12].map((name): [unknown, string] => [
        { as: 'reader', name },
        'name',
      ]),
      [{ as: 'visitor', claims: { role: 'referee' } }, 'claims'],
      [{ as: 'user', name: 'rita', claims: { role: 1 } }, 'role'],
      [{ as: 'user', name: 'rita', claims: { role: 1n } }, 'JSON'],
      [{ as: 'user', name: 'rita', claims: { role: 'a'.repeat(40_000) } }, 'bytes'],
    ]
    for (const [options, text] of wrong)
      await expect(ada.cluster.guestLink(options as never)).rejects.toMatchObject(refusal('VALIDATION', text))
    expect(await ada.cluster.guestLinks()).toEqual([])
  })

  test('for a visitor or a user without rules', async () => {
    const { ada } = await startRoom({ rules: undefined })
    for (const as of ['visitor', 'user'] as const)
      await expect(ada.cluster.guestLink({ as, name: 'rita' })).rejects.toMatchObject(
        refusal('VALIDATION', 'needs rules'),
      )
  })

  test('for a reader or a visitor if the rules admit no visitors', async () => {
    const { ada } = await startRoom({ rules: defineRules({ version: 1, strict: true, access: 'member' }) })
    for (const as of ['reader', 'visitor'] as const)
      await expect(ada.cluster.guestLink({ as })).rejects.toMatchObject(refusal('VALIDATION', 'visitors: true'))
    expect(await ada.cluster.guestLink({ as: 'user', name: 'rita' })).toMatch(/^guest1_/)
  })

  test('in a room without a signalling server', async () => {
    const ada = await devices().open('ada', { via: [], witness: false })
    await expect(ada.cluster.guestLink({ as: 'reader' })).rejects.toMatchObject(
      refusal('VALIDATION', 'signalling server'),
    )
  })

  test('on a database that is not from openRoom', async () => {
    await using db = await openDatabase({ name: 'db', storage: 'memory' })
    await db.cluster.share({ via: await startServer() })
    for (const call of [() => db.cluster.guestLink({ as: 'reader' }), () => db.cluster.guestLinks()])
      await expect(call()).rejects.toMatchObject(refusal('VALIDATION', 'openRoom'))
  })

  test.each(
    Object.entries<unknown>({
      logins: { app: { issuer: 'https://login.example', audience: 'game', jwks: 'https://login.example/keys' } },
      authenticate: (): void => {},
      create: (): boolean => true,
      setUp: () => {},
      jobs: {},
      actions: {},
    }),
  )('from openRoom, for rules with %s', async (name, value) => {
    const rules = { ...game, [name]: value }
    await expect(openRoom({ storage: 'memory', via: [], witness: false, rules })).rejects.toMatchObject(
      refusal('VALIDATION', `rules.${name} is only for a host`),
    )
  })

  test('from openRoom, for other collections than those of the rules', async () => {
    const notes = collection({ schema: z.object({ id: z.string() }), key: 'id' })
    const rules = defineRules({ version: 1, strict: true, access: 'member', collections: { notes } })
    await expect(
      openRoom({ storage: 'memory', via: [], witness: false, rules, collections: { notes } }),
    ).rejects.toMatchObject(refusal('VALIDATION', 'collections'))
  })

  test('from share, for each option that asks for fewer rights, even if it is undefined', async () => {
    const { ada } = await startRoom()
    await using unshared = await openDatabase({ name: 'db', storage: 'memory' })
    const lesser = [{ as: 'reader' }, { as: undefined }, { access: 'guest' }, { access: undefined }, { claims: {} }]
    for (const options of [...lesser, { claims: undefined }, { role: 'learner' }])
      for (const { cluster } of [ada, unshared])
        await expect(cluster.share({ via: [], ...options } as never)).rejects.toMatchObject(
          refusal('VALIDATION', 'guestLink'),
        )
    expect(unshared.cluster.status().room).toBeUndefined()
  })

  test('for a guest link where a peer needs the full one, without repeating it', async () => {
    const { ada, folder } = await startRoom()
    const link = await ada.cluster.guestLink({ as: 'reader' })
    await using db = await openDatabase({ name: 'db', storage: 'memory' })
    for (const given of [link, `#/game/${link}`])
      await expect(db.cluster.join(given)).rejects.toMatchObject(refusal('VALIDATION', 'this is a guest link'))
    writeFileSync(folder.in('link'), link, { mode: 0o600 })
    for (const command of [['serve', '--dir', folder.in('cli'), '--port', '0'], ['doctor']]) {
      const { status, out, err } = await runHere([...command, '--link-file', folder.in('link')])
      expect([status === 0, err]).toEqual([false, expect.stringContaining('this is a guest link')])
      expect(out + err).not.toContain(link.slice(-30))
    }
  })

  test('for a link that is cut short, which creates no room', async () => {
    const { ada, via, open } = await startRoom()
    const link = (await ada.cluster.guestLink({ as: 'reader' })).slice(0, -3)
    await expect(open('view', { link, via, witness: false })).rejects.toMatchObject(refusal('VALIDATION', 'damaged'))
    await expect(ada.cluster.revoke(link)).rejects.toMatchObject(refusal('VALIDATION', 'damaged'))
  })
})

test('EXISTS for other terms under a name, until that link is revoked', async () => {
  const { ada } = await startRoom({ rules: { ...game, claims: z.record(z.string(), z.number()) } })
  const first = await ada.cluster.guestLink({ as: 'user', name: 'rita', claims: { a: 1, b: 2 } })
  expect(await ada.cluster.guestLink({ as: 'user', name: 'rita', claims: { b: 2, a: 1 } })).toBe(first)
  const other = { as: 'user', name: 'rita', claims: { a: 1 } } as const
  for (const options of [other, { as: 'reader', name: 'rita' } as const])
    expect(await codeOf(ada.cluster.guestLink(options))).toBe('EXISTS')
  await ada.cluster.revoke(first)
  const second = await ada.cluster.guestLink(other)
  expect(second).not.toBe(first)
  // The former link has ended already, so this must not end its successor.
  await ada.cluster.revoke(first)
  expect(await ada.cluster.guestLinks()).toMatchObject([{ link: second, claims: { a: 1 } }])
})

test('VERSION_MISMATCH if the server does not relay', async () => {
  const { ada } = await startRoom({ via: await startServer({ relay: false }) })
  await expect(ada.cluster.guestLink({ as: 'reader' })).rejects.toMatchObject(refusal('VERSION_MISMATCH', 'relays'))
  expect(await ada.cluster.guestLinks()).toEqual([])
})

test('ABSENT for the link of another room, and for an unknown id, which is blocked all the same', async () => {
  const { ada, via, open } = await startRoom()
  const other = await open('other', { via, witness: false })
  const [own, foreign] = [
    await ada.cluster.guestLink({ as: 'reader' }),
    await other.cluster.guestLink({ as: 'reader' }),
  ]
  expect([await codeOf(ada.cluster.revoke(foreign)), await codeOf(ada.cluster.revoke('invite:raeder'))]).toEqual([
    'ABSENT',
    'ABSENT',
  ])
  expect(await valuesOfRows(spaceRefOf(ada).database, [blockedRow('invite:raeder')])).toEqual([expect.any(Number)])
  await healthOf(await open('view', { link: own })).toBe('ok')
})

test('ABSENT for any id that no guest of a link can have, so no link outlives its revocation unnoticed', async () => {
  const { ada } = await startRoom()
  await ada.cluster.guestLink({ as: 'user', name: 'rita' })
  await ada.cluster.guestLink({ as: 'visitor', name: 'poster' })
  for (const id of ['user:rita', 'visitor:poster']) expect(await codeOf(ada.cluster.revoke(id))).toBe('ABSENT')
  expect(await codeOf(ada.cluster.revoke(`visitor:${'0a'.repeat(16)}`))).toBe('done')
})

test("VALIDATION from revoke for a URL without a guest link, such as one with the room's own", async () => {
  const { ada, full } = await startRoom()
  const revokeUrl = () => codeOf(ada.cluster.revoke(`https://app.example/#${full}`))
  expect(await revokeUrl()).toBe('VALIDATION')
  await ada.cluster.guestLink({ as: 'reader' })
  expect(await revokeUrl()).toBe('VALIDATION')
})

test('in a room without guest links, any id of an invitation can be revoked', async () => {
  const { ada } = await startRoom()
  expect(await codeOf(ada.cluster.revoke('invite:rita'))).toBe('done')
})

test('revoke finds a link anywhere in a URL, and takes no id of a user for one', async () => {
  const { ada } = await startRoom()
  for (const url of ['https://app.example/?room=LINK&lang=en', 'https://app.example/#/game/LINK/', 'app:LINK']) {
    await ada.cluster.revoke(url.replace('LINK', await ada.cluster.guestLink({ as: 'reader' })))
    expect(await ada.cluster.guestLinks()).toEqual([])
  }
  await using hosted = await openDatabase({ name: 'hosted', storage: 'memory' })
  await hosted.cluster.revoke('app:guest1_ada')
  await expect(hosted.cluster.revoke('https://app.example/#guest1_abc')).rejects.toMatchObject({ code: 'VALIDATION' })
})

test('GRANT4 an import ends no link, although its room had revoked one of that name', async () => {
  const [{ ada: former }, { ada, open }] = [await startRoom(), await startRoom()]
  await former.cluster.revoke(await former.cluster.guestLink({ as: 'reader' }))
  await former.put('title', 'Last year')
  const link = await ada.cluster.guestLink({ as: 'reader' })
  await ada.import(await new Response(former.export()).blob(), { replace: true })
  expect(await (await open('fan', { link })).get('title')).toBe('Last year')
})

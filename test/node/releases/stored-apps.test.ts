/**
 * What an application stored with an earlier release: documents, spaces, past versions, drafts,
 * backups and the data of a host. This build opens all of it, and continues.
 */
import { readFileSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import * as current from '../../../platform/node/entry.ts'
import { type App, app, collections } from '../../released/app.ts'
import {
  appDifferences,
  changeDocuments,
  documentDifferences,
  draftDifferences,
  pastDifferences,
  untilElected,
} from '../../released/app-content.ts'
import { startHost } from '../../released/builds.ts'
import { type Files, putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { localSignaling, openAlone, openMember, portRules, tokenOf } from '../../released/make-app.ts'
import { finish } from '../../released/unfinished.ts'
import { bundle, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

let folder: TemporaryFolder

afterEach(() => folder.remove())

/** With the document that release 0.2 has left out of this index. */
const redTeamOf = async (db: App): Promise<string[]> =>
  (await db.collections.people.find({ index: 'byTeam', eq: ['red'] })).map(({ id }) => id).sort()

describe.each(releasesWith('app'))('an application of release %s', release => {
  let files: Files | undefined

  beforeEach(() => {
    folder = temporaryFolder()
    files ??= readFixture<Files>(release, 'app')
    putFiles(folder.path, files)
  })

  test.each(['plain', 'encrypted'])('%s: documents, spaces and past versions are there', async name => {
    await using db = await openAlone(current, folder.path, name)
    expect(await appDifferences(db)).toEqual([])
    expect(await pastDifferences(db)).toEqual([])
    expect(await redTeamOf(db)).toEqual(['ada', 'bob', 'empty'])
    expect(await changeDocuments(db)).toEqual([])
    await db.close()
    await using again = await openAlone(current, folder.path, name)
    expect(await again.collections.people.get('heir')).toMatchObject({ skills: ['chess'] })
    expect(await pastDifferences(again)).toEqual([])
  })

  test('an encrypted store still needs its key', async () => {
    const opening = current.openDatabase({ name: 'encrypted', storage: { dir: folder.in('encrypted') } })
    await expect(opening).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })

  test('a migration and an index that were half done are finished', async () => {
    expect(await finish(current, folder.in('unfinished'))).toEqual([])
  })

  describe.each(['binary', 'jsonl'])('a backup as %s', format => {
    const backup = (name: string): Blob => new Blob([readFileSync(folder.in(`backups/${name}.${format}`))])

    test.each([false, true])('is imported with replace: %s', async replace => {
      await using db = await current.openDatabase({ name: 'copy', storage: 'memory', ...app })
      if (replace) await db.collections.people.insert({ id: 'replaced', mail: 'ada@example.com', team: 'red' })
      await db.import(backup('whole'), { replace })
      expect(await redTeamOf(db)).toEqual(['ada', 'bob', 'empty'])
      expect(await appDifferences(db)).toEqual([])
      expect(await changeDocuments(db)).toEqual([])
    })

    test('is verified and restored by the command line', async () => {
      const file = folder.in(`backups/whole.${format}`)
      expect(await runHere(['verify', file])).toMatchObject({ status: 0 })
      expect(await runHere(['restore', file, '--dir', folder.in('copy')])).toMatchObject({ status: 0 })
      await using db = await openAlone(current, folder.path, 'copy')
      expect(await appDifferences(db)).toEqual([])
    })

    test('of one space is imported into another', async () => {
      await using db = await current.openDatabase({ name: 'copy', storage: 'memory', collections })
      await db.space('other').import(backup('space'))
      expect(await documentDifferences(db.space('other'))).toEqual([])
    })
  })

  test('members of a room send their waiting drafts once, and keep refused ones', async () => {
    const signaling = localSignaling()
    await using a = await openMember(current, folder.path, 'a', { signaling })
    expect(a.drafts.current?.map(({ mutator }) => mutator)).toEqual(['book', 'note', 'hire', 'note'])
    await using b = await openMember(current, folder.path, 'b', { signaling })
    await using c = await openMember(current, folder.path, 'c', { signaling })
    for (const db of [a, b, c]) await untilElected(db)
    expect(await draftDifferences(a, 'a')).toEqual([])
    expect(await draftDifferences(c, 'c')).toEqual([])
    for (const db of [a, b, c]) expect(await appDifferences(db)).toEqual([])
    expect(await changeDocuments(b)).toEqual([])
  })

  test('a host admits guests under its ported rules, and a blocked guest stays blocked', async () => {
    // The refusal must leave the directory usable. One release shows that.
    if (release === '0.10') await expect(startHost(await bundle(), folder.in('host'))).rejects.toThrow('strict: true')
    await portRules(release, folder.in('host'))
    const host = await startHost(await bundle(), folder.in('host'))
    onTestFinished(async () => void (await host.stop('SIGKILL')))
    const visit = (sub: string) =>
      current.openDatabase({
        name: sub,
        storage: 'memory',
        cluster: { guest: host.guest, token: () => tokenOf(sub) },
        ...app,
      })
    await using guest = await visit('welcome')
    expect(await guest.get(['own', 'shop:welcome'])).toBe('kept')
    const orders = await guest.collections.orders.find({ index: 'byOwner', eq: ['shop:welcome'] })
    expect(orders).toEqual([{ id: 0, by: 'ada', owner: 'shop:welcome', item: 'desk' }])
    await guest.put(['own', 'shop:welcome'], 'changed')
    await expect(visit('blocked')).rejects.toMatchObject({
      code: 'UNAUTHORIZED',
      message: expect.stringContaining('blocked'),
    })
  })
})

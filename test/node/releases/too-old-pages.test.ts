/**
 * Pages and hosts with the real code of 0.10 beside this build. The page is refused, keeps its
 * pending drafts, and commits each once as soon as both ends are up to date.
 */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { DatabaseEvent } from '../../../platform/node/entry.ts'
import type { Board } from '../../released/board.ts'
import { decideEdits, leaveEdits, sentDifferences } from '../../released/board-content.ts'
import { Site } from '../../released/board-site.ts'
import { current, load } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

const refusal = { code: 'VERSION_MISMATCH', message: expect.stringContaining('more than one release') }
const pendingIn = ({ drafts }: Board) => drafts.current!.filter(({ state }) => state !== 'refused')
const hostRead = (db: Board) => db.get(['log', 'any'], { consistency: 'linearizable' })

describe.each(['guest', 'member'])('a %s', name => {
  async function start() {
    const folder = temporaryFolder()
    const site = new Site(folder.path)
    onTestFinished(() => site.close().finally(() => folder.remove()))
    const old = await load('0.10')
    const listener = await site.listen()
    const line = await site.line(listener, 0)
    const events: DatabaseEvent[] = []
    const onEvent = (event: DatabaseEvent): void => void events.push(event)
    const startOldHost = () => site.host(old, 'host', {}, listener)
    const oldHost = await startOldHost()
    await oldHost.rooms.create('home')
    return {
      site,
      old,
      line,
      oldHost,
      startOldHost,
      startNewHost: (dir = 'host') => site.host(current, dir, {}, listener),
      open: (build: typeof current) => site.user(build, name, { url: `http://${line.address}/db` }, { onEvent }),
      errors: () => events.flatMap(event => (event.type === 'error' ? [event.error] : [])),
      outdated: () => events.filter(({ type }) => type === 'outdated'),
    }
  }

  test('of 0.10 is refused by this host, and its drafts commit once after a reload', async () => {
    const { site, old, line, oldHost, startNewHost, open, errors } = await start()
    const page = await open(old)
    await decideEdits(page, name)
    // This draft takes effect, but the page does not learn that.
    line.dropAnswers()
    page.mutate.log({ list: 'unanswered', text: 'once' })
    await expect.poll(() => oldHost.use('home', db => db.get(['log', 'unanswered']))).toEqual(['once'])
    await oldHost.close()
    await leaveEdits(page, name)

    const host = await startNewHost()
    await expect.poll(errors).toContainEqual(expect.objectContaining(refusal))
    await expect(hostRead(page)).rejects.toMatchObject(refusal)
    expect(pendingIn(page)).toHaveLength(8)
    await page.close()
    // The first reload gets the old code from a cache.
    await expect(open(old).then(hostRead)).rejects.toMatchObject(refusal)
    expect(await host.use('home', db => db.get(['log', name]))).toEqual(['sent'])

    const reloaded = await open(current)
    expect(await sentDifferences(reloaded, name)).toEqual([])
    expect(await reloaded.get(['log', 'unanswered'])).toEqual(['once'])
    expect(site.errors).toEqual([])
  })

  test('of this build does not open at a host of 0.10, and keeps the drafts of its former code', async () => {
    const { old, oldHost, startOldHost, startNewHost, open, outdated } = await start()
    const before = await open(old)
    await decideEdits(before, name)
    await oldHost.close()
    await leaveEdits(before, name)
    await before.close()

    const restarted = await startOldHost()
    await expect(open(current)).rejects.toMatchObject(refusal)
    expect(outdated()).toHaveLength(1)
    expect(await restarted.use('home', db => db.get(['log', name]))).toEqual(['sent'])

    await restarted.close()
    await startNewHost()
    expect(await sentDifferences(await open(current), name)).toEqual([])
  })

  test('of this build that is open emits `outdated` at a host of 0.10, and its drafts wait', async () => {
    const { site, oldHost, startOldHost, startNewHost, open, outdated } = await start()
    await oldHost.close()
    cpSync(join(site.folder, 'host'), join(site.folder, 'updated'), { recursive: true })
    const updated = await startNewHost('updated')
    const page = await open(current)
    await decideEdits(page, name)
    await updated.close()
    await leaveEdits(page, name)

    const forgotten = await startOldHost()
    await expect.poll(outdated).toHaveLength(1)
    await expect(hostRead(page)).rejects.toMatchObject(refusal)
    expect(pendingIn(page)).toHaveLength(7)
    expect(await forgotten.use('home', db => db.get(['log', name]))).toBeUndefined()

    await forgotten.close()
    await startNewHost('updated')
    expect(await sentDifferences(page, name)).toEqual([])
  })
})

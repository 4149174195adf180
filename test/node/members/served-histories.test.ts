/** A member of `harmonydb serve --rules`, whose server gets an older directory. */
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { type Host, startHost } from '../../released/builds.ts'
import { bundle, temporaryFolder } from '../cli-kit.ts'

const rules = `export default { version: 1, strict: true, visitors: true, access: 'member', members: { write: 'allow' } }`

test('a member notices the fork, although the server has more commits than its copy', async () => {
  const folder = temporaryFolder()
  let host: Host | undefined
  onTestFinished(async () => {
    await host?.stop('SIGKILL')
    folder.remove()
  })
  mkdirSync(folder.in('host'))
  writeFileSync(folder.in('host/package.json'), '{ "type": "module" }')
  writeFileSync(folder.in('host/rules.js'), rules)
  const restart = async (between = (): void => {}): Promise<void> => {
    await host?.stop()
    between()
    // The member's copy belongs to the address.
    host = await startHost(await bundle(), folder.in('host'), '--port', host ? new URL(host.url).port : '0')
  }
  const enter = (name: string) =>
    openDatabase({
      name,
      storage: { dir: folder.in(name) },
      cluster: { guest: host!.guest },
      mutators: {},
      onEvent() {},
    })
  const write = async (name: string, commits: number): Promise<void> => {
    await using db = await enter(name)
    for (let at = 0; at < commits; at++) await db.put('seat', name)
    await expect.poll(() => db.get('seat', { consistency: 'local' })).toBe(name)
  }

  await restart()
  await write('ada', 1)
  await restart(() => cpSync(folder.in('host/data'), folder.in('older'), { recursive: true }))
  await write('ada', 2)
  await restart(() => {
    rmSync(folder.in('host/data'), { recursive: true })
    cpSync(folder.in('older'), folder.in('host/data'), { recursive: true })
  })
  await write('bob', 12)

  await using ada = await enter('ada')
  await expect(ada.get('seat', { consistency: 'linearizable' })).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  expect(await ada.get('seat', { consistency: 'local' })).toBe('ada')
})

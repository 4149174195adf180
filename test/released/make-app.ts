/**
 * Lets a released build write what the application of `app.ts` stores in Node:
 *
 *   plain, encrypted   a database that is alone, with past versions
 *   backups            both formats, of the whole database and of one space
 *   unfinished         background work of collections (`unfinished.ts`)
 *   room               three members. `a` and the encrypted `c` have waiting drafts
 *   host               a project for `serve --rules`, with what guests wrote, and a blocked guest
 */
import { createPrivateKey, sign } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { build as bundle } from 'esbuild'
import type { Signaling } from '../../src/api/types.ts'
import { type App, app, type Build, collections, encryptionKey, login, loginKey, room } from './app.ts'
import { decideDrafts, fillApp, leaveDrafts } from './app-content.ts'
import { createRoom, startHost } from './builds.ts'
import { roomOptions } from './content.ts'
import { releases } from './fixture.ts'
import { leaveUnfinished } from './unfinished.ts'

export async function openAlone({ openDatabase }: Build, folder: string, name: string): Promise<App> {
  const key = name === 'encrypted' ? { encryptionKey: await encryptionKey() } : {}
  return openDatabase({ name, storage: { dir: join(folder, name) }, history: {}, ...app, ...key })
}

export async function openMember(
  { openDatabase }: Build,
  folder: string,
  name: string,
  joining: { readonly signaling: Signaling; readonly bootstrap?: boolean },
): Promise<App> {
  const key = name === 'c' ? { encryptionKey: await encryptionKey() } : {}
  const cluster = { ...room, role: 'server', ...joining } as const
  return openDatabase({ name, storage: { dir: join(folder, 'room', name) }, history: {}, cluster, ...app, ...key })
}

export const localSignaling = (): Signaling => (roomOptions() as { signaling: Signaling }).signaling

export async function makeApp(build: Build, folder: string): Promise<void> {
  mkdirSync(join(folder, 'backups'), { recursive: true })
  for (const name of ['plain', 'encrypted']) {
    const db = await openAlone(build, folder, name)
    await fillApp(db)
    if (name === 'plain') await writeBackups(db, join(folder, 'backups'))
    await db.close()
  }
  await leaveUnfinished(build, join(folder, 'unfinished'))
  await makeRoom(build, folder)
}

async function writeBackups(db: App, folder: string): Promise<void> {
  for (const format of ['binary', 'jsonl'] as const)
    for (const [name, source] of Object.entries({ whole: db, space: db.space(['annex', 1]) })) {
      const bytes = await new Response(source.export({ format })).arrayBuffer()
      writeFileSync(join(folder, `${name}.${format}`), new Uint8Array(bytes))
    }
}

async function makeRoom(build: Build, folder: string): Promise<void> {
  const signaling = localSignaling()
  const members: App[] = []
  for (const name of ['a', 'b', 'c']) {
    const db = await openMember(build, folder, name, { signaling, bootstrap: name === 'a' })
    members.push(db)
    while (db.cluster.members().length < members.length) await sleep(20)
  }
  const [a, b, c] = members as [App, App, App]
  while (a.cluster.members().some(({ role }) => role !== 'voter')) await sleep(20)
  await fillApp(b)
  await decideDrafts(a, 'a', 1)
  await decideDrafts(c, 'c', 2)
  await Promise.all(members.map(db => db.close()))
  for (const name of ['a', 'c']) {
    const alone = await openMember(build, folder, name, { signaling: localSignaling() })
    await leaveDrafts(alone, name)
    await alone.close()
  }
}

/** A token of the application's login, issued in 2020 and valid for a century. */
export function tokenOf(sub: string): string {
  const key = createPrivateKey({ key: { ...loginKey, d: Buffer.alloc(32, 7).toString('base64url') }, format: 'jwk' })
  const claims = { iss: login.issuer, aud: login.audience, sub, iat: 1_600_000_000, exp: 4_800_000_000 }
  const signed = [{ alg: 'EdDSA' }, claims]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${signed}.${sign(null, Buffer.from(signed), key).toString('base64url')}`
}

/** The host has recorded a hash of this text. Rules usually import code that the page shares. */
const rulesFile = `import { defineRules } from 'harmonydb'
import { rules } from './app.js'

export default defineRules(rules)
`

async function writeAppCode(project: string): Promise<void> {
  const files = { absWorkingDir: import.meta.dirname, entryPoints: ['app.ts'], outfile: join(project, 'app.js') }
  await bundle({ ...files, bundle: true, format: 'esm', target: 'es2022', external: ['zod'] })
}

/** Whether the project `host` of this release has rules without `strict`, which a host refuses. */
const lacksStrict = (release: string): boolean => releases.indexOf(release) <= releases.indexOf('0.10')

/** Gives the project `host` of a release the ported rules, if it needs them. Its data stay. */
export async function portRules(release: string, project: string): Promise<void> {
  if (lacksStrict(release)) await writeAppCode(project)
}

/** @param visit Lets browsers use the host. */
export async function makeHost(
  { openDatabase }: Build,
  dist: string,
  project: string,
  visit: (guest: string) => Promise<void>,
): Promise<void> {
  const db = await openDatabase({ name: 'host', storage: { dir: join(project, 'data') }, collections })
  await db.collections.people.insert({ id: 'ada', mail: 'ada@example.com' })
  await db.close()
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(project, 'rules.js'), rulesFile)
  await writeAppCode(project)
  const cli = join(dist, 'node/cli.js')
  await createRoom(cli, project)
  const host = await startHost({ index: join(dist, 'node/index.js'), cli }, project)
  try {
    const member = await openDatabase({ name: 'member', storage: 'memory' })
    await member.cluster.join({ ...room, signaling: host.signal })
    for (const [id, sub] of ['welcome', 'blocked'].entries()) {
      const guest = await openDatabase({
        name: sub,
        storage: 'memory',
        cluster: { guest: host.guest, token: () => tokenOf(sub) },
        ...app,
      })
      await guest.put(['own', `shop:${sub}`], 'kept')
      await guest.collections.orders.insert({ id, by: 'ada', owner: `shop:${sub}`, item: 'desk' })
      await guest.close()
    }
    await member.cluster.revoke('shop:blocked')
    await member.cluster.leave()
    await member.close()
    await visit(host.guest)
  } finally {
    await host.stop()
    rmSync(join(project, 'node_modules'), { recursive: true })
  }
}

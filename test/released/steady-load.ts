/** Swaps the build of a host under the users of `steady-user.ts`, which run in Node or in pages. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build as bundle } from 'esbuild'
import type { TcpProxy } from '../support/tcp-proxy.ts'
import type { Site } from './board-site.ts'
import { type Entries, type HostBuild, startHost } from './builds.ts'
import { type SteadyUser, steadyRules } from './steady-user.ts'

export type User = Pick<SteadyUser, 'nextRound' | 'stop' | 'differences'>

/** The part of the option `cluster` that leads to the room. */
export type Address = { readonly host: string; readonly room: string } | { readonly guest: string }

export const hostKinds = ['createHost', 'serve'] as const

/** A build, for both kinds of host. */
export type HostCode = HostBuild & Entries

export interface SwappedHost {
  readonly address: Address
  /** Carries all connections of the users. */
  readonly line: TcpProxy
  /** Stops the host, and starts this code on the same directory. */
  swap(code: HostCode): Promise<void>
  stop(): Promise<unknown>
}

export const startSwapped = (kind: (typeof hostKinds)[number], site: Site, first: HostCode): Promise<SwappedHost> =>
  kind === 'serve' ? startServe(site, first) : startCreateHost(site, first)

async function startCreateHost(site: Site, first: HostBuild): Promise<SwappedHost> {
  const listener = await site.listen()
  const line = await site.line(listener, 0)
  const start = (build: HostBuild) => site.host(build, 'host', { rules: steadyRules }, listener)
  let host = await start(first)
  await host.rooms.create('home')
  return {
    address: { host: `http://${line.address}/db`, room: 'home' },
    line,
    async swap(build) {
      await host.close()
      host = await start(build)
    },
    stop: () => host.close(),
  }
}

async function startServe(site: Site, first: Entries): Promise<SwappedHost> {
  const project = join(site.folder, 'project')
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
  const stdin = {
    contents: "export { steadyRules as default } from './steady-user.ts'",
    resolveDir: import.meta.dirname,
  }
  await bundle({ stdin, outfile: join(project, 'rules.js'), bundle: true, format: 'esm', external: ['zod'] })
  let host = await startHost(first, project)
  const line = await site.line(host, 0)
  const { host: own, port } = new URL(host.guest)
  return {
    address: { guest: host.guest.replace(own, line.address) },
    line,
    async swap(entries) {
      await host.stop()
      host = await startHost(entries, project, '--port', port)
    },
    stop: () => host.stop(),
  }
}

export const nextRounds = (users: Readonly<Record<string, User>>): Promise<unknown> =>
  Promise.all(Object.values(users).map(user => user.nextRound()))

/** Stops the users, and returns what is wrong for each. */
export async function finish(users: Readonly<Record<string, User>>): Promise<string[]> {
  const named = Object.entries(users)
  const rounds = Object.fromEntries(await Promise.all(named.map(async ([name, user]) => [name, await user.stop()])))
  const found = named.map(async ([name, user]) => (await user.differences(rounds)).map(line => `${name}: ${line}`))
  return (await Promise.all(found)).flat()
}

/** The users work at the running host, and then at each later one. Each time, their line is cut. */
export async function workThrough(
  host: SwappedHost,
  later: readonly HostCode[],
  users: Readonly<Record<string, User>>,
): Promise<string[]> {
  for (const code of [undefined, ...later]) {
    if (code !== undefined) await host.swap(code)
    await nextRounds(users)
    const reconnected = host.line.nextConnection()
    host.line.cutAfter(3)
    await reconnected
    await nextRounds(users)
  }
  return finish(users)
}

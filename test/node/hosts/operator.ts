/** Runs hosts as the manual's operator does, and remembers what each room must contain. */

import { rmSync, writeFileSync } from 'node:fs'
import { expect } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { openBucket } from '../../../platform/node/hosting/buckets/open-bucket.ts'
import { createHost, type HostOptions } from '../../../platform/node/hosting/entry.ts'
import type { Rules } from '../../../src/index.ts'
import { type BoardHost, hostKey, type Listener, Site } from '../../released/board-site.ts'
import type { HostBuild } from '../../released/builds.ts'
import { type Files, putFiles, readFixture } from '../../released/fixture.ts'
import { s3Keys } from '../backups/s3-mock.ts'
import { runHere, temporaryFolder } from '../cli-kit.ts'

export const current = { openDatabase, createHost }
export const rules: Rules = {
  version: 1,
  strict: true,
  access: () => 'guest',
  authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
  read: () => [['step']],
}

export const eventually = (read: () => unknown): ReturnType<typeof expect.poll> =>
  expect.poll(read, { timeout: 45_000, interval: 50 })

export const stepsIn = (host: BoardHost, room: string): Promise<unknown[]> =>
  host.use(room, async db => (await db.scan({ prefix: ['step'] }).toArray()).map(({ value }) => value))

let prefixes = 0

export class Operator {
  readonly folder = temporaryFolder()
  readonly site = new Site(this.folder.path)
  readonly listeners: Listener[] = []
  /** Those that run, by their numbers. */
  readonly hosts = new Map<number, BoardHost>()
  /** The acknowledged writes of each room. */
  readonly expected = new Map<string, number[]>()
  /** These count from the next start of a host. */
  options: Partial<HostOptions> = { rules }
  keys = [hostKey]
  build: HostBuild = current
  backup
  private steps = 0

  constructor(endpoint: string) {
    this.backup = { url: '', endpoint, ...s3Keys }
    this.useNewPrefix()
  }

  get host(): BoardHost {
    return [...this.hosts.values()].at(-1)!
  }

  get bucket() {
    return openBucket(this.backup, {}, new AbortController().signal).bucket
  }

  useNewPrefix(): void {
    this.backup = { ...this.backup, url: `s3://bucket/app-${++prefixes}` }
  }

  useCell(): void {
    this.options = { ...this.options, cell: this.listeners.map(({ url }) => url) }
  }

  /** The room `idle` gets no further write, so only the procedure itself can save it again. */
  async setUp(count: 1 | 3): Promise<void> {
    await this.startFirst(count)
    for (const room of ['hall', 'idle']) {
      await this.host.rooms.create(room)
      await this.write(room)
    }
    await this.untilSaved()
  }

  /** Starts on the directories and the bucket that `setUp` has left with hosts of this release. */
  async putBack(release: string, count: 1 | 3): Promise<void> {
    const { files, objects } = readFixture<Record<1 | 3, { files: Files; objects: Files }>>(release, 'hosts')[count]
    putFiles(this.folder.path, files)
    // A host stores the name of its bucket.
    this.backup = { ...this.backup, url: `s3://bucket/stored-${count}` }
    for (const [name, bytes] of Object.entries(objects)) await this.bucket.put(name, bytes)
    for (const room of ['hall', 'idle']) this.expected.set(room, [++this.steps])
    await this.startFirst(count)
  }

  private async startFirst(count: 1 | 3): Promise<void> {
    for (let at = 0; at < 3; at++) this.listeners.push(await this.site.listen())
    if (count === 3) this.useCell()
    await this.start([0, 1, 2].slice(0, count))
  }

  /** Resolves when `/ready` of each answers with this state. */
  async start(numbers = [0], more: Partial<HostOptions> = {}, state: 'ready' | 'outdated' = 'ready'): Promise<void> {
    const options = { key: this.keys, backup: this.backup, control: this.build === current, ...this.options, ...more }
    for (const at of numbers) this.hosts.set(at, await this.site.host(this.build, `${at}`, options, this.listeners[at]))
    await Promise.all(numbers.map(at => this.hosts.get(at)!.started))
    const ask = async (at: number): Promise<string> => {
      const answer = await fetch(`${this.listeners[at]!.url}/ready`, { headers: { connection: 'close' } })
      return `${answer.status} ${(await answer.text()).includes(`"${state}":true`)}`
    }
    for (const at of numbers) await eventually(() => ask(at)).toBe(`${state === 'ready' ? 200 : 503} true`)
  }

  async stop(numbers = [...this.hosts.keys()]): Promise<void> {
    await Promise.all(numbers.map(at => this.hosts.get(at)!.close()))
    for (const at of numbers) this.hosts.delete(at)
  }

  async restartInTurn(numbers = [...this.hosts.keys()]): Promise<void> {
    for (const at of numbers) {
      await this.stop([at])
      await this.start([at])
      await this.write()
    }
  }

  lose(...paths: readonly (string | number)[]): void {
    for (const path of paths) rmSync(this.folder.in(`${path}`), { recursive: true })
  }

  /** Repeats the write while the room has no leader. */
  async write(room = 'hall'): Promise<void> {
    const step = ++this.steps
    await eventually(() => this.host.use(room, db => db.put(['step', step], step))).toBeDefined()
    this.expected.set(room, [...(this.expected.get(room) ?? []), step])
  }

  /** Runs a command for the first host, and returns its output. */
  async run(...args: readonly string[]): Promise<string> {
    const { status, out, err } = await runHere([...args, '--dir', this.folder.in('0')])
    expect(status, out + err).toBe(0)
    return out
  }

  keyFile(): string {
    writeFileSync(this.folder.in('host.key'), this.keys.join('\n'))
    return this.folder.in('host.key')
  }

  /** The greatest value among the hosts. */
  metric(name: string): number {
    const line = new RegExp(`^harmonydb_${name} (.*)$`, 'm')
    return Math.max(...[...this.hosts.values()].map(host => Number(line.exec(host.metrics())![1])))
  }

  async untilSaved(): Promise<void> {
    await eventually(() => this.metric('backup_unsent_rooms')).toBe(0)
  }

  async expectUserToEnter(token = 'ada'): Promise<void> {
    const cluster = { host: this.listeners[0]!.url, room: 'hall', token }
    await using db = await openDatabase({ name: 'page', storage: 'memory', cluster })
    expect((await db.scan({ prefix: ['step'] }).toArray()).map(({ value }) => value)).toEqual(this.expected.get('hall'))
  }

  async expectRooms(host = this.host): Promise<void> {
    const found = new Map<string, unknown[]>()
    for (const { name } of await host.rooms.list()) found.set(name, await stepsIn(host, name))
    expect(found).toEqual(this.expected)
  }

  /** A new host gets only the bucket and the first key. The old ones send nothing more for it. */
  async expectRestore(): Promise<void> {
    await this.write()
    await this.untilSaved()
    const { rules, backup = this.backup } = this.options
    await this.expectRooms(await this.site.host(current, 'new', { rules, backup, key: this.keys[0], restore: true }))
  }

  async close(): Promise<void> {
    await this.stop()
    await this.site.close()
    this.folder.remove()
  }
}

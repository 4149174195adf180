/**
 * A room with a witness, its owners and the holders of its guest links. Everybody adds *entries*,
 * each under a key of its own, so the version of that key tells when it was committed. The stage
 * records what passes through the doors, and what each guest gets.
 */
import { expect } from 'vitest'
import { z } from 'zod'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, DatabaseEvent, GuestLinkOptions, RoomOptions, Transaction } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { PeerId } from '../../../src/base/ids.ts'
import { RoomLinks } from '../../../src/hosting/links/room-links.ts'
import { defineRules } from '../../../src/index.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { decodeGuestLink, encodeToken, idOfName } from '../../../src/kv/encoding/guest-link.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { blockedRow } from '../../../src/kv/rows/blocked-guests.ts'
import { nextRow } from '../../../src/kv/rows/own-row.ts'
import type { Pipe, Rendezvous } from '../../../src/platform.ts'
import { RoomDevice } from '../rooms/room-device.ts'

const via = 'wss://signal.example/signal'
export const title = 'the final of the cup'
export const claims = { role: 'referee of the final' }

export interface Entry {
  readonly id: string
  /** How often it was added. */
  readonly times: number
  /** The version of the rules that have added it. 0 for an owner's own. */
  readonly rules: number
}

export interface StoredEntry extends Entry {
  readonly at: number
}

const keyOf = (id: string) => ['entry', id]
const idsIn = (text: string): string[] => text.match(/<entry \w+ \d+>/g) ?? []
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')

const rulesOf = (version: number) =>
  defineRules({
    version,
    strict: true,
    visitors: true,
    access: 'member',
    claims: z.object({ role: z.string().optional() }),
    calls: {
      add: {
        args: z.string(),
        async run(tx: Pick<Transaction, 'get' | 'put'>, id: string) {
          const { times = 0 } = (await tx.get<Entry>(keyOf(id))) ?? {}
          tx.put(keyOf(id), { id, times: times + 1, rules: version })
        },
      },
    },
  } as never) as NonNullable<RoomOptions['rules']>

export const codeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'done',
    error => (isHarmonyError(error) ? error.code : String(error)),
  )

abstract class Party {
  readonly name: string
  readonly device: RoomDevice
  /** Its events of the types `error` and `outdated`. */
  readonly alarms: DatabaseEvent[] = []
  /** Its sockets at doors. */
  readonly doors = new Set<object>()
  pipesOpened = 0
  /** Undefined while it is off, or opens. */
  current: Database | undefined
  protected readonly stage: Stage

  constructor(stage: Stage, name: string) {
    this.stage = stage
    this.name = name
    this.device = new RoomDevice(stage.cluster, name)
    this.device.interceptDoors = rendezvous => this.tap(rendezvous)
  }

  get db(): Database {
    return this.current!
  }

  get isFrozen(): boolean {
    return this.device.process.running && this.device.process.frozen
  }

  get health(): string | undefined {
    return this.current?.cluster.status().health
  }

  kill(cache: 'lost' | 'kept' = 'kept'): void {
    this.current = undefined
    this.device.crash(cache)
    this.doors.clear()
  }

  async close(): Promise<void> {
    await this.stage.cluster.run(this.db.close())
    this.kill()
  }

  /** It reaches nobody, and the server knows that it is gone. */
  goOffline(): void {
    this.stage.network.isolate(this.name)
    this.stage.network.signaling.setReachable(this.name, false)
  }

  goOnline(): void {
    this.stage.network.heal(this.name)
    this.stage.network.signaling.setReachable(this.name, true)
  }

  protected async openWith(options: RoomOptions): Promise<this> {
    this.kill()
    const onEvent = (event: DatabaseEvent): void => {
      if (event.type === 'error' || event.type === 'outdated') this.alarms.push(event)
    }
    this.current = await this.stage.cluster.run(this.device.openRoom({ ...options, onEvent }))
    return this
  }

  private tap(rendezvous: Rendezvous): Rendezvous {
    const { atServer } = this.stage
    const tapped = (pipe: Pipe): Pipe => ({
      medium: pipe.medium,
      messageBytesMax: pipe.messageBytesMax,
      listen: events => pipe.listen(events),
      bufferedBytes: lane => pipe.bufferedBytes(lane),
      close: reason => pipe.close(reason),
      send(lane, bytes) {
        atServer.push(textOf(bytes))
        pipe.send(lane, bytes)
      },
    })
    return {
      connect: (room, self, events) => {
        atServer.push(room, self, events.pass ?? '')
        const onPipe = (from: PeerId, pipe: Pipe) => events.onPipe!(from, tapped(pipe))
        const session = rendezvous.connect(room, self, { ...events, onPipe })
        this.doors.add(session)
        return {
          ...session,
          relay: session.relay && {
            ...session.relay,
            open: to => {
              this.pipesOpened++
              const pipe = session.relay!.open(to)
              return pipe && tapped(pipe)
            },
          },
          close: () => {
            this.doors.delete(session)
            session.close()
          },
        }
      },
    }
  }
}

export class Owner extends Party {
  /** The version of its rules. 0: it has none. */
  rules = 0

  /** Creates the room, if there is none yet. */
  async open(rules = this.rules): Promise<this> {
    const { stage } = this
    this.rules = rules
    const create = (tx: Transaction) => tx.put('title', title)
    await this.openWith({ link: stage.link, via, witness: true, create, ...(rules > 0 && { rules: rulesOf(rules) }) })
    stage.link ??= await stage.cluster.run(this.db.cluster.share())
    return this
  }

  async linkFor(options: GuestLinkOptions): Promise<string> {
    const link = await this.stage.cluster.run(this.db.cluster.guestLink(options))
    this.stage.guestLinks.add(link)
    return link
  }

  /** Returns the version of the commit that has revoked the link. */
  async revoke(link: string): Promise<number> {
    await this.stage.cluster.run(this.db.cluster.revoke(link))
    return this.revokedAt(link)
  }

  revokedAt(link: string): Promise<number> {
    return this.versionOf(blockedRow(idOfName(decodeGuestLink(link).name)))
  }

  async versionOf(row: Uint8Array): Promise<number> {
    return (await this.rows([row]))[0]!.at
  }

  add(): Promise<unknown> {
    const id = this.stage.newId(this.name)
    return this.db.put(keyOf(id), { id, times: 1, rules: 0 })
  }

  /** Those of these entries that the room has. */
  async entries(ids: Iterable<string>): Promise<StoredEntry[]> {
    const rows = await this.rows([...ids].map(id => encodeKey(keyOf(id))))
    return rows.flatMap(({ value, at }) => (value === undefined ? [] : { ...(value as Entry), at }))
  }

  private async rows(keys: readonly Uint8Array[]) {
    if (keys.length === 0) return []
    const reading = async () => spaceRefOf(this.db).database.getMany(keys, readDefaults)
    const reader = new EntryReader(await this.stage.cluster.run(reading))
    return keys.map(() => nextRow(reader))
  }
}

export class Guest extends Party {
  link = ''
  /** The messages that it has got, after decryption. */
  readonly got: string[] = []
  /** The ids of the entries in those. */
  readonly seen = new Set<string>()
  /** The ids of the entries that it has tried to add, and of those whose drafts were stored. */
  readonly tried: string[] = []
  readonly kept: string[] = []
  /** The titles that its live query has shown. */
  readonly shown: unknown[] = []

  constructor(stage: Stage, name: string) {
    super(stage, name)
    this.device.interceptAccess = access => ({
      ...access,
      openSocket: (url, events) =>
        access.openSocket(url, {
          ...events,
          onMessage: bytes => {
            this.got.push(textOf(bytes))
            for (const id of idsIn(textOf(bytes))) this.seen.add(id)
            events.onMessage(bytes)
          },
        }),
    })
  }

  async open(link = this.link): Promise<this> {
    this.link = link
    // Compression would hide texts from the laws.
    await this.openWith({ link, mutators: { add() {} } as never, compress: false })
    const live = this.db.live(['title'], async state => (await state.get('title')) ?? 'an empty room')
    live.subscribe(value => void (value !== undefined && this.shown.push(value)))
    return this
  }

  /** Whether an owner has told it that the room has moved. */
  get wasToldOfMove(): boolean {
    return this.alarms.some(event => event.type === 'error' && /has moved/.test(event.error.message))
  }

  call(timeoutMs = 10_000): Promise<string> {
    const { call } = this.db as unknown as { call: { add(id: string, options: object): Promise<unknown> } }
    return codeOf(call.add(this.newId(), { timeoutMs }))
  }

  /** Resolves with `done` once the draft is stored. */
  draft(): Promise<string> {
    const id = this.newId()
    const { mutate } = this.db as unknown as { mutate: { add(id: string): { kept: Promise<void> } } }
    return codeOf((async () => mutate.add(id).kept)().then(() => this.kept.push(id)))
  }

  /** A read that needs an owner. */
  read(timeoutMs = 10_000): Promise<string> {
    return codeOf(this.db.get('title', { consistency: 'linearizable', timeoutMs }))
  }

  /** The states of the drafts in its outbox. */
  drafts(): Promise<string[]> {
    let stop = (): void => {}
    const states = new Promise<string[]>(resolve => {
      stop = this.db.drafts.subscribe(drafts => drafts && resolve(drafts.map(({ state }) => state)))
    })
    return this.stage.cluster.run(states).finally(stop)
  }

  private newId(): string {
    this.tried.push(this.stage.newId(this.name))
    return this.tried.at(-1)!
  }
}

export class Stage {
  readonly cluster: SimulatedCluster
  readonly owners: Owner[] = []
  readonly guests: Guest[] = []
  /** The link with all rights. Undefined until the first owner has opened. */
  link: string | undefined
  readonly guestLinks = new Set<string>()
  /** All that the server has got at its doors. */
  readonly atServer: string[] = []
  private ids = 0

  private constructor(seed: number | string) {
    this.cluster = simulate(seed)
  }

  static async open(seed: number | string): Promise<Stage> {
    const stage = new Stage(seed)
    await stage.cluster.addWitness()
    return stage
  }

  get network() {
    return this.cluster.world.network
  }

  newId(author: string): string {
    return `<entry ${author} ${++this.ids}>`
  }

  /** @param rules Their version. 0: it has none. */
  owner(name: string, rules: number): Promise<Owner> {
    this.owners.push(new Owner(this, name))
    return this.owners.at(-1)!.open(rules)
  }

  guest(name: string, link: string): Promise<Guest> {
    this.guests.push(new Guest(this, name))
    return this.guests.at(-1)!.open(link)
  }

  async until(what: string, holds: () => boolean | Promise<boolean>, limitMs = 60_000): Promise<void> {
    const { cluster } = this
    for (const endMs = cluster.nowMs + limitMs; !(await holds()); await cluster.advance(50))
      if (cluster.nowMs > endMs) throw new Error(`not within ${limitMs} ms: ${what}`)
  }

  /** GRANT1 */
  expectSecretsKept(link = this.link!): void {
    const room = decodeLink(link)
    const links = new RoomLinks(room)
    const ofOwners = [room.room, room.secret, links.passOf('users'), links.passOf('crowd')]
    const forms = [
      ...ofOwners,
      ...ofOwners.filter(one => /^[0-9a-f]+$/.test(one)).map(hex => textOf(Buffer.from(hex, 'hex'))),
    ]
    const ofLinks = [...this.guestLinks].map(one => textOf(Buffer.from(one.replace('guest1_', ''), 'base64url')))
    const ofGuests = [...ofLinks, ...this.guests.flatMap(({ got }) => got)].join()
    expect(
      forms.filter(one => ofGuests.includes(one)),
      'GRANT1: guests have got',
    ).toEqual([])
    const tokens = [...this.guestLinks].map(decodeGuestLink).flatMap(one => [encodeToken(one), textOf(one.mac)])
    const atServer = this.atServer.join()
    const known = [title, '<entry ', claims.role, room.secret, ...tokens].filter(one => atServer.includes(one))
    expect(known, 'GRANT1: the server has got').toEqual([])
  }
}

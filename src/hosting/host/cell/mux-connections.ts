/**
 * Dials, authenticates and reconnects the connections from this host to the other two of its cell.
 * Each pair of hosts has one, which is multiplexed: it carries the messages of all rooms. All hosts
 * get the same list of addresses, so a host first finds out which one is its own.
 *
 * MUX5  A connection begins with a Noise handshake whose key comes from the host key. With a list
 *       of keys, the dialling host tries each in turn, and the other accepts all. The hello can be
 *       replayed, so nothing follows from it before the dialling host has proved the new keys.
 * MUX6  A caller without the host key gets no byte, and costs a few hashes. At most `strangersMax`
 *       connections are unproven, each for `handshakeMsMax`. The oldest gives way.
 * MUX7  A host that does not know its address dials all. It learns the address when it meets
 *       itself, when another host dials it, or when all others have answered. After that, the lower
 *       address connects to the higher one. A newer multiplexed connection replaces an older one.
 * MUX8  While a host moves, two lists differ in one address. The host that the other one does not
 *       list connects, so the higher address dials too, to learn the list. It is accepted in place
 *       of the address that its own list lacks, unless a host is linked at that address.
 * MUX9  A host that is too old is refused in the handshake (LEVEL9), and both hosts report it.
 */

import { assert } from '../../../base/assert.ts'
import { backoffMs } from '../../../base/backoff.ts'
import { type ErrorCode, HarmonyError } from '../../../base/errors.ts'
import { buildLevel, oldestLevel, outdatedText } from '../../../base/levels.ts'
import { randomBytes } from '../../../base/random.ts'
import { encodeText } from '../../../base/text.ts'
import { initiate, noiseKeyBytes, respond } from '../../../engine/mesh/paths/noise.ts'
import { randomId } from '../../../engine/recovery/store.ts'
import type { Cancel, Clock, Random } from '../../../platform.ts'
import { type CellSocket, MuxConnection, type MuxEvents, Seals, type SocketEvents } from './mux-connection.ts'
import { type Answer, decodeAnswer, decodeHello, encodeAnswer, encodeHello, type Hello } from './wire.ts'

/** Opens a connection to the host at this address. Messages wait until it is open. */
export type Dial = (address: string, events: SocketEvents) => CellSocket

export interface MuxDeps extends MuxEvents {
  readonly clock: Clock
  readonly random: Random
  /** The addresses of all hosts, sorted, including this one's. */
  readonly addresses: readonly string[]
  /** 32 bytes for each host key. */
  readonly keys: readonly Uint8Array[]
  readonly dial: Dial
  onLinked(mux: MuxConnection): void
  report(error: HarmonyError): void
}

const prologue = encodeText('harmonydb cell')
const nothing = new Uint8Array(0)
const strangersMax = 64
const handshakeMsMax = 5000
const retryMs = (failures: number): number => backoffMs({ minMs: 50, maxMs: 1000 }, failures)
/** Hosts start one after the other, so this many failures to connect are not reported. */
const failuresUntold = 12

/** A connection during its handshake. */
class Greeting implements SocketEvents {
  next: SocketEvents
  readonly socket: CellSocket
  private readonly cancel: Cancel
  private onFailed: ((reason: string) => void) | undefined

  constructor(clock: Clock, open: (events: SocketEvents) => CellSocket, onFailed: (reason: string) => void) {
    this.onFailed = onFailed
    this.next = { onMessage: () => {}, onClose: () => {} }
    this.socket = open(this)
    this.cancel = clock.after(handshakeMsMax, () => this.fail('it does not answer'))
  }

  expect(onMessage: (bytes: Uint8Array) => void): void {
    this.next = { onMessage, onClose: reason => this.fail(reason) }
  }

  /** The multiplexed connection gets all further events. Without one, the connection is closed. */
  finish(mux?: MuxConnection): void {
    this.cancel()
    this.onFailed = undefined
    this.next = mux ?? { onMessage: () => {}, onClose: () => {} }
    if (mux === undefined) this.socket.close()
  }

  fail(reason: string): void {
    const { onFailed } = this
    if (onFailed === undefined) return
    this.finish()
    onFailed(reason)
  }

  onMessage(bytes: Uint8Array): void {
    this.next.onMessage(bytes)
  }

  onClose(reason: string): void {
    this.next.onClose(reason)
  }
}

export class MuxConnections {
  /** The own address, once it is known. */
  self: string | undefined
  readonly linked = new Map<string, MuxConnection>()
  private readonly deps: MuxDeps
  private readonly run: string
  /** Addresses at which another process has answered. */
  private readonly others = new Set<string>()
  /** For each address the attempt that runs, or the pause before the next. */
  private readonly dials = new Map<string, Greeting | Cancel>()
  private readonly strangers = new Set<Greeting>()
  /** MUX9: the addresses at which the last process was too old. */
  private readonly outdated = new Set<string>()
  private readonly told = new Set<string>()
  /** MUX8: the linked host that this one does not list, and the address whose place it has. */
  private moved: { readonly address: string; readonly replaces: string } | undefined
  private isClosed = false

  constructor(deps: MuxDeps) {
    this.deps = deps
    this.run = randomId(deps.random)
  }

  /** Dials every address that should be dialled, and ends the pauses. */
  dialAll(): void {
    for (const address of this.deps.addresses) {
      const dial = this.dials.get(address)
      if (dial instanceof Greeting) continue
      dial?.()
      this.dial(address, 0)
    }
  }

  accept(socket: CellSocket): SocketEvents {
    const forget = (): void => void this.strangers.delete(greeting)
    const greeting: Greeting = new Greeting(this.deps.clock, () => socket, forget)
    const [oldest] = this.strangers.add(greeting)
    if (this.isClosed || this.strangers.size > strangersMax) oldest?.fail('')
    if (!this.isClosed) greeting.expect(bytes => this.answer(greeting, bytes))
    return greeting
  }

  close(): void {
    this.isClosed = true
    for (const dial of this.dials.values()) dial instanceof Greeting ? dial.finish() : dial()
    for (const greeting of this.strangers) greeting.finish()
    for (const mux of [...this.linked.values()]) mux.end('this host has closed')
  }

  private dial(to: string, failures: number): void {
    const { self, run, deps } = this
    const { clock, random, keys, addresses } = deps
    this.dials.delete(to)
    if (this.isClosed || this.linked.has(to) || (self === undefined ? this.others.has(to) : to === self)) return
    const hello = encodeHello({ level: buildLevel, run, from: self ?? '', to, addresses })
    const psk = keys[failures % keys.length]!
    const initiation = initiate({ prologue, psk }, randomBytes(random, noiseKeyBytes), hello)
    const retry = (reason: string): void => {
      if (failures === failuresUntold && to !== this.moved?.replaces && !this.outdated.has(to))
        deps.report(unreachable(to, reason))
      const again = (): void => this.dial(to, failures + 1)
      this.dials.set(to, clock.after(retryMs(failures), again))
    }
    const greeting = new Greeting(clock, events => deps.dial(to, events), retry)
    this.dials.set(to, greeting)
    greeting.socket.send(initiation.message)
    greeting.expect(bytes => {
      const finished = initiation.finish(bytes)
      const answer = finished && decodeAnswer(finished.payload)
      if (finished === undefined || answer === undefined) return greeting.fail('it has not proved the host key')
      if (answer.isRefusal)
        this.reportOnce('VERSION_MISMATCH', `the host ${to} has a much newer HarmonyDB: ${updateAdvice('this')}`)
      if (answer.isRefusal || this.refuses(to, answer)) return greeting.fail('one of the two hosts must be updated')
      this.outdated.delete(to)
      const obstacle = self === undefined ? undefined : whyNotConnect(self, to, answer.addresses)
      if (obstacle !== undefined) return greeting.fail(obstacle)
      const seals = new Seals(finished.session)
      greeting.socket.send(seals.seal(nothing))
      if (self !== undefined && answer.run === run) return greeting.fail(`it leads to this host, which is ${self}`)
      this.dials.delete(to)
      if (self !== undefined) return this.link(to, greeting, seals)
      greeting.finish()
      if (answer.run !== run) this.others.add(to)
      const left = answer.run === run ? [to] : deps.addresses.filter(address => !this.others.has(address))
      if (left.length === 1) this.self ??= left[0]
      if (this.self !== undefined) this.dialAll()
    })
  }

  private answer(greeting: Greeting, bytes: Uint8Array): void {
    const { keys, random, addresses } = this.deps
    const invitation = keys.map(psk => respond({ prologue, psk }, bytes)).find(one => one !== undefined)
    const hello = invitation && decodeHello(invitation.payload)
    const isRefusal = hello !== undefined && hello.level < oldestLevel
    const reply = encodeAnswer({ isRefusal, level: buildLevel, run: this.run, addresses })
    const answered = hello && invitation?.answer(randomBytes(random, noiseKeyBytes), reply)
    if (hello === undefined || answered === undefined) return greeting.fail('')
    const seals = new Seals(answered.session)
    greeting.socket.send(answered.message)
    if (isRefusal) return greeting.fail('')
    greeting.expect(proof => {
      if (seals.open(proof) === undefined) return greeting.fail('')
      this.strangers.delete(greeting)
      if (this.admits(hello) && hello.from !== '' && hello.run !== this.run)
        this.link(hello.from, greeting, seals, this.replacedBy(hello))
      else greeting.finish()
      // A host that has just started waits for no pause of this one.
      if (hello.run !== this.run && this.self === hello.to) this.dialAll()
    })
  }

  /** MUX9. Whether the host at this address is too old. If so, this is reported. */
  private refuses(address: string, { level }: Answer): boolean {
    if (level >= oldestLevel) return false
    this.outdated.add(address)
    this.reportOnce('VERSION_MISMATCH', `${outdatedText(`the host ${address}`)}: ${updateAdvice('that')}`)
    return true
  }

  /** MUX8. The listed address in whose place the sender's list has the sender. */
  private replacedBy({ from, addresses }: Hello): string | undefined {
    if (from === '' || this.deps.addresses.includes(from)) return undefined
    const lacking = this.deps.addresses.filter(address => !addresses.includes(address))
    return lacking.length === 1 ? lacking[0] : undefined
  }

  private admits(hello: Hello): boolean {
    const { from, to } = hello
    const { addresses } = this.deps
    const unlisted = [to, from].find(address => address !== '' && !addresses.includes(address))
    if (unlisted !== undefined) {
      this.tell(`another host lists ${unlisted} in its cell, and this one does not`)
      const replaced = this.replacedBy(hello)
      if (replaced === undefined || this.linked.has(replaced) || (this.moved?.address ?? from) !== from) return false
    }
    // Without a multiplexed connection, the latest hello decides this host's address: a name may
    // have led here by an outdated DNS record.
    if (this.linked.size === 0 && from !== '') this.self = to
    this.self ??= to
    if (this.self !== to) this.tell(`both ${this.self} and ${to} lead to this host`)
    return this.self === to
  }

  private tell(problem: string): void {
    this.reportOnce('VALIDATION', `${problem}. Give all hosts the same list, with an address of its own for each`)
  }

  private reportOnce(code: ErrorCode, message: string): void {
    if (!this.told.has(message)) this.deps.report(new HarmonyError(code, message))
    this.told.add(message)
  }

  private link(address: string, greeting: Greeting, seals: Seals, replaces?: string): void {
    const { deps } = this
    this.linked.get(address)?.end('it has connected again')
    if (this.moved?.replaces === address) this.linked.get(this.moved.address)?.end(`${address} has connected`)
    if (replaces !== undefined) this.moved = { address, replaces }
    const mux = new MuxConnection(address, greeting.socket, seals, deps.clock, {
      onNews: deps.onNews,
      onData: deps.onData,
      onEnd: (_, reason) => {
        this.linked.delete(address)
        if (replaces !== undefined) this.moved = undefined
        deps.onEnd(mux, reason)
        if (this.isClosed || replaces !== undefined || this.dials.has(address)) return
        const again = (): void => this.dial(address, 0)
        this.dials.set(address, deps.clock.after(retryMs(1), again))
      },
    })
    greeting.finish(mux)
    assert(!this.linked.has(address), 'MUX7: two hosts have one connection')
    this.linked.set(address, mux)
    deps.onLinked(mux)
  }
}

/** MUX7, MUX8: only one host of a pair connects. @param listed The list of the other one. */
function whyNotConnect(self: string, to: string, listed: readonly string[]): string | undefined {
  if (!listed.includes(to)) return 'its list lacks that address'
  return to < self && listed.includes(self) ? `it answers, but does not connect to ${self}` : undefined
}

const updateAdvice = (which: 'this' | 'that'): string => `update ${which} host, and restart it. It keeps its data`

const unreachable = (address: string, reason: string): HarmonyError =>
  new HarmonyError(
    'NO_QUORUM',
    `the host ${address} cannot be reached: ${reason}. It must run, have this host key, and be mounted at that address`,
  )

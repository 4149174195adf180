/**
 * Transcripts of the devices 1, 2 and 3 with their witness, 9 (`test/golden/blocks.ts`). Device 3
 * is in no configuration. An append holds one entry. The term 2a is election 2, as drawn by device
 * 1.
 *
 *   campaign 1, propose 1 text, read 1, tick 1, restart 1, transfer 1 2
 *   elect 1          pulls and campaigns, until the device leads. Its appends stay in transit
 *   deliver 1 9 [n]  the messages among these two, and those that they cause; at most n
 *   drop             loses all messages in transit
 *   ask 1            the witness answers a pull
 *   take 1           the device gets that answer
 *   stall 1, sync 1  the disk of the device stops, and goes on
 *   snapshot 1       the witness has all chunks of what the device has applied
 *   copy, put-back   the files of the witness
 *   status 1 9
 *   quiet COMMAND    prints nothing
 */
import { index, term } from '../../../src/base/ids.ts'
import { electionOf } from '../../../src/engine/raft/random-terms.ts'
import type { Entry, Message } from '../../../src/engine/raft/types.ts'
import type { Pulled } from '../../../src/engine/raft/witnessed.ts'
import { behindSnapshot, hasEntry, stepLog, termAt } from '../../../src/hosting/witness/log.ts'
import { configurationOf, data, idOf, ModelNode, numberOf } from '../../unit/raft/model-node.ts'
import type { Script } from '../blocks.ts'
import { entriesText, messageText } from '../raft/script.ts'

const id = idOf(9)
const witness = { id, address: '', generation: 0, predecessors: [], isLeaving: false }
const birth = { ...configurationOf([9], [1, 2]), level: 3, witness }

/** A pre-vote names the number after its sender's term. */
const termText = (digits: string): string =>
  electionOf(Number(digits)) + ['', '+', '', 'a', 'a+', 'b', 'b+', 'c', 'c+'][Number(digits) % 16]!

export class WitnessScript implements Script {
  private trace: string[] = []
  private network: Message[] = []
  private files = {
    log: behindSnapshot(undefined, id, { index: index(0), term: term(0) }),
    entries: [] as readonly (Entry & { readonly commit: number })[],
  }
  private copy = this.files
  private stalled: ModelNode | undefined
  private readonly answers = new Map<number, Pulled>()
  private readonly devices = [1, 2, 3].map(
    n =>
      new ModelNode({
        ...{ id: n, birth, limits: { messageBytesMax: 1 }, random: () => 2 * n },
        send: message => this.network.push(message),
        onReady: ({ committed }) => committed.length > 0 && this.say(n, `apply ${entriesText(committed)}`),
        onRead: read => this.say(n, read.index === undefined ? 'read: ask again' : `read at ${read.index}`),
      }),
  )

  takeTrace(): string {
    return this.trace
      .splice(0)
      .join('\n')
      .replace(/\d{8,}/g, termText)
  }

  run(line: string): void {
    const [command = '', ...words] = line.split(' ')
    const [n = 0, other = 0, count] = words.map(Number)
    const node = this.devices[n - 1]!
    const commands: Record<string, () => unknown> = {
      campaign: () => node.raft.campaign(),
      propose: () => node.raft.propose(data(words[1]!)),
      read: () => node.raft.readIndex(1),
      tick: () => node.raft.tick(),
      restart: () => node.restart(),
      transfer: () => node.raft.transferLeadership(idOf(other)) || this.say(n, 'cannot hand over'),
      elect: () => {
        node.raft.dropLeader()
        for (const step of ['drop', 'ask', 'take', 'campaign']) this.run(`quiet ${step} ${n}`)
        this.run(`quiet deliver ${n} 9 4`)
        this.describe(n)
      },
      deliver: () => this.deliver([n, other], count),
      drop: () => this.network.splice(0),
      ask: () => this.ask(n, node),
      take: () => this.say(n, node.raft.pulled(this.answers.get(n)!) ? 'takes the answer' : 'takes no entry'),
      stall: () => (this.stalled = node),
      sync: () => (this.stalled = undefined),
      snapshot: () => {
        const log = behindSnapshot(this.files.log, id, node.raft.pointAt(node.raft.status().applied))
        this.files = { ...this.files, log }
      },
      copy: () => (this.copy = this.files),
      'put-back': () => (this.files = this.copy),
      status: () => words.map(word => this.describe(Number(word))),
      quiet: () => {
        const { length } = this.trace
        this.run(words.join(' '))
        this.trace.length = length
      },
    }
    commands[command]!()
    this.settle()
  }

  private say(n: number, text: string): void {
    this.trace.push(`${n}: ${text}`)
  }

  private settle(): void {
    for (const node of this.devices) {
      if (node === this.stalled) while (node.process());
      else node.settle()
    }
  }

  private deliver(among: readonly number[], count = 100): void {
    for (let left = count; left > 0; left--) {
      const at = this.network.findIndex(({ from, to }) => [from, to].every(end => among.includes(numberOf(end))))
      if (at < 0) return
      const message = this.network.splice(at, 1)[0]!
      this.trace.push(`  ${messageText(message)}`)
      if (message.to === id) this.stepWitness(message)
      else this.devices[numberOf(message.to) - 1]!.raft.step(message)
      this.settle()
    }
  }

  /**
   * As in encrypted entries, the kind and the leader's commit index are hidden from the witness.
   */
  private stepWitness(message: Message): void {
    const sent = message.type === 'append' ? message.entries.map(entry => ({ ...entry, commit: message.commit })) : []
    const opaque = { ...message, entries: sent.map((entry): Entry => ({ ...entry, kind: 'command' })) }
    const { log, entries, replies } = stepLog(this.files.log, [opaque])
    const from = entries[0]?.index ?? Number.POSITIVE_INFINITY
    const isChanged = log !== this.files.log
    this.files = { log, entries: [...this.files.entries.slice(0, from - 1), ...sent.filter(one => one.index >= from)] }
    if (isChanged) this.describe(9)
    this.network.push(...replies)
  }

  private ask(n: number, { raft }: ModelNode): void {
    const { log } = this.files
    const prev = [raft.status().lastIndex, raft.commit].map(at => raft.pointAt(at)).find(point => hasEntry(log, point))
    if (prev === undefined) return this.say(9, `has no entry ${raft.commit}/${raft.pointAt(raft.commit).term}`)
    const entries = this.files.entries.slice(prev.index, log.lastIndex)
    const commit = index(Math.max(0, ...entries.map(entry => entry.commit)))
    const last = { index: log.lastIndex, term: termAt(log, log.lastIndex) }
    this.answers.set(n, { term: log.term, last, prev, entries, commit })
    this.say(9, `answers ${entriesText(entries)} after ${prev.index}/${prev.term}, commit ${commit}`)
  }

  private describe(n: number): void {
    const node = this.devices[n - 1]
    if (node === undefined) {
      const { term: now, vote, base, lastIndex } = this.files.log
      const entries = entriesText(this.files.entries.slice(base.index, lastIndex))
      const snapshot = base.index > 0 ? `snapshot ${base.index}/${base.term}, ` : ''
      this.say(n, `stores term ${now}, vote ${vote ? numberOf(vote) : 'none'}, ${snapshot}log ${entries}`)
    } else {
      const { role, term: now, commit } = node.raft.status()
      this.say(n, `${role}, term ${now}, commit ${commit}, log ${entriesText(node.file)}`)
    }
  }
}

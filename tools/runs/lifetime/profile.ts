/**
 * What the pages of a device store beside the database: outboxes, and small texts. It stands in for
 * IndexedDB, local storage and the Web Locks of an outbox. An outbox is the product's file outbox,
 * in a process that runs while any page does.
 */
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Outbox, OutboxChange } from '../../../src/app/drafts/outbox/outbox.ts'
import type { Clock } from '../../../src/platform.ts'

export interface OutboxUser {
  readonly clock: Clock
  /** Resolves when its page is gone. */
  readonly ended: Promise<void>
}

interface Shared {
  readonly file: Promise<Outbox>
  readonly users: Map<Outbox, Clock>
  /** Only a page that slept asks for these, so they need not outlive the process. */
  readonly dropped: string[]
}

export class Profile {
  readonly process: SimulatedProcess
  texts = new Map<string, string>()
  private readonly outboxes = new Map<string, Shared>()
  /** By the names of their locks. Each resolves with the release. */
  private readonly openings = new Map<string, Promise<void>>()

  constructor(process: SimulatedProcess) {
    this.process = process
  }

  stop(cache: 'lost' | 'kept'): void {
    this.outboxes.clear()
    if (this.process.running) this.process.crash(cache)
  }

  async openOutbox(name: string, { clock, ended }: OutboxUser): Promise<Outbox> {
    // A page hears nothing while it is frozen, and after its end.
    const turn = (): Promise<void> => new Promise(resolve => clock.soon(resolve))
    await turn()
    const shared = this.outboxes.get(name) ?? this.openFile(name)
    const file = await shared.file.finally(turn)
    const call = <T>(run: () => Promise<T>, changeOf?: (result: T) => OutboxChange | OutboxChange[]): Promise<T> =>
      run()
        .then(result => {
          for (const [other, page] of shared.users)
            if (changeOf !== undefined && other !== own)
              for (const change of [changeOf(result)].flat()) page.soon(() => other.onChange(change))
          return result
        })
        .finally(turn)
    const releases: (() => void)[] = []
    const own: Outbox = {
      id: file.id,
      openings: {
        lock: () => {
          const name = `${this.process.name} ${this.openings.size}`
          const released = new Promise<void>(resolve => releases.push(resolve))
          this.openings.set(name, Promise.race([released, ended]))
          return { name, release: releases.at(-1)! }
        },
        released: name => Promise.resolve(this.openings.get(name)).then(turn),
      },
      onChange() {},
      add: (...given) =>
        call(
          () => file.add(...given),
          draft => ({ type: 'added', draft }),
        ),
      renumber: (...given) =>
        call(
          () => file.renumber(...given),
          drafts => drafts.toReversed().map(draft => ({ type: 'renumbered', draft })),
        ),
      refuse: (draft, reason, code) =>
        call(
          () => file.refuse(draft, reason, code),
          () => ({ type: 'refused', draft: { ...draft, reason, code } }),
        ),
      remove: (draft, version, result, inserted, heir) =>
        call(
          () => file.remove(draft, version).then(() => void (version === undefined && shared.dropped.push(draft.id))),
          () => ({ type: 'removed', id: draft.id, version, result, inserted, heir }),
        ),
      drafts: () => call(() => file.drafts()),
      dropped: () => call(async () => [...shared.dropped]),
      keepDefaults: (...given) => call(() => file.keepDefaults(...given)),
      attempted: () => call(() => file.attempted()),
      noteAttempt: serial => call(() => file.noteAttempt(serial)),
      // IndexedDB completes the writes of a dead page before it answers the lock's next holder.
      exclusively: work =>
        call(() => file.exclusively(() => Promise.race([turn().then(work), ended.then(() => this.pause())]))),
      async close() {
        shared.users.delete(own)
        for (const release of releases) release()
      },
    }
    shared.users.set(own, clock)
    return own
  }

  private pause(): Promise<void> {
    return new Promise(resolve => this.process.running && this.process.platform.clock.after(100, resolve))
  }

  private openFile(name: string): Shared {
    const { process } = this
    if (!process.running) process.restart()
    const file = openFileOutbox(process.directory, process.platform.random, undefined, name)
    const shared = { file, users: new Map(), dropped: [] }
    this.outboxes.set(name, shared)
    file.catch(() => this.outboxes.delete(name))
    return shared
  }
}

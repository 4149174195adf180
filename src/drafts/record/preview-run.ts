/** What the preview of a draft records: its defaults, and the documents that it creates. */
import type { TransactionDefaults } from '../../database/transaction/defaults.ts'
import { parseBuiltIn } from '../built-in.ts'
import type { Call } from '../draft.ts'
import type { DraftsElsewhere } from '../send/channel.ts'
import type { Dependencies } from './dependencies.ts'
import { Inheritance } from './inheritance.ts'

export interface RecordingHost {
  readonly elsewhere: DraftsElsewhere | undefined
  /** `Outbox.id` */
  readonly outbox: Uint8Array
  readonly dependencies: Dependencies
}

export class PreviewRun {
  private readonly call: Call
  private readonly host: RecordingHost
  private readonly inheritance = new Inheritance()
  private created = new Set<string>()
  private takeDefaults = (): boolean => true

  constructor(call: Call, host: RecordingHost) {
    this.call = call
    this.host = host
  }

  /** Call it before the mutator. */
  begin(defaults: TransactionDefaults): void {
    const { elsewhere, outbox, dependencies } = this.host
    const { mutator, stored } = this.call
    const shared = parseBuiltIn(mutator) ? undefined : stored && elsewhere?.sharedIds?.(outbox, stored.serial)
    const target = dependencies.documents.targetOf(this.call)
    const created = new Set(target?.write === 'insert' ? [target.name] : [])
    this.created = created
    dependencies.creators.onPreview(this.call, created)
    defaults.onCreated = (collection, id) => created.add(dependencies.documents.known.nameOf({ collection, id }))
    this.takeDefaults = this.call.defaults.lend(defaults, this.inheritance, shared)
  }

  /** Returns false if the run has to be repeated, with this object. */
  end(outcome: 'shown' | 'refused' | 'unknown'): boolean {
    // The writes of a part of a run would pass for all of them (D22).
    if (outcome === 'shown' && !this.takeDefaults()) return false
    if (outcome !== 'unknown') this.call.created = outcome === 'shown' ? this.created : null
    return true
  }
}

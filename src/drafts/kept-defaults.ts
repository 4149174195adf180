/**
 * What schemas have filled into the documents of one draft, such as random ids.
 *
 * D9  All runs of a draft get the defaults of the first one: previews, the sender, other tabs, and
 *     runs after a restart. A later draft may name an id that was on the screen.
 */
import { equalBytes } from '../base/bytes.ts'
import { decodeValue } from '../database/encoding/value-decode.ts'
import { encodeValue } from '../database/encoding/value-encode.ts'
import type { FilledDefaults, TransactionDefaults } from '../database/transaction/defaults.ts'
import type { StoredDefaults } from './outbox.ts'

interface Values {
  readonly list: readonly FilledDefaults[]
  readonly bytes: Uint8Array
}

const none: Values = { list: [], bytes: new Uint8Array() }

export class KeptDefaults {
  /** Grows when those of another tab replace the ones that runs here have used. */
  era = 0
  private values = none
  /** What the outbox has. */
  private stored = { revision: 0, values: none }
  private saving: Promise<void> | undefined

  get isSaved(): boolean {
    return this.values === this.stored.values
  }

  /**
   * Gives them to a run. The result takes in what the run has drawn so far. It returns false if
   * another run has drawn something else first: this one then has to be repeated.
   */
  lend(defaults: TransactionDefaults): () => boolean {
    let lent = this.values
    defaults.earlier = lent.list
    return () => {
      const made = valuesOf(defaults.made())
      if (made === undefined || equalBytes(made.bytes, lent.bytes)) return true
      if (!equalBytes(made.bytes, this.values.bytes)) {
        if (lent !== this.values) return false
        this.values = made
      }
      lent = this.values
      return true
    }
  }

  /** Takes what was read from the outbox. A save that is under way finds that out by itself. */
  read(stored: StoredDefaults | undefined): void {
    if (stored !== undefined && stored.revision > this.stored.revision && this.saving === undefined) this.adopt(stored)
  }

  /** @param keep As `Outbox.keepDefaults`. */
  save(keep: (defaults: StoredDefaults) => Promise<StoredDefaults | undefined>): Promise<void> {
    this.saving ??= this.saveAll(keep).finally(() => {
      this.saving = undefined
    })
    return this.saving
  }

  private async saveAll(keep: (defaults: StoredDefaults) => Promise<StoredDefaults | undefined>): Promise<void> {
    while (!this.isSaved) {
      const { values } = this
      const revision = this.stored.revision + 1
      const other = await keep({ revision, bytes: values.bytes })
      if (other === undefined) this.stored = { revision, values }
      else this.adopt(other)
    }
  }

  private adopt({ revision, bytes }: StoredDefaults): void {
    if (!equalBytes(bytes, this.values.bytes)) {
      // What cannot be read is drawn again: that must not keep the draft from being sent.
      const decoded = decodeValue(bytes)
      this.values = decoded.ok && Array.isArray(decoded.value) ? { list: decoded.value, bytes } : none
      this.era++
    }
    this.stored = { revision, values: this.values }
  }
}

/** Undefined if one cannot be stored. Its document cannot either, so the run fails. */
function valuesOf(list: readonly FilledDefaults[]): Values | undefined {
  try {
    return list.length === 0 ? none : { list, bytes: encodeValue(list) }
  } catch {
    return undefined
  }
}

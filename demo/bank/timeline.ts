/**
 * The slider over the past. Each step is a receipt: a transfer, and the version of the database
 * that it made.
 */

import { onPress, setAvailable, setText } from '../../integrations/devtools/dom.ts'
import type { Database, Entry, Key } from '../../src/api/types.ts'
import { button, input, part } from '../page/parts.ts'
import { type Balances, readBook, type Transfer } from './transfers.ts'

type Receipt = Omit<Transfer, 'id'>

export interface Timeline {
  /** Reads the newest receipts, unless the visitor looks at an older one. */
  update(db: Database): Promise<void>
  /** The balances at the chosen moment; undefined for now. */
  past(): Balances | undefined
  /** Names the newest moment. Without a leader, it may not be the present. */
  show(hasLeader: boolean): void
}

const stepsMax = 300
const forgottenAtOnce = 100

/** @param reader A peer that can be read. @param changed Called after another moment was chosen. */
export function createTimeline(reader: () => Database | undefined, changed: () => void): Timeline {
  const slider = input('past')
  const when = part('past-when', HTMLElement)
  const note = part('past-transfer', HTMLElement)
  const now = button('past-now')
  let steps: readonly Entry<Receipt>[] = []
  let shown: Balances | undefined
  /** Only the newest choice counts while several are read. */
  let choices = 0

  const isNow = (): boolean => slider.valueAsNumber >= steps.length - 1
  const choose = async (): Promise<void> => {
    const mine = ++choices
    const step = steps[slider.valueAsNumber]
    const db = reader()
    const ago = steps.length - 1 - slider.valueAsNumber
    const distance = isNow() ? 'Now' : ago === 1 ? 'One transfer ago' : `${ago} transfers ago`
    // A screen reader says it at each step, and the number of the step otherwise.
    slider.setAttribute('aria-valuetext', distance)
    setAvailable(now, !isNow())
    if (isNow() || step === undefined || db === undefined) {
      shown = undefined
      setText(when, '')
      return changed()
    }
    try {
      const balances = await readBook(db, step.version)
      if (mine !== choices) return
      shown = balances
      const { from, to, amount } = step.value
      setText(note, `${from[1]} paid ${amount} to ${to[1]}.`)
    } catch (error) {
      if (mine !== choices) return
      setText(note, error instanceof Error ? error.message : String(error))
    }
    setText(when, `${distance}:`)
    changed()
  }
  slider.addEventListener('input', () => void choose())
  onPress(now, () => {
    slider.value = slider.max
    void choose()
  })

  return {
    past: () => shown,
    show(hasLeader) {
      if (isNow()) setText(note, hasLeader ? 'Now.' : 'The last that this tab knows.')
    },
    async update(db) {
      if (shown !== undefined) return
      const from = db.status().history?.from ?? ''
      const newest = await db
        .scan<Receipt>({ prefix: 'receipt' }, { reverse: true, limit: stepsMax, consistency: 'local' })
        .toArray()
      // The visitor may have moved the slider meanwhile.
      if (!isNow()) return
      steps = newest.filter(({ version }) => version >= from).sort((a, b) => (a.version < b.version ? -1 : 1))
      slider.max = String(Math.max(0, steps.length - 1))
      slider.value = slider.max
      slider.disabled = steps.length < 2
      const oldest = newest.at(-1)
      if (newest.length === stepsMax && oldest !== undefined) await forget(db, oldest.key)
    },
  }
}

/** Deletes the receipts before this one, so that banks that are open for days stay small. */
async function forget(db: Database, oldest: Key): Promise<void> {
  const range = { start: ['receipt'], end: oldest }
  const old = await db.scan(range, { limit: forgottenAtOnce, keysOnly: true, consistency: 'local' }).toArray()
  if (old.length < forgottenAtOnce) return
  await db.batch(old.map(({ key }) => ({ type: 'delete', key })))
}

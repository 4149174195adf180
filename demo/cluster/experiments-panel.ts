/** The panel of the two experiments with transactions. */

import { el, onPress, setAvailable, setData, setText } from '../../integrations/devtools/dom.ts'
import { formatCount, shortId } from '../../integrations/devtools/format.ts'
import type { Isolation } from '../../src/api/types.ts'
import { button, part } from '../page/parts.ts'
import { DeadPeer, errorText } from '../page/session.ts'
import { type DeadlockPolicy, lockBoth, readCall, type Side, type StepKind, withdrawTwice } from './experiments.ts'
import type { PageContext } from './page-context.ts'

export interface ExperimentsPanel {
  enable(on: boolean): void
  /** Shows which tab locks something now. */
  refresh(): Promise<void>
}

const lookMs = 120
const holdMs = 2_500
const stepsMax = 12

export function createExperimentsPanel(page: PageContext): ExperimentsPanel {
  const isolation = part('isolation', HTMLSelectElement)
  const policy = part('deadlock-policy', HTMLSelectElement)
  const skew = button('skew-run')
  const skewResult = part('skew-result', HTMLElement)
  const steps = part('lock-steps', HTMLOListElement)
  const sides: readonly { readonly side: Side; readonly button: HTMLButtonElement }[] = [
    { side: 'lamp first', button: button('lock-lamp-first') },
    { side: 'chair first', button: button('lock-chair-first') },
  ]
  const callNote = part('lock-call', HTMLElement)

  let enabled = false
  let skewing = false
  const lockingSides = new Set<Side>()

  const show = (): void => {
    setAvailable(skew, enabled && !skewing)
    for (const each of sides) setAvailable(each.button, enabled && !lockingSides.has(each.side))
  }

  /** @param failed Shows the error beside the button; the log has it, too. */
  const perform = async (what: string, work: () => Promise<void>, failed: (text: string) => void): Promise<void> => {
    try {
      await work()
    } catch (error) {
      failed(errorText(error))
      if (!(error instanceof DeadPeer)) page.log.add('error', `${what}: ${errorText(error)}`)
    }
  }

  onPress(skew, () => {
    const level = isolation.value as Isolation
    skewing = true
    show()
    setData(skewResult, 'state', 'running')
    setText(skewResult, `Two withdrawals at once, ${level} …`)
    const failed = (text: string): void => {
      setData(skewResult, 'state', 'broken')
      setText(skewResult, text)
    }
    const withdraw = async (): Promise<void> => {
      const done = await page.session()?.run(db => withdrawTwice(db, level, lookMs))
      if (done === undefined) return
      const { granted, together } = done.value
      const broken = together < 0
      setData(skewResult, 'state', broken ? 'broken' : 'kept')
      setText(
        skewResult,
        broken
          ? `${level}: both were granted, and the sum is ${formatCount(together)}. Each read both parts before the other wrote: write skew.`
          : `${level}: ${granted === 1 ? 'one was granted, the other was retried and refused' : 'neither was granted'}. The sum is ${formatCount(together)}.`,
      )
    }
    void perform('withdrawals', withdraw, failed).finally(() => {
      skewing = false
      show()
    })
  })
  for (const { side, button: pressed } of sides) {
    const tell = (kind: StepKind, text: string): void => {
      steps.prepend(el('li', { 'data-kind': kind }, el('strong', {}, side), ` ${text}`))
      while (steps.childElementCount > stepsMax) steps.lastElementChild?.remove()
    }
    const lock = async (): Promise<void> => {
      await page.session()?.run(db => lockBoth(db, side, policy.value as DeadlockPolicy, holdMs, tell))
    }
    onPress(pressed, () => {
      lockingSides.add(side)
      show()
      void perform('locks', lock, text => tell('lost', `gave up: ${text}`)).finally(() => {
        lockingSides.delete(side)
        show()
      })
    })
  }

  return {
    enable(on) {
      enabled = on
      show()
    },
    async refresh() {
      const session = page.session()
      if (session?.alive !== true) return
      // The table shows a failing read, and the next refresh retries it.
      const call = (await session.run(readCall).catch(() => undefined))?.value
      const other = call !== undefined && call.tab !== session.db.cluster.status().self ? call : undefined
      setText(
        callNote,
        other === undefined
          ? 'Press one here and the other in another tab, or both here.'
          : `Tab ${shortId(other.tab)} locks the ${other.side}. Press the other button here.`,
      )
      for (const each of sides) setData(each.button, 'called', String(other !== undefined && other.side !== each.side))
    },
  }
}

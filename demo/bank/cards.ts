/** Draws both banks: a card for each, with a bar for every account. */
import { el, setText } from '../../integrations/devtools/dom.ts'
import { formatCount } from '../../integrations/devtools/format.ts'
import { type Balances, type Bank, banks, customers, deposit } from './transfers.ts'

export interface BankCards {
  /** Without balances, the cards show dashes. */
  update(balances: Balances): void
}

const names: Readonly<Record<Bank, string>> = { sun: 'Sun Bank', moon: 'Moon Bank' }

export function createBankCards(place: HTMLElement): BankCards {
  const rows = banks.flatMap(bank => {
    const accounts = customers.map(customer => {
      // The amount beside it says the same.
      const meter = el('meter', { min: 0, 'aria-hidden': 'true' })
      const amount = el('span', { class: 'mono' })
      const item = el('li', {}, el('span', {}, customer), meter, amount)
      return { id: `${bank} ${customer}`, meter, amount, item }
    })
    const sum = el('strong', { class: 'mono' })
    place.append(
      el(
        'section',
        { class: 'panel', 'data-testid': 'bank', 'data-bank': bank, 'aria-label': names[bank] },
        el('div', { class: 'panel-head' }, el('h2', {}, names[bank]), sum),
        el('ul', { class: 'accounts' }, ...accounts.map(({ item }) => item)),
      ),
    )
    return [{ accounts, sum }]
  })
  return {
    update(balances) {
      const shown = (amount: number): string => (balances.size === 0 ? '–' : formatCount(amount))
      const most = Math.max(2 * deposit, ...balances.values())
      for (const { accounts, sum } of rows) {
        let all = 0
        for (const { id, meter, amount } of accounts) {
          const balance = balances.get(id) ?? 0
          all += balance
          meter.max = most
          meter.value = balance
          setText(amount, shown(balance))
        }
        setText(sum, shown(all))
      }
    },
  }
}

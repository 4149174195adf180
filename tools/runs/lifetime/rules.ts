/** The rules of the simulated app. They record in whose name each edit first reaches a host. */
import type { Transaction, Who } from '../../../src/api/types.ts'
import type { Rules, WriteRule } from '../../../src/hosting/sync/rules/rules.ts'
import { collectionsOf, jobsOf, mutators } from './app.ts'
import { billsPrefix } from './bills.ts'
import { readableCards } from './cards.ts'
import type { Context } from './context.ts'
import { openItems } from './items.ts'
import { authenticate, userOf } from './login.ts'
import { paymentsPrefix } from './payments.ts'
import { columnsOf, type Fields, type Release, valuesOf, versionsOf } from './releases.ts'
import { valuesOfSettings } from './settings.ts'
import { ticketsPrefix, ticksPrefix } from './turns.ts'

const forPhotos = { valueBytes: 2 ** 21, messageBytes: 2 ** 22, bytesPerDay: 2 ** 30 }
const anything = {
  '~standard': { version: 1, vendor: 'lifetime', validate: (value: unknown) => ({ value }) },
} as const

export function rulesOf(context: Context, machine: string, release: Release, version: number): Rules {
  const { history, plan, traits } = context
  const { guests = [] } = plan
  const collections = collectionsOf(release, context.installationOn(machine))
  const record = ({ id }: Who, edits: readonly unknown[]): true => {
    for (const edit of edits.map(Number)) if (!history.senders.has(edit)) history.senders.set(edit, userOf(id))
    return true
  }
  const editsIn = (collection: string, document: Fields = {}): unknown[] =>
    collection === 'notes'
      ? Object.entries(valuesOf(columnsOf(release), `${document.id}`, document)).flatMap(([register, edit]) =>
          register.endsWith('.public') ? [] : edit,
        )
      : collection === 'settings'
        ? Object.values(valuesOfSettings(versionsOf(release, traits), [document]))
        : [document.mark ?? document.label]
  const ruleFor = (collection: string): WriteRule => ({
    collection,
    allow: (who, { value }) => record(who, editsIn(collection, value as Fields | undefined)),
  })
  const callOf = (name: string) => ({
    args: anything,
    run(tx: Transaction, args: { edit?: number; order?: string }) {
      record(tx.who!, [args.edit ?? args.order?.match(/\d+/)?.[0]])
      return mutators[name as keyof typeof mutators](tx, args as never)
    },
  })
  const { cards, ...others } = collections
  const openPrefixes = [
    ...(traits.includes('payments') ? [paymentsPrefix] : []),
    ...(traits.includes('bills') ? [billsPrefix] : []),
    ...(traits.includes('locks') ? [ticksPrefix, ticketsPrefix] : []),
  ]
  const write = {
    ...mapNames(collections, ruleFor),
    ...Object.fromEntries(openPrefixes.map(prefix => [prefix[0], { prefix, allow: () => true }])),
  }
  const readable = [
    ['register'],
    ...openPrefixes,
    mapNames(others, name => name !== 'items' || { [openItems.index]: openItems.eq }),
  ]
  const read = (
    cards ? async (_, reader) => [...readable, ...(await readableCards(reader))] : () => readable
  ) as NonNullable<Rules['read']>
  return {
    version,
    strict: true,
    collections,
    calls: mapNames(mutators, callOf),
    jobs: jobsOf(context.noteJob),
    authenticate,
    access: async ({ id }, read) =>
      !(await read.get(['removed', id])) && (guests.includes(userOf(id)) ? 'guest' : 'member'),
    members: { write: 'allow', limits: forPhotos },
    ...((guests.length > 0 || traits.includes('write rules')) && { write }),
    ...(guests.length > 0 && { read, guests: { limits: forPhotos } }),
  }
}

const mapNames = <T>(record: object, map: (name: string) => T): Record<string, T> =>
  Object.fromEntries(Object.keys(record).map(name => [name, map(name)]))

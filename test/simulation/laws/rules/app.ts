/** The collections and rules of a drawn case, as an app would write them, on simulated devices. */
import { z } from 'zod'
import type { Change, RuleRead, Rules } from '../../../../src/hosting/sync/rules/rules.ts'
import { strict } from '../../../support/open-rules.ts'
import { thisBuild } from '../../releases/mixed-builds.ts'
import { limits, Site } from '../site.ts'
import type { RuleCase } from './draw.ts'
import { type Clause, leadId, type Name, quota, type Row, slotsMax } from './model.ts'

const schema = z.object({
  id: z.number(),
  user: z.enum(['me', 'other']),
  isLead: z.boolean(),
  slot: z.number(),
  code: z.string().optional(),
  team: z.number().optional(),
})

interface Rows {
  get(id: number): Promise<Row | undefined>
  getMany(ids: readonly number[]): Promise<(Row | undefined)[]>
  find(query: object): Promise<Row[]>
  count(query?: object): Promise<number>
  total(name: string, values: unknown[]): Promise<number>
}

async function holds(clause: Clause, change: Change, read: RuleRead): Promise<boolean> {
  const collections = read.collections as unknown as Record<Name, Rows>
  const [before, value] = [change.before, change.value] as (Row | undefined)[]
  const own = collections[change.collection as Name]
  const others = { id: { not: change.key[0] } }
  switch (clause) {
    case 'owner':
      return (before ?? value)?.user === 'me'
    case 'role':
      return (await collections.seats.find({ where: { user: 'me', isLead: true }, limit: 1 })).length > 0
    case 'team':
      return (await collections.teams.count()) > 0
    case 'quota':
      return !value || (await own.count({ where: { ...others, user: value.user } })) < quota
    case 'total': {
      if (!value) return true
      const freed = before?.user === value.user ? before.slot : 0
      return (await own.total('slots', [value.user])) - freed + value.slot <= slotsMax
    }
    case 'minimum':
      return !before?.isLead || value?.isLead === true || (await own.count({ where: { isLead: true } })) > 1
    case 'overlap':
      return !value || (await own.count({ where: { ...others, user: value.user, slot: value.slot } })) === 0
    case 'newest': {
      if (!value || before) return true
      const [newest] = await own.find({ orderBy: { slot: 'desc' }, limit: 1 })
      return newest === undefined || newest.slot < value.slot
    }
    case 'lead':
      return (await collections.seats.get(leadId))?.user === 'me'
    case 'neighbours': {
      const found = await own.getMany([-1, 1].map(step => Number(change.key[0]) + step))
      return !value || !found.some(row => row?.isLead === value.isLead && row.user === value.user)
    }
    case 'included': {
      const seats = (await collections.seats.find({ include: { team: true } })) as unknown as { team?: Row }[]
      return seats.every(({ team }) => !team || team.id === change.key[0] || team.isLead !== value?.isLead)
    }
  }
}

export class RuledSite extends Site {
  private readonly drawn: RuleCase
  private readonly collections: object

  constructor(drawn: RuleCase, hasIndex: boolean) {
    super(drawn.role === 'member' ? 'member' : 'guest', thisBuild)
    this.drawn = drawn
    const { role, index, hasConstraints } = drawn
    const indexes = {
      ...(hasIndex && !(role === 'reader' && `${index}` === 'user') && { more: index }),
      ...(role === 'reader' && { byUser: ['user'] }),
      ...(hasConstraints && { byCode: { on: ['code'], unique: true } }),
    }
    const teams = { schema, key: 'id', indexes, totals: { slots: { by: ['user'], sum: 'slot' } } }
    this.collections = { teams, seats: { ...teams, ...(hasConstraints && { references: { team: 'teams' } }) } }
  }

  protected override collectionsOf(): never {
    return this.collections as never
  }

  protected override rulesOf(): Rules {
    const { role, policy } = this.drawn
    const ruleOf = (collection: Name) => ({
      collection,
      async allow(_: unknown, change: Change, read: RuleRead) {
        for (const clause of policy[collection]) if (!(await holds(clause, change, read))) return clause
        return true
      },
    })
    return {
      ...strict,
      version: 1,
      collections: this.collectionsOf(),
      access: () => (role === 'member' ? 'member' : 'guest'),
      read: () => (role === 'reader' ? { seats: { byUser: ['me'] } } : { teams: true, seats: true }),
      write: { teams: ruleOf('teams'), seats: ruleOf('seats') },
      guests: { limits },
    }
  }
}

/**
 * Assembles what an owner needs for guest links: the keeper that serves them, and the calls that
 * make and end them. `app/assembly/guest-links.ts` loads this file on demand.
 */
import type { Database, TypeOfRules } from '../../api/types.ts'
import type { Owner, OwnerOptions } from '../../app/assembly/guest-links.ts'
import { HarmonyError, isHarmonyError, messageOf } from '../../base/errors.ts'
import { outsideCore } from '../../kv/database/callbacks.ts'
import type { CoreDatabase } from '../../kv/database/core-database.ts'
import { insideKey } from '../../kv/database/inside.ts'
import { spaceRefOf } from '../../kv/database/space-ref.ts'
import { invalid } from '../../kv/options/options.ts'
import { backgroundOf } from '../../kv/ports/peers-only.ts'
import { RuleCrash } from '../sync/rules/rule-crash.ts'
import { builtInRules, checkedRules, type Rules } from '../sync/rules/rules.ts'
import { Keeper, type KeeperDeps } from './keeper.ts'
import { LinkCalls } from './link-calls.ts'
import { doorKindOf, rowsOf } from './room-links.ts'
import { rulesHash } from './room-service.ts'
import { putRulesFirst } from './rules-first.ts'

export interface OwnerPlatform extends Pick<KeeperDeps, 'random' | 'nextTurn' | 'rendezvous' | 'followFreezes'> {
  /** The room has newer rules than this program. */
  onOutdated?(): void
}

/** These need secrets or a process that is always there. */
const onlyOnHosts = ['logins', 'authenticate', 'create', 'setUp', 'jobs', 'actions'] as const

/** @throws VALIDATION */
export function assertRoomRules(given: TypeOfRules): void {
  const rules = checkedRules(given as Rules)
  for (const name of onlyOnHosts)
    if (rules[name] !== undefined) throw invalid(`rules.${name} is only for a host; openRoom does not take it`)
}

/** A crash names only the rule. On a console, nothing else would tell what that rule has thrown. */
const textOf = (error: unknown): string =>
  error instanceof RuleCrash ? `${error.message}. Its error: ${messageOf(error.cause)}` : messageOf(error)

export function ownerOn(platform: OwnerPlatform, db: Database, options: OwnerOptions): Owner {
  const { database } = spaceRefOf(db)
  const core = backgroundOf(database)
  const inside = () => (db as CoreDatabase)[insideKey]()
  const print = (message: string): void => inside().layers.warn?.(message)
  const tell = options.onEvent && outsideCore(core.clock, options.onEvent)
  const report = (cause: unknown): void => {
    if (inside().isClosed) return
    const error = isHarmonyError(cause) ? cause : new HarmonyError('VALIDATION', textOf(cause), { cause })
    if (error.code !== 'VERSION_MISMATCH') return tell ? tell({ type: 'error', error }) : print(error.message)
    // A program without rules, such as a backup job, is not meant to serve a room that has some.
    if (options.rules === undefined) return
    platform.onOutdated?.()
    if (tell) tell({ type: 'outdated', collection: '' })
    else print(error.message)
  }
  const rules = (options.rules as Rules | undefined) ?? builtInRules(options.collections)
  const rulesPut = options.rules && putRulesFirst(core, database, { version: rules.version, hash: rulesHash })
  const keeper = new Keeper({ ...platform, db, core, rules, rulesPut, report, print })
  const calls = new LinkCalls(database, keeper, platform.random, options.rules !== undefined)
  return {
    create: given => calls.create(given),
    list: () => calls.list(),
    revoke: linkOrId => calls.revoke(linkOrId),
    async refresh() {
      for (const { row } of await rowsOf(core, 'local')) keeper.keep(doorKindOf(row.as))
    },
    close: () => keeper.close(),
  }
}

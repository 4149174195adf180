/**
 * Every combination of facts, and what `choose` makes of it. After an intended change, run with
 * UPDATE_GOLDEN=1 and review the differences.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { choose, type Facts } from '../../../src/engine/cluster/lifecycle/choose.ts'

const both = [false, true] as const
const values: { readonly [Name in keyof Facts]: readonly Facts[Name][] } = {
  origin: ['alone', 'moved', 'left', 'leftAnother'],
  other: [undefined, ...both.flatMap(hasData => both.map(hasServer => ({ hasData, hasServer })))],
  kin: ['none', 'newcomers', 'members', 'server'],
  hasData: both,
  mayDiscard: both,
  isServer: both,
  hasLeader: both,
  isSoleVoter: both,
  mayFound: [false, 'auto', true],
  hearsMember: both,
  isAwaited: both,
}

function shown(name: keyof Facts, value: unknown): string {
  if (name !== 'other') return String(value)
  const other = value as Facts['other']
  return other === undefined ? 'none' : `${other.hasData ? 'data' : 'empty'}${other.hasServer ? '+server' : ''}`
}

/**
 * A decision tree. It leaves out a fact where that makes no difference, and joins equal branches.
 */
function tree([name, ...rest]: readonly (keyof Facts)[], facts: Partial<Facts>): string[] {
  if (name === undefined) {
    const { row, verdict, wait } = choose(facts as Facts)
    return [`${verdict}${wait === 'none' ? '' : ` after ${wait}`} (row ${row})`]
  }
  const branches = new Map<string, string[]>()
  for (const value of values[name]) {
    const branch = tree(rest, { ...facts, [name]: value }).join('\n')
    branches.set(branch, [...(branches.get(branch) ?? []), shown(name, value)])
  }
  return [...branches].flatMap(([branch, cases]) => {
    const lines = branch.split('\n')
    if (branches.size === 1) return lines
    const label = `${name} ${cases.join(', ')}:`
    return lines.length === 1 ? [`${label} ${branch}`] : [label, ...lines.map(line => `  ${line}`)]
  })
}

it('the verdicts are those of verdicts.txt', () => {
  const path = new URL('verdicts.txt', import.meta.url)
  const text = `${tree(Object.keys(values) as (keyof Facts)[], {}).join('\n')}\n`
  if (process.env.UPDATE_GOLDEN === '1') writeFileSync(path, text)
  else expect(text).toBe(readFileSync(path, 'utf8'))
})

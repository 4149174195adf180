/**
 * Transactions of every workload at every level, on clusters of whole databases under faults. The
 * checkers of `harmonydb check` find the anomalies that the level allows, which really happen, and
 * no others.
 */
import { describe, expect, test } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import type { Isolation } from '../../../src/index.ts'
import { drawPatientShare } from '../../../tools/runs/plan.ts'
import { isolations, workloadNames } from '../../../tools/runs/workloads/names.ts'
import { drawWorkloadPlan, runWorkload } from '../../../tools/runs/workloads/run.ts'
import { seedsOf } from '../../support/seeds.ts'

/** `tabs.test.ts` has the other one. */
const workloads = workloadNames.filter(name => name !== 'tabs')
type WorkloadName = (typeof workloads)[number]

const allSeeds = seedsOf(3, 500)
/** One run takes seconds, so one has to do unless more seeds are asked for. */
const isSlow = (workload: WorkloadName): boolean => workload === 'spaces-once' && allSeeds.length === 3

/** Allowed anomalies that the first seeds show. If none are listed, none may occur. */
const allowed: Readonly<Record<WorkloadName, Readonly<Record<Isolation, readonly string[]>>>> = {
  'list-append': {
    serializable: [],
    snapshot: ['G2-item'],
    'read-committed': ['G-single', 'lost-update', 'G2-item'],
  },
  bank: { serializable: [], snapshot: [], 'read-committed': ['total-changed'] },
  'long-fork': { serializable: [], snapshot: [], 'read-committed': [] },
  'range-insert': { serializable: [], snapshot: ['G2-item'], 'read-committed': ['lost-update', 'G2-item'] },
  counter: { serializable: [], snapshot: [], 'read-committed': ['out-of-bounds'] },
  past: { serializable: [], snapshot: [], 'read-committed': [] },
  'prepared-bank': { serializable: [], snapshot: [], 'read-committed': ['total-changed'] },
  'prepared-list-append': {
    serializable: [],
    snapshot: ['G2-item'],
    'read-committed': ['G-single', 'lost-update', 'G2-item'],
  },
  // Across spaces, `snapshot` is as strict as `serializable`.
  'spaces-bank': { serializable: [], snapshot: [], 'read-committed': ['total-changed'] },
  'spaces-list-append': { serializable: [], snapshot: [], 'read-committed': ['G0'] },
  'spaces-once': { serializable: [], snapshot: [], 'read-committed': ['out-of-bounds'] },
}

/** Allowed, but so rare that a few seeds may lack them. */
const allowedRarely: Readonly<Partial<Record<`${WorkloadName} ${Isolation}`, readonly string[]>>> = {
  'long-fork read-committed': ['G-nonadjacent'],
}

/**
 * An anomaly that must happen may need all seeds. Otherwise, each level has one of its own, and so
 * has a workload that repeats another one with prepared transactions or in spaces.
 */
function seedsAt(workload: WorkloadName, level: Isolation): readonly number[] {
  const repeats = /^(?:prepared|spaces)-/.test(workload)
  const needsAll = allSeeds.length !== 3 || (!repeats && allowed[workload][level].length > 0)
  // The second seed takes three times as long as the others.
  return needsAll ? allSeeds : [allSeeds[level === 'serializable' ? 0 : 2]!]
}

describe.each(workloads)('%s', workload => {
  const levels = isSlow(workload) ? isolations.slice(0, 1) : isolations
  test.each(levels)('at %s: no forbidden anomaly', async level => {
    const seeds = seedsAt(workload, level)
    const expected = allowed[workload][level]
    const seen = new Set<string>()
    const answered: number[] = []
    for (const one of seeds) {
      const run = await runWorkload(drawWorkloadPlan(one), workload, level)
      const again = `harmonydb simulate --workload ${workload} --isolation ${level} --seed ${one}`
      expect(run.violations, again).toEqual([])
      expect(run.answered, again).toBeGreaterThan(0)
      answered.push(run.answered)
      for (const kind of Object.keys(run.anomalies)) seen.add(kind)
      // By default, more seeds would only show the same again.
      if (allSeeds.length === 3 && expected.length > 0 && expected.every(kind => seen.has(kind))) break
    }
    // The faults of a single seed may leave room for few answers.
    expect(answered.reduce((sum, count) => sum + count) / answered.length).toBeGreaterThan(50)
    const rare = allowedRarely[`${workload} ${level}`] ?? []
    if (expected.length === 0) expect([...seen].filter(kind => !rare.includes(kind))).toEqual([])
    else if (seeds.length >= 3) expect([...seen]).toEqual(expect.arrayContaining([...expected]))
    if (seeds.length >= 50) expect([...seen]).toEqual(expect.arrayContaining([...rare]))
  })
})

describe('list-append with calls without a time limit', () => {
  const kinds = ['list-append', 'spaces-list-append', 'prepared-list-append'] as const
  const levels = ['serializable', 'serializable', 'snapshot', 'serializable', 'read-committed'] as const
  /** The disk fails while the call freezes its spaces to read them. */
  const duringFreeze = 1_171_421_073
  for (const seed of allSeeds.length === 3 ? [...allSeeds, duringFreeze] : allSeeds) {
    // Some faults come in every sixth seed, and must meet each workload.
    const random = seededRandom(`${seed}/patient workload`)
    const [workload, level] = [kinds[(seed + Math.floor(seed / 6)) % 3]!, random.pick(levels)]
    test(`seed ${seed}, ${workload} at ${level}: each commits once, and fails only for a listed cause`, async () => {
      const plan = { ...drawWorkloadPlan(seed), patientShare: drawPatientShare(seed) }
      const run = await runWorkload(plan, workload, level)
      expect(run.violations).toEqual([])
      // The faults of another seed may leave room for few calls.
      expect(run.patient).toBeGreaterThanOrEqual(seed <= 3 ? 5 : 0)
    })
  }
})

test('a run repeats exactly from its seed', async () => {
  const run = async (of: number) => {
    const lines: string[] = []
    const result = await runWorkload(drawWorkloadPlan(of), 'bank', 'snapshot', line => lines.push(line))
    return { ...result, lines }
  }
  expect(await run(3)).toEqual(await run(3))
})

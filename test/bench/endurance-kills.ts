/**
 * The case `kills`: 64 callers use lists in three spaces, in transactions that touch several of
 * them, while members are killed at random and started again. The checker for `list-append` judges
 * the history of all callers. Ten seconds after the last kill, every list can be read and written,
 * so no transaction is undecided.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { History } from '../../platform/simulation/checkers/events.ts'
import { checkListAppend } from '../../platform/simulation/checkers/list-append.ts'
import { sleep } from '../support/waiting.ts'
import type { Members } from './clusters/harmonydb.ts'
import type { NodeProcess } from './clusters/node-process.ts'
import type { Trial } from './endurance-trial.ts'
import type { SuiteOptions } from './suite-options.ts'

const callers = 64
/** Ten minutes by default. */
const msOfSecond = 60_000
const quietMs = 10_000
const touchTimeoutMs = 5000

export async function runKills(members: Members, { dir, progress, seconds }: SuiteOptions): Promise<Trial> {
  const files: string[] = []
  const begin = async (member: NodeProcess, share: number): Promise<void> => {
    const file = join(dir, `history-${files.length}`)
    writeFileSync(file, '')
    files.push(file)
    await member.request('beginLists', { name: `${files.length}`, callers: share, file })
  }
  const shares = members.all.map((_, i) => Math.ceil((callers - i) / members.all.length))
  const places = members.all.map((member, i) => ({ member, share: shares[i]! }))
  for (const { member, share } of places) await begin(member, share)
  const startMs = performance.now()
  const endMs = startMs + seconds * msOfSecond
  let kills = 0
  while (performance.now() < endMs) {
    await sleep(2000 + Math.random() * 8000)
    // Sometimes a majority.
    const dying = places.filter(() => Math.random() < 0.4)
    for (const place of dying) {
      kills++
      const folder = members.folderOf(place.member)
      members.forget(place.member)
      await place.member.kill()
      await sleep(Math.random() * 1500)
      place.member = await members.start(folder)
    }
    for (const { member, share } of places.filter(place => dying.includes(place))) await begin(member, share)
    if (dying.length > 0) progress(`  ${kills} kills after ${Math.round((performance.now() - startMs) / 1000)} s`)
  }
  await sleep(quietMs)
  await Promise.all(members.all.map(member => member.request('endLists', null)))
  const { calls, last } = historyOf(files)
  const broken: string[] = []
  const touched = await members.all[0]!.request('touchLists', { lists: last, timeoutMs: touchTimeoutMs }).catch(
    error => {
      broken.push(`a list cannot be used: ${error}`)
      return 0
    },
  )
  progress(`  checking ${calls.length} transactions`)
  const report = checkListAppend(calls, 'strict-serializable')
  if (!report.ok) broken.push(report.problem)
  else
    for (const { kind, explanation } of report.value.findings.slice(0, 5))
      broken.push([kind, ...explanation].join('\n'))
  const committed = calls.filter(({ outcome }) => outcome === 'ok').length
  const elapsedMs = endMs - startMs
  const measured = {
    ops: committed,
    opsPerSecond: (committed * 1000) / elapsedMs,
    p50Ms: 0,
    p99Ms: 0,
    found: { kills, committed, calls: calls.length, lists: touched },
  }
  return { measured, broken }
}

/** All events in the order of their times. `last`: the lists that were in use in the end. */
function historyOf(files: readonly string[]): { readonly calls: History['calls']; readonly last: readonly string[] } {
  const lines = files.flatMap(file =>
    readFileSync(file, 'utf8')
      .split('\n')
      .flatMap(line => {
        const at = line.indexOf(' ')
        // A killed process may leave half a line.
        return at < 0 || !line.endsWith('}') ? [] : [{ at: BigInt(line.slice(0, at)), text: line.slice(at + 1) }]
      }),
  )
  lines.sort((a, b) => (a.at < b.at ? -1 : a.at > b.at ? 1 : 0))
  const history = new History()
  for (const [i, { text }] of lines.entries()) {
    const problem = history.add(i + 1, text)
    if (problem !== undefined) throw new Error(`${problem}: ${text}`)
  }
  const recent = lines.slice(-2000).flatMap(({ text }) => [...text.matchAll(/"(\d+-\d+)"/g)].map(([, list]) => list!))
  return { calls: history.calls, last: [...new Set(recent)] }
}

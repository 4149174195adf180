/**
 * `harmonydb check`: checks a recorded history against a consistency model. The format is
 * documented in platform/simulation/checkers/events.ts and summarised by `--help`.
 */

import { checkCalls, type HistoryModel } from '../../platform/simulation/checkers/check.ts'
import { type Finding, History, type Report } from '../../platform/simulation/checkers/events.ts'
import type { CheckedLevel } from '../../platform/simulation/checkers/list-append.ts'
import { hasInexactNumber } from '../../src/index.ts'
import { CommandExit, exitStatus, systemFailure, usage } from './exit-status.ts'
import { openSource } from './import-command.ts'
import { linesOf } from './lines.ts'
import type { Output } from './output.ts'
import { asUtf8 } from './text-input.ts'

export interface CheckCommandOptions {
  readonly model: HistoryModel
  readonly level: CheckedLevel
  readonly states: number
  readonly json: boolean
}

const lineBytesMax = 16 * 1024 * 1024
/** Pause between two progress messages. */
const progressMs = 2_000

/**
 * @throws CommandExit: `failed` if the history violates the model, `unavailable` if the check is
 *   undecided, `usage` if the file cannot be read.
 */
export async function check(file: string, options: CheckCommandOptions, output: Output): Promise<void> {
  const { model, level, states, json } = options
  const source = await openSource(file)
  const say = atTimes(output)
  const history = new History()
  try {
    for await (const line of linesOf(asUtf8(source.stream(), { file }), lineBytesMax)) {
      const problem = 'problem' in line ? line.problem : (inexact(line.text) ?? history.add(line.number, line.text))
      if (problem !== undefined) throw usage(`${file}, line ${line.number}: ${problem}`)
      say(() => `${line.number} lines read`)
    }
  } catch (cause) {
    if (cause instanceof CommandExit) throw cause
    throw systemFailure(`reading ${file} failed`, cause)
  }
  const progress = (done: number, total: number): void => say(() => `${done} of ${total} keys checked`)
  const report = checkCalls(history, { model, level, statesMax: states, progress })
  if (!report.ok) throw usage(`${file}, ${report.problem}`)
  if (json) await output.line(JSON.stringify(report.value))
  else for (const line of linesOfReport(report.value)) await output.line(line)
  if (report.value.verdict === 'violated') throw new CommandExit(exitStatus.failed, '')
  if (report.value.verdict === 'undecided') throw new CommandExit(exitStatus.unavailable, '')
}

/** Rounded, two different values could look equal, and the verdict would be wrong. */
const inexact = (text: string): string | undefined =>
  hasInexactNumber(text) ? 'an integer beyond 2^53 would be rounded; write it as a string' : undefined

function atTimes(output: Output): (text: () => string) => void {
  let next = Date.now() + progressMs
  return text => {
    if (Date.now() < next) return
    output.note(text())
    next = Date.now() + progressMs
  }
}

function linesOfReport({ model, verdict, calls, findings }: Report): string[] {
  const words = { holds: 'holds', violated: 'VIOLATED', undecided: 'UNDECIDED' }
  return [...findings.flatMap(linesOfFinding), `${words[verdict]}: ${model}, ${calls} calls`]
}

const linesOfFinding = ({ kind, allowed, explanation: [first = '', ...rest] }: Finding): string[] => [
  `${kind}${allowed ? ' (allowed at this level)' : ''}: ${first}`,
  ...rest.map(line => `  ${line}`),
]

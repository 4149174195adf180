/**
 * The suite `sync`: the round trips until another device shows an edit, beside Yjs, and the
 * processor time of sending waiting drafts, beside the same writes in transactions. The cases of a
 * witness are in `sync/lone-cases.ts`.
 */
import { messageOf } from '../../src/base/errors.ts'
import { median } from './measure.ts'
import { aligned } from './report.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'
import type { Target } from './sync/devices.ts'
import { loneCases, loneEngineNames, loneRoundTripMs, measureLone } from './sync/lone-cases.ts'
import { type Driver, inChromium, inNode } from './sync/platforms.ts'
import { type Served, serve } from './sync/servers.ts'

const roundTripMs = 100
const latencyCases = { 'one-edit': 'oneEdit', typing: 'typing', burst: 'burst' } as const
const systems = ['member-draft', 'member-collections', 'link-draft', 'link-collections', 'yjs']

export const syncCaseNames: readonly string[] = [
  ...Object.keys(latencyCases),
  'backlog',
  ...loneCases.map(({ name }) => name),
]
export const syncEngineNames: readonly string[] = [
  ...systems,
  ...systems.map(name => `${name}-chromium`),
  ...loneEngineNames,
]

const titles = {
  roundTrips: `round trips of ${roundTripMs} ms`,
  processorMs: 'ms of processor time',
  loneRoundTrips: `round trips of ${loneRoundTripMs} ms`,
  mebibytes: 'MiB',
}
const decimals = { roundTrips: 1, processorMs: 0, loneRoundTrips: 2, mebibytes: 1 }
type Unit = keyof typeof titles

interface Figure {
  readonly case: string
  readonly engine: string
  readonly unit: Unit
  readonly value: number
}

export async function reportSync(options: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const figures: Figure[] = []
  let failures = 0
  for (let round = 1; round <= options.rounds; round++) {
    for (const engine of rotated(options.engines, round)) {
      options.progress(`round ${round}: ${engine}`)
      try {
        if (loneEngineNames.includes(engine))
          for await (const figure of measureLone(engine, options)) figures.push({ ...figure, engine })
        else await measureEngine(engine, sizes, options, figure => figures.push({ ...figure, engine }))
      } catch (error) {
        failures++
        options.progress(`${engine} failed: ${messageOf(error)}`)
      }
    }
  }
  const tables = (Object.keys(titles) as Unit[]).map(unit =>
    tableOf(
      unit,
      figures.filter(one => one.unit === unit),
    ),
  )
  const text = tables.flatMap(table => (table.lines.length > 0 ? table.text : [])).join('\n\n')
  return { lines: tables.flatMap(({ lines }) => lines), text, failures }
}

async function measureEngine(
  engine: string,
  sizes: readonly number[],
  options: SuiteOptions,
  record: (figure: Omit<Figure, 'engine'>) => void,
): Promise<void> {
  const [room, api] = engine.split('-') as [Target['room'], string?]
  const usesDrafts = api === 'draft'
  const inNewRoom = async (delayMs: number, run: (devices: Driver, served: Served) => Promise<void>): Promise<void> => {
    const served = await serve(room, delayMs, options)
    try {
      const devices = await (engine.endsWith('-chromium') ? inChromium : inNode)(options)
      await run(devices, served).finally(devices.stop)
    } finally {
      await served.stop()
    }
  }

  const cases = Object.entries(latencyCases).filter(([name]) => options.cases.includes(name))
  if (cases.length > 0) {
    await inNewRoom(roundTripMs, async ({ call }, { target, check }) => {
      await call('openPair', target, usesDrafts)
      for (const [name, method] of cases) {
        const ms = Number(await call(method))
        await check(0)
        record({ case: name, unit: 'roundTrips', value: ms / roundTripMs })
      }
    })
  }

  if (room !== 'link' || !options.cases.includes('backlog')) return
  for (const count of sizes) {
    await inNewRoom(0, async ({ call, processorMs }, { target, proxy, check }) => {
      await call('openPeer', target)
      proxy.hold()
      if (usesDrafts) await call('saveDrafts', count)
      const beforeMs = await processorMs()
      proxy.release()
      await (usesDrafts ? call('awaitDrafts') : call('transact', count))
      const value = (await processorMs()) - beforeMs
      await check(count)
      record({ case: `backlog-${count}`, unit: 'processorMs', value })
    })
  }
}

function tableOf(unit: Unit, figures: readonly Figure[]): Pick<Report, 'lines' | 'text'> {
  const cases = [...new Set(figures.map(one => one.case))]
  const lines: object[] = []
  const rows = [...new Set(figures.map(one => one.engine))].map(engine => [
    engine,
    ...cases.map(name => {
      const values = figures.filter(one => one.case === name && one.engine === engine).map(one => one.value)
      if (values.length === 0) return '–'
      lines.push({
        suite: 'sync',
        case: name,
        engine,
        rounds: values.length,
        [unit]: Number(median(values).toFixed(2)),
      })
      return median(values).toFixed(decimals[unit])
    }),
  ])
  return { lines, text: aligned([[titles[unit], ...cases], ...rows]) }
}

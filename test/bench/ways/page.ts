/** The page of the suite `ways`. Its database is in a worker, with default options. */
import type { Span } from '../measure.ts'
import { byKeys, prepareCase, type WayCase } from './work.ts'

const build = `${location.origin}/harmonydb/index.js`
const { openDatabase } = await import(build)
const way = byKeys(await openDatabase({ name: 'bench' }))
let current: WayCase

export async function prepare({ name, records }: { name: string; records: number }): Promise<void> {
  current = await prepareCase(way, name, records)
}
export const turn = (span: Span) => current.turns(span)
export const check = () => current.check()

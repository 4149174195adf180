/** Runs in the page: a shared tab of this build, or of the release that the site serves. */
import * as current from '../../../platform/browser/page/entry.ts'
import { openNotices } from '../../../platform/browser/tabs/notices.ts'

let db: current.Database
const events: current.DatabaseEvent[] = []

export async function start(build: 'released' | 'current'): Promise<void> {
  const { openDatabase }: typeof current =
    build === 'current' ? current : await import(`${location.origin}/released/index.js`)
  db = await openDatabase({ name: 'shop', onEvent: event => void events.push(event) })
}

export const outdated = () => events.filter(({ type }) => type === 'peerOutdated')

/** Resolves once tabs have looked for a holder that many times. */
export function untilSought(times: number): Promise<void> {
  let left = times
  return new Promise(resolve => {
    const notices = openNotices('shop', ({ type }) => {
      if (type !== 'seeking' || --left > 0) return
      notices.close()
      resolve()
    })
  })
}

export const get = (key: string) => db.get(key)

/** The code of the error, if the write fails. */
export const put = (key: string, value: unknown) =>
  db.put(key, value).then(
    () => undefined,
    (error: current.HarmonyError) => error.code,
  )

/** Runs in the page: a steady user with this build, or with the release that the site serves. */
import * as current from '../../../platform/browser/page/entry.ts'
import { board } from '../../released/board.ts'
import type { Address } from '../../released/steady-load.ts'
import { SteadyUser } from '../../released/steady-user.ts'
import type { Build } from './tabs-page.ts'

let user: SteadyUser

/** @returns The access that the host has given the user. */
export async function start(build: Build, name: string, address: Address) {
  const { openDatabase }: typeof current =
    build === 'current' ? current : await import(`${location.origin}/released/index.js`)
  const db = await openDatabase({ name, ...board, cluster: { ...address, token: () => name } })
  user = new SteadyUser(db, name)
  return db.cluster.status().access
}

export const nextRound = () => user.nextRound()
export const stop = () => user.stop()
export const differences = (rounds: Readonly<Record<string, number>>) => user.differences(rounds)

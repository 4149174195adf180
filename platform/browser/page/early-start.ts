/**
 * A script of its own, which `harmonydb/vite` puts before those of the app. The worker then starts
 * while the browser still compiles them. Its element names the worker's addresses.
 */
import { holderLockName, nameIn } from '../tabs/names.ts'
import { type Address, launchAhead } from './launch.ts'

/** The app may open its database only after a login, and an idle worker takes memory. */
const idleMsMax = 30_000

const { worker, rooms } = globalThis.document?.currentScript?.dataset ?? {}
const at = (file: string): URL => new URL(file, document.baseURI)
const addressOf = (store: string): Address => Object.assign(at(store), rooms && { rooms: at(rooms) })
const ahead = worker === undefined ? undefined : launchAhead(addressOf(worker))
if (ahead !== undefined) {
  void ahead.imported.then(() => setTimeout(ahead.end, idleMsMax))
  // Another tab probably runs the worker. To ask first would delay every other start.
  const isHolder = ({ name = '' }: LockInfo): boolean => name === holderLockName(nameIn(name) ?? '')
  navigator.locks?.query().then(({ held = [] }) => held.some(isHolder) && ahead.end(), ahead.end)
}

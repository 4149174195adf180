/**
 * A script of its own, which `harmonydb/vite` puts before those of the app. The worker then starts
 * while the browser still compiles them. Its element names the worker's address.
 */
import { holderLockName, nameIn } from '../tabs/names.ts'
import { launchAhead } from './launch.ts'

/** The app may open its database only after a login, and an idle worker takes memory. */
const idleMsMax = 30_000

const address = globalThis.document?.currentScript?.dataset['worker']
const ahead = address === undefined ? undefined : launchAhead(new URL(address, document.baseURI))
if (ahead !== undefined) {
  void ahead.imported.then(() => setTimeout(ahead.end, idleMsMax))
  // Another tab probably runs the worker. To ask first would delay every other start.
  const isHolder = ({ name = '' }: LockInfo): boolean => name === holderLockName(nameIn(name) ?? '')
  navigator.locks?.query().then(({ held = [] }) => held.some(isHolder) && ahead.end(), ahead.end)
}

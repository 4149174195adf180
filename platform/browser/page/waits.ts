/** What `openDatabase` can wait for, how long, and what it says then (`opening.ts`). */

import { openBridge } from '../../../src/kv/rpc/bridge.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'
import type { CoreWait, Reporter, ReportListener } from '../../network/opening-wire.ts'
import type { Opening, Wait } from './opening.ts'

/** For one request to the browser, which takes milliseconds as a rule. */
const answerS = 20
const otherTab = 'another tab of this site may be frozen while it uses the storage: close that tab, and try again'

/** It ends by itself, or the user ends it. */
export const forOthers: Wait = { limitS: Number.POSITIVE_INFINITY, problem: '' }

/** Closing writes a checkpoint, and reports no progress. */
export const forClosing: Wait = {
  limitS: 60,
  problem: `an earlier database of this name in this page has not closed; ${otherTab}`,
}

/**
 * Includes the time to load the script of an application's worker. If the application has started
 * that worker earlier, the event of a failed download may be over, and only silence is left.
 */
export const forWorker: Wait = {
  limitS: 30,
  code: 'VALIDATION',
  problem:
    'the worker could not be started: it does not answer; the download of its script has failed or stalled, or the script does not import "harmonydb/worker"',
}

/** The guest's own time limit is shorter. */
export const forHost: Wait = { limitS: 60, problem: 'the host does not answer; check its address and the network' }

export const forHolder: Wait = {
  limitS: answerS,
  problem:
    'the tab that holds the database does not answer: the browser may have frozen it. Show that tab, or close it',
}

/** Another holder keeps the main slot. An event asks the user to close its tab. */
export const forSlot: Wait = { ...forOthers }

/** A deletion waits for other tabs within limits of its own, and reports no progress. */
export const forDeletion: Wait = { limitS: 60, problem: `the database is still being deleted; ${otherTab}` }

export const forOutbox: Wait = { limitS: answerS, problem: `IndexedDB does not open the drafts; ${otherTab}` }

export const ofCore: Readonly<Record<CoreWait, Wait>> = {
  locks: { limitS: answerS, problem: 'the browser does not answer a request for Web Locks; reload the page' },
  indexeddb: { limitS: answerS, problem: `IndexedDB does not answer; ${otherTab}` },
  opfs: { limitS: answerS, problem: `the origin private file system does not answer; ${otherTab}` },
  slot: forSlot,
  core: { limitS: answerS, problem: 'the database has stopped while it was opening; try again' },
}

export interface Reports {
  /** For the core. */
  readonly port: RpcPort
  stop(): void
}

/** Lets the reports of a core count as progress, until they are stopped or the opening ends. */
export function hearReports(opening: Opening, onLifeLock = (): void => {}): Reports {
  const { port1, port2 } = new MessageChannel()
  const core = openBridge<ReportListener, Reporter>(port1 as RpcPort, {
    progress: ({ waitsFor }) => opening.progress(ofCore[waitsFor]),
    rejected({ unhandled }) {
      opening.unhandled = unhandled
    },
    holdsLifeLock: onLifeLock,
  })
  const stop = (): void => {
    void core.remote.stop()
    core.close()
  }
  opening.onEnd(stop)
  return { port: port2 as RpcPort, stop }
}

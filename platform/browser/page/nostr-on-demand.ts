/** Loads `nostr.ts` when a core first names a Nostr relay. */
import { messageOf } from '../../../src/base/errors.ts'
import { loadPart } from '../../../src/kv/database/layers/load-part.ts'
import { openBridge } from '../../../src/kv/rpc/bridge.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'
import type { NostrRequest, RelayCalls, RelayEvents } from '../../network/nostr/wire.ts'
import { atMost, whenAborted } from '../tabs/at-most.ts'

const retryMs = 5000

/**
 * The core's calls wait, in their order, until the session runs.
 * @param coreEnded A worker that dies closes no session.
 */
export function startRelaySession(request: NostrRequest, coreEnded: AbortSignal): void {
  const ending = new AbortController()
  const close = (): void => {
    ending.abort()
    core.close()
  }
  const core = openBridge<RelayCalls, RelayEvents>(request.port as RpcPort, {
    send: ({ to, signal }) => loading.then(session => session?.send(to, signal)),
    probe: () => loading.then(session => session?.probe()),
    close,
  })
  coreEnded.addEventListener('abort', close, { signal: ending.signal })
  const loading = load(request, core.remote, ending.signal)
}

/** Undefined: the session has ended before its script arrived. */
async function load(request: NostrRequest, core: RelayEvents, ended: AbortSignal) {
  const over = whenAborted(ended)
  while (!ended.aborted) {
    try {
      const { runRelaySession } = await loadPart(() => import('./nostr.ts'), 'runRelaySession')
      if (!ended.aborted) return runRelaySession(request, core, ended)
    } catch (error) {
      core.state({ state: 'down', reason: messageOf(error) })
      await atMost(retryMs, over)
    }
  }
  return undefined
}

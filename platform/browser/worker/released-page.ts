/**
 * The bridges to a page of 0.3. Such a page runs this worker if it takes over from a tab of this
 * build, and cannot load its own script. Its message for a call is the argument, with the name of
 * the function as `op`.
 */
import { type Bridge, type OpenBridge, openBridge, type Remote } from '../../../src/kv/rpc/bridge.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'
import { bridgeVersion, otherBuild } from '../../network/opening-wire.ts'

/** @throws HarmonyError VERSION_MISMATCH */
export function bridgeFor(request: { readonly bridgeVersion?: number; readonly tabs?: string }): OpenBridge {
  if (request.bridgeVersion === bridgeVersion) return openBridge
  if (request.bridgeVersion === undefined && request.tabs === 'shared') return openReleasedBridge
  throw otherBuild()
}

function openReleasedBridge<Own, Theirs>(port: RpcPort, own: Own): Bridge<Theirs> {
  const calls = own as Readonly<Record<string, (argument: unknown) => unknown>>
  const onMessage = async ({ data }: { readonly data?: unknown }): Promise<void> => {
    // Two calls have no `op`: `stop` is an empty message, and `end` is its name, and is answered.
    await calls[Object(data).op ?? data ?? 'stop']?.(data)
    if (data === 'end') port.postMessage('ready', [])
  }
  const call = (op: string) => async (argument?: { readonly port?: object }) =>
    port.postMessage({ op, ...argument }, argument?.port ? [argument.port] : [])
  port.addEventListener('message', onMessage)
  port.start?.()
  return {
    remote: new Proxy({} as Remote<Theirs>, { get: (_, op: string) => call(op) }),
    close() {
      port.removeEventListener('message', onMessage)
      port.close?.()
    },
  }
}

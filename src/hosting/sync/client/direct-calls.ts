/**
 * Implements `db.call`, which asks the host to run a server function of the app, and waits for its
 * result. Unlike a draft, such a call is not stored on the device to be sent later.
 */

import type { DirectCallOptions, UntypedCalls } from '../../../api/types.ts'
import { decodeArgument, encodeArgument } from '../../../app/drafts/format/arguments.ts'
import { byName } from '../../../app/drafts/format/by-name.ts'
import { unlessAborted } from '../../../kv/database/abort.ts'
import { outgoingOf } from '../../../kv/database/writes/outgoing.ts'
import { optionsOf } from '../../../kv/options/option-names.ts'
import { aborted, idempotencyKeyOf, invalid, signalOf, timeoutOf } from '../../../kv/options/options.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { callNameLengthMax, type InvokeRequest } from '../protocol/requests.ts'

export type DirectCall = Pick<InvokeRequest, 'name' | 'args' | 'idempotencyKey'>

const names: { readonly [Name in keyof Required<DirectCallOptions>]: 1 } = {
  idempotencyKey: 1,
  signal: 1,
  timeoutMs: 1,
}

/** @param send Resolves with the encoded result. */
export function directCalls(
  core: Data,
  send: (call: DirectCall, timeoutMs: number) => Promise<Uint8Array>,
): UntypedCalls {
  return byName(name => async (args?: unknown, given?: DirectCallOptions) => {
    const options = optionsOf(given, names)
    const signal = signalOf(options)
    if (name.length > callNameLengthMax) throw invalid(`the name of a call has at most ${callNameLengthMax} characters`)
    if (signal?.aborted) throw aborted(signal, false)
    const call = { name, args: encodeArgument(args), idempotencyKey: idempotencyKeyOf(options) }
    const sending = outgoingOf(core).inOrder(core, {
      ops: [{ value: call.args }],
      timeoutMs: timeoutOf(options),
      send: ({ timeoutMs }) => send(call, timeoutMs),
    })
    return decodeArgument(await unlessAborted(sending, signal, true))
  })
}

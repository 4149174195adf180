/** Gets the token for a connection from the app, and checks what the app has returned. */

import type { HostedOptions } from '../../../api/types.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { decodeText, encodeText } from '../../../base/text.ts'
import { tokenBytesMax, tokenTooLarge } from '../../../engine/mesh/guest-handshake.ts'
import { isOutage } from '../protocol/outage.ts'
import type { Input } from './machine.ts'
import { hintOf, isOpaque } from './token-hint.ts'

/** Whether the function `token` has thrown. A refusal by the host has no cause. */
export const isTokenFailure = (error: unknown): boolean =>
  isHarmonyError(error, 'UNAUTHORIZED') && error.cause !== undefined

/**
 * Returns a function that asks the app for a token. A token is dropped if a later call has returned
 * first.
 * @param onPromise Called whenever `token` returns a promise.
 */
export function tokenSource(
  token: HostedOptions['token'],
  dispatch: (input: Input) => void,
  onPromise: () => void,
): (retriesNull: boolean) => void {
  let [asked, answered] = [0, 0]
  const ask = async (retriesNull: boolean): Promise<Uint8Array> => {
    const bytes = await tokenOf(token ?? '', onPromise)
    return bytes.length === 0 && retriesNull ? ask(false) : bytes
  }
  return async retriesNull => {
    const number = ++asked
    const input = await ask(retriesNull).then(
      (bytes): Input => ({
        type: 'token',
        token: { bytes, hint: hintOf(decodeText(bytes)), isOpaque: isOpaque(decodeText(bytes)) },
      }),
      (error): Input => ({ type: 'tokenFailed', error }),
    )
    // Ignore the failure of an earlier call: the newest one may still succeed.
    if (number < (input.type === 'token' ? answered : asked)) return
    answered = number
    dispatch(input)
  }
}

/**
 * Empty if no user is signed in.
 * @throws UNAUTHORIZED, or a retryable TIMEOUT during an outage of the login.
 */
async function tokenOf(token: NonNullable<HostedOptions['token']>, onPromise: () => void): Promise<Uint8Array> {
  let text: unknown
  try {
    const returned = typeof token === 'string' ? token : token()
    if (typeof returned === 'object' && returned !== null) onPromise()
    text = (typeof token === 'string' ? token : await returned) ?? ''
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : typeof cause === 'string' ? cause : 'see the cause'
    throw new HarmonyError(isOutage(cause) ? 'TIMEOUT' : 'UNAUTHORIZED', `the function token has failed: ${why}`, {
      cause,
    })
  }
  if (typeof text !== 'string')
    throw new HarmonyError(
      'UNAUTHORIZED',
      `the function token must return a string or null, not a value of type ${typeof text}`,
    )
  const bytes = encodeText(text)
  if (bytes.length > tokenBytesMax) throw new HarmonyError('UNAUTHORIZED', tokenTooLarge)
  return bytes
}

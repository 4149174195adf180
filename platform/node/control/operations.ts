/**
 * What a command asks of a host itself, as opposed to one of its rooms: `POST /control/NAME` with
 * the token of `server.ts`. The body is the list of arguments, and the answer is the result, both
 * as values of the database. A failure has the status and the body of a refusal (`port.ts`).
 */
import http from 'node:http'
import { buffer } from 'node:stream/consumers'
import { buildLevel } from '../../../src/base/levels.ts'
import { decodeValue, encodeValue, HarmonyError } from '../../../src/index.ts'
import { answerStatus, pathOf } from '../listener.ts'
import type { ControlAddress } from './client.ts'
import { decodeRefusal, encodeRefusal, frameBytesMax, levelHeader, levelRefusalOf, refusedStatus } from './port.ts'
import { controlPath, isOperator } from './server.ts'

const valueType = 'application/x-harmonydb-value'

export interface Caller {
  /** The command has ended, so a long operation can stop. */
  isGone(): boolean
}

export type OperationTable = Readonly<Record<string, (this: Caller, ...args: never[]) => unknown>>

/** Never rejects. */
export async function answerOperation(
  operations: OperationTable,
  token: string,
  request: http.IncomingMessage,
  response: http.ServerResponse,
): Promise<void> {
  if (!isOperator(request, token)) return answerStatus(response, 401)
  if (!(Number(request.headers['content-length']) <= frameBytesMax)) return answerStatus(response, 413)
  try {
    const name = pathOf(request).slice(controlPath.length + 1)
    const args = decodeValue(await buffer(request))
    const refusal = levelRefusalOf(request, 'command')
    if (refusal !== undefined) throw refusal
    if (!Object.hasOwn(operations, name) || !args.ok || !Array.isArray(args.value))
      throw new HarmonyError('VERSION_MISMATCH', 'the running host has another version of HarmonyDB than this command')
    const caller: Caller = { isGone: () => request.socket.destroyed }
    const result = encodeValue({ value: await operations[name]!.apply(caller, args.value as never[]) }, 'the answer')
    response.writeHead(200, { 'content-type': valueType }).end(result)
  } catch (error) {
    response.writeHead(refusedStatus).end(encodeRefusal(error))
  }
}

/**
 * Undefined if nothing listens at the address, or another program does: then the host that wrote
 * the address is gone.
 * @throws HarmonyError TIMEOUT, CLOSED, and why the host refuses.
 */
export async function askControl(
  { url, token }: ControlAddress,
  name: string,
  args: readonly unknown[],
  timeoutMs: number | undefined,
): Promise<{ readonly value: unknown } | undefined> {
  const body = encodeValue(args, 'the arguments')
  const signal = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs)
  const headers = { authorization: `Bearer ${token}`, [levelHeader]: buildLevel, 'content-length': body.length }
  let response: http.IncomingMessage
  let bytes: Buffer
  try {
    response = await new Promise((resolve, reject) => {
      const options = { method: 'POST', headers, agent: false, ...(signal && { signal }) }
      http
        .request(`${url.replace(/^ws/, 'http')}/${name}`, options, resolve)
        .on('error', reject)
        .end(body)
    })
    bytes = await buffer(response)
  } catch (cause) {
    const unknown = 'it may still do what was asked'
    if (signal?.aborted)
      throw new HarmonyError('TIMEOUT', `the host has not answered within ${Math.round(timeoutMs!)} ms; ${unknown}`)
    if ((cause as NodeJS.ErrnoException).code !== 'ECONNRESET') return undefined
    throw new HarmonyError('CLOSED', `lost the connection to the host; ${unknown}`, { cause })
  }
  const refusal = response.statusCode === refusedStatus && decodeRefusal(bytes.toString())
  if (refusal) throw refusal
  const answer = response.headers['content-type'] === valueType ? decodeValue(bytes) : undefined
  return answer?.ok ? (answer.value as { readonly value: unknown }) : undefined
}

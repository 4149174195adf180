/**
 * `POST /rooms/R/calls/NAME`: the body is the argument as JSON, and so is the result. Cookies are
 * never read, so a page of any site may call: it can only use a token that it has.
 *
 * The body may have `messageBytes`, which for a visitor is always the limit of guests, and must
 * arrive within ten seconds. A request never creates a room, and one user's calls run one after the
 * other.
 */
import type http from 'node:http'
import {
  type CallBody,
  type CallFailure,
  type CallOutcome,
  type MemoryAccount,
  overLimit,
  refusal,
  tooLarge,
} from '../../../src/hosting/sync/server/guest-host.ts'
import { type ErrorCode, jsonOf } from '../../../src/index.ts'

const bodyMs = 10_000

const cors = {
  'access-control-allow-origin': '*',
  'access-control-expose-headers': 'retry-after, harmonydb-version',
}

const statuses: { readonly [Code in ErrorCode]?: number } = {
  VALIDATION: 400,
  INVALID_VALUE: 400,
  UNAUTHORIZED: 401,
  FORBIDDEN: 403,
  ABSENT: 404,
  TOO_LARGE: 413,
  REFUSED: 422,
  BOUND: 422,
  COMMIT_UNKNOWN: 504,
  QUOTA: 507,
}

/** The limits that one caller, or its room, has used up. At the others the host is busy. */
const ownLimits = /^(requests\w+|writesPerSecond|bytesPer\w+|busyMsPerSecond|linksPerAddress)$/
const dayMs = 24 * 60 * 60 * 1000

/** Answers all methods but POST. Returns whether it has. */
export function answersMethod({ method }: http.IncomingMessage, response: http.ServerResponse): boolean {
  if (method === 'POST') return false
  const preflight = {
    'access-control-allow-methods': 'POST',
    'access-control-allow-headers': 'authorization, content-type, idempotency-key',
    'access-control-max-age': '86400',
  }
  if (method === 'OPTIONS') response.writeHead(204, { ...cors, ...preflight }).end()
  else answerJson(response, 405, { allow: 'POST, OPTIONS' }, { code: 'VALIDATION', message: 'a call needs POST' })
  return true
}

/** A header of another form gives a token that no login accepts, so its caller is no visitor. */
export const tokenOf = ({ headers: { authorization } }: http.IncomingMessage): string | undefined =>
  authorization?.replace(/^bearer +/i, '')

/** The IETF's draft has the key in quotes, and most clients send none. */
export const idempotencyKeyOf = ({ headers }: http.IncomingMessage): string | undefined =>
  headers['idempotency-key']?.toString().replace(/^"(.*)"$/, '$1')

export function answerCall(request: http.IncomingMessage, response: http.ServerResponse, outcome: CallOutcome): void {
  // A timeout of the app's framework may have answered.
  if (response.headersSent) return
  if (outcome.type === 'result') answerJson(response, 200, { 'harmonydb-version': outcome.version }, outcome.result)
  else answerFailure(response, outcome)
  if (request.complete) return
  // A client that is still sending would miss the answer if the connection were closed at once.
  const timer = setTimeout(() => request.destroy(), bodyMs).unref()
  request.once('close', () => clearTimeout(timer)).resume()
}

function answerFailure(
  response: http.ServerResponse,
  { code, message, retryable, issues, details }: CallFailure,
): void {
  const limit = details?.limit ?? ''
  const status = retryable ? (ownLimits.test(limit) ? 429 : 503) : (statuses[code] ?? 500)
  const seconds = limit === 'bytesPerDay' ? Math.ceil((dayMs - (Date.now() % dayMs)) / 1000) : 1
  const headers = {
    ...(retryable && { 'retry-after': `${seconds}` }),
    ...(status === 401 && { 'www-authenticate': 'Bearer' }),
  }
  answerJson(response, status, headers, {
    code,
    message,
    reason: details?.reason,
    retryable,
    ...(issues?.length && { issues }),
  })
}

function answerJson(
  response: http.ServerResponse,
  status: number,
  own: http.OutgoingHttpHeaders,
  value: unknown,
): void {
  const body = JSON.stringify(value ?? null, asJson)
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
  response.writeHead(status, { ...cors, ...headers, 'cache-control': 'no-store', ...own }).end(body)
}

/** The call has been committed, so every value has to become JSON. */
function asJson(_: string, value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}`
  if (value instanceof Blob) return Object.values(jsonOf(value) as object)[0]
  if (value instanceof Map || value instanceof Set) return [...value]
  return value instanceof Uint8Array ? Buffer.from(value).toString('base64') : value
}

/**
 * An empty body is no argument.
 * @param parsed What a body parser in front has made of the body. Default: `request.body`.
 * @throws ForGuest
 */
export async function bodyOf(
  request: http.IncomingMessage,
  memory: MemoryAccount,
  bytesMax: number,
  parsed: unknown,
): Promise<CallBody> {
  const { 'content-length': length, 'transfer-encoding': coding, 'content-type': type = '' } = request.headers
  const isEmpty = length === '0' || (length === undefined && coding === undefined && request.httpVersionMajor < 2)
  if (isEmpty) return { bytes: 0, parse: () => undefined }
  if (Number(length) > bytesMax) throw tooLarge(bytesMax)
  if (!request.readableDidRead) return ofJson(await bytesOf(request, memory, bytesMax))
  const body = parsed === undefined ? (request as { readonly body?: unknown }).body : parsed
  const isJson = /^[^;]*[/+]json\b/i.test(type)
  if (body instanceof Uint8Array || (typeof body === 'string' && !isJson)) return ofJson(Buffer.from(body))
  if (body !== undefined && isJson) return { bytes: Number(length ?? 0), parse: () => body }
  throw refusal('VALIDATION', 'a body parser of the server has taken the body; send it as application/json')
}

const ofJson = (body: Buffer): CallBody => ({
  bytes: body.length,
  parse() {
    try {
      return body.length === 0 ? undefined : JSON.parse(body.toString())
    } catch {
      throw refusal('VALIDATION', 'the body must be the argument of the call as JSON, or empty')
    }
  },
})

function bytesOf(request: http.IncomingMessage, memory: MemoryAccount, bytesMax: number): Promise<Buffer> {
  // One buffer, because a list of chunks of one byte would take a hundred times their size.
  let body = Buffer.alloc(0)
  let length = 0
  return new Promise<Buffer>((resolve, reject) => {
    const settle = (error?: unknown): void => {
      clearTimeout(timer)
      request.off('data', onData).off('end', settle).off('close', onLate)
      memory.add(-body.length)
      if (error === undefined) resolve(body.subarray(0, length))
      else reject(error)
    }
    const onData = (chunk: Buffer): void => {
      const needed = length + chunk.length
      if (needed > bytesMax) return settle(tooLarge(bytesMax))
      if (needed > body.length) {
        const size = Math.min(2 * needed, bytesMax)
        if (memory.isExhausted(size)) return settle(overLimit('memoryBytes', 'the host is busy with other guests'))
        memory.add(size - body.length)
        body = Buffer.concat([body], size)
      }
      length += chunk.copy(body, length)
    }
    const onLate = (): void => settle(refusal('TIMEOUT', `the body has not arrived within ${bodyMs} ms; retry`))
    const timer = setTimeout(onLate, request.destroyed ? 0 : bodyMs)
    request.on('data', onData).on('end', settle).on('close', onLate)
  })
}

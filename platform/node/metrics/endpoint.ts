/**
 * Where `/metrics` answers. The main port of a server is public, so the metrics get a port of their
 * own, or a token. With both, they are on that port alone, and it needs the token.
 */
import http from 'node:http'
import { answerStatus, answerText, hasBearer, listen, pathOf } from '../listener.ts'

export interface MetricsOptions {
  /** Serves `/metrics` on a port of its own. 0 takes any free port. */
  readonly port?: number | undefined
  /** The address of that port. Default: '127.0.0.1'. */
  readonly host?: string | undefined
  /** Requests need `Authorization: Bearer` with this token. */
  readonly token?: string | undefined
}

/** A header cannot carry every text. */
export const isMetricsToken = (token: unknown): boolean => typeof token === 'string' && /^[!-~]{1,1024}$/.test(token)
export const metricsTokenForm = 'must have 1 to 1,024 ASCII characters, and no spaces'

export interface MetricsEndpoint {
  /** Undefined without a port of their own. */
  readonly url: string | undefined
  /** Whether a public port may pass its requests for `/metrics` to `answer`. */
  readonly isOnMainPort: boolean
  answer(request: http.IncomingMessage, response: http.ServerResponse): void
  close(): void
}

/**
 * @param option Names the port's option in an error.
 * @throws HarmonyError LOCKED, VALIDATION
 */
export async function offerMetrics(
  { port, host = '127.0.0.1', token }: MetricsOptions,
  text: () => string,
  option: string,
): Promise<MetricsEndpoint> {
  const answer: MetricsEndpoint['answer'] = (request, response) => {
    if (token === undefined || hasBearer(request, token)) answerText(response, 'text/plain; version=0.0.4', text)
    else answerStatus(response, 401, { 'www-authenticate': 'Bearer' })
  }
  if (port === undefined) return { url: undefined, isOnMainPort: token !== undefined, answer, close() {} }
  const server = http.createServer((request, response) =>
    pathOf(request) === '/metrics' ? answer(request, response) : answerStatus(response, 404),
  )
  const { address, close } = await listen(server, host, port, option)
  return { url: `http://${address}/metrics`, isOnMainPort: false, answer, close }
}

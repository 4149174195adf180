/**
 * What `serve` and `host` share as processes that run until a signal: their port, the files of
 * --web, their output, the errors of the app's code, and the order of their end.
 */
import http from 'node:http'
import { answerStatus, type Listener, listen, pathOf } from '../../platform/node/listener.ts'
import type { MetricsOptions } from '../../platform/node/metrics/endpoint.ts'
import { isWebSocket } from '../../platform/node/routes.ts'
import { refuseUpgrade } from '../../platform/node/signaling/server.ts'
import { surviveAppErrors, textOfReport } from './app-errors.ts'
import { type Tell, teller } from './events.ts'
import { describe } from './exit-status.ts'
import type { Output } from './output.ts'
import { type Closed, webFiles } from './web-files.ts'

export interface DaemonOptions {
  readonly port: number
  readonly host: string
  readonly web: string | undefined
  readonly trustProxy: readonly string[] | undefined
  readonly metrics: MetricsOptions
  readonly metricsTokenFile: string | undefined
  readonly json: boolean
}

/** Returns false if it leaves the request to others. */
export type Route = (request: http.IncomingMessage, response: http.ServerResponse) => boolean

/**
 * A load balancer must be the one that closes an idle connection, or it sends requests into closing
 * ones. Amazon's waits 60 seconds, and Google's 600.
 */
const idleMsMax = 620_000

export class Daemon {
  readonly tell: Tell
  private readonly options: DaemonOptions
  private readonly server = http.createServer({ keepAliveTimeout: idleMsMax })
  private readonly closers: (() => void)[] = []
  /** Undefined while it starts. */
  private route: Route | undefined

  constructor(options: DaemonOptions, output: Output) {
    this.options = options
    this.tell = teller(options.json, output)
  }

  /** Tells the operator what a guest is not told. */
  readonly report = (error: unknown): void => {
    const message = textOfReport(error)
    this.tell('guests', { message }, [`guests: ${message}`])
  }

  surviveAppErrors(report = this.report): void {
    this.atEnd(surviveAppErrors(report))
  }

  /**
   * Until `answer` is called, all gets status 503 but `healthPath`: a start can take minutes, and a
   * process manager must not end it meanwhile.
   * @param isTaken Whether another listener of the server takes this upgrade.
   * @throws HarmonyError LOCKED, VALIDATION
   */
  async listen(
    healthPath: string,
    isTaken: (request: http.IncomingMessage) => boolean = () => false,
  ): Promise<Listener & { readonly server: http.Server }> {
    const { server, options } = this
    server.on('request', (request, response) => {
      if (this.route === undefined) answerStatus(response, pathOf(request) === healthPath ? 200 : 503)
      else if (!this.route(request, response)) answerStatus(response, 404)
    })
    // Clients such as that of Java offer HTTP/2 with each request, and expect an ordinary answer.
    Object.assign(server, { shouldUpgradeCallback: isWebSocket })
    server.on('upgrade', (request, socket) => {
      if (isTaken(request)) return
      socket.on('error', () => {})
      refuseUpgrade(socket, this.route === undefined ? '503 Service Unavailable' : '404 Not Found')
    })
    const listener = await listen(server, options.host, options.port, '--port')
    this.atEnd(listener.close)
    return { ...listener, server }
  }

  /** @param closed `--web .` is the folder in which the data and the secrets are, too. */
  answer(route: Route, closed: Closed): void {
    const { web, metricsTokenFile } = this.options
    const secrets = [...(closed.secrets ?? []), metricsTokenFile]
    const files = web === undefined ? undefined : webFiles(web, { ...closed, secrets, execArgv: process.execArgv })
    this.route = (request, response) => {
      if (route(request, response)) return true
      files?.(request, response)
      return files !== undefined
    }
  }

  async until(stopped: Promise<string>): Promise<void> {
    const reason = await stopped
    this.tell('stopping', { reason }, [`${reason}: stopping`])
  }

  atEnd(close: () => void): void {
    this.closers.push(close)
  }

  /** The port stays open while the data are closed, because other peers take over through it. */
  async end(closing: Promise<void> | undefined): Promise<void> {
    await closing?.catch(error => this.tell('error', { message: describe(error) }, [`closing: ${describe(error)}`]))
    for (const close of this.closers.splice(0).reverse()) close()
  }
}

/** The options with which tests and benchmarks start miniflare, the launcher of workerd. */

export interface WorkerOptions {
  /** One module, in JavaScript. It exports `default` and the class `Room`. */
  readonly script: string
  /** The folder in which the objects are stored. */
  readonly dir: string
  /** By default, a free one. */
  readonly port?: number
  readonly compatibilityDate?: string
  /** The name under which the worker finds the class `Room`. By default, `HARMONYDB`. */
  readonly binding?: string
  readonly variables?: Readonly<Record<string, unknown>>
  /** Keeps idle objects in memory. */
  readonly staysAwake?: boolean
  /** Gets each message that workerd or the worker prints. By default, they go to the console. */
  readonly onLog?: (message: string) => void
}

/** The ids of objects derive from this, and the recorded ledgers of releases have such ids. */
const unsafeUniqueKey = '-Room'

/** Describes one worker with Durable Objects on SQLite, which talks to nothing but loopback. */
export function miniflareOptions(options: WorkerOptions): object {
  const { script, dir, port = 0, compatibilityDate = '2026-04-01', binding = 'HARMONYDB' } = options
  const { variables = {}, staysAwake = false, onLog } = options
  const name = 'harmonydb'
  const values = Object.entries(variables).map(([key, value]) => [key, { type: 'json', value }])
  const config = {
    name,
    compatibilityDate,
    manifest: { mainModule: 'worker.mjs', modules: { 'worker.mjs': { type: 'esm', contents: script } } },
    env: { ...Object.fromEntries(values), [binding]: { type: 'durable-object', worker: name, exportName: 'Room' } },
    exports: {
      Room: { type: 'durable-object', storage: 'sqlite', unsafePreventEviction: staysAwake, unsafeUniqueKey },
    },
  }
  const refuse = (): never => {
    throw new Error('the worker must not fetch')
  }
  return {
    workers: [{ config, dev: { outboundService: { type: 'fetcher', handler: refuse } } }],
    resourcePersistencePath: dir,
    host: '127.0.0.1',
    port,
    // Otherwise miniflare asks Cloudflare for a sample of `request.cf`.
    cf: false,
    telemetry: { enabled: false },
    // Otherwise workers of the same name find each other through a folder in the user's home.
    enableDevRegistry: false,
    ...(onLog && { handleStructuredLogs: ({ message }: { message: string }) => onLog(message) }),
  }
}

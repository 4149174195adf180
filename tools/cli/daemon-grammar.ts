/** The options that `serve`, `host` and `signal` share. */
import { type Command, Option } from 'commander'
import { isMetricsToken, type MetricsOptions, metricsTokenForm } from '../../platform/node/metrics/endpoint.ts'
import { usage } from './exit-status.ts'
import { port } from './option-values.ts'
import { readSecretFile } from './text-input.ts'

/** @param variable An environment variable that replaces the default port, unless it is empty. */
export function listening(command: Command, variable?: string): Command {
  const option = new Option('--port <number>', 'port to listen on; 0 takes any free port').argParser(port).default(8787)
  return command
    .addOption(variable === undefined || process.env[variable] === '' ? option : option.env(variable))
    .option('--host <address>', 'address to listen on; 0.0.0.0 for all interfaces', '127.0.0.1')
}

export const trustProxy = [
  '--trust-proxy <addresses>',
  "proxies that may tell a client's address: addresses, networks or loopback, with commas between",
  (list: string, before: string[] = []): string[] => [...before, ...list.split(',').map(one => one.trim())],
] as const

export const withMetrics = (command: Command): Command =>
  command
    .option('--metrics-port <number>', 'serve /metrics on a port of its own', port)
    .option('--metrics-host <address>', 'address of that port', '127.0.0.1')
    .option(
      '--metrics-token-file <file>',
      '/metrics needs the first line of this file, or HARMONYDB_METRICS_TOKEN, as a bearer token; without --metrics-port it is then on the main port',
    )

export function metricsOptionsOf(given: {
  readonly metricsPort?: number
  readonly metricsHost: string
  readonly metricsTokenFile?: string
}): MetricsOptions {
  const { metricsPort: port, metricsHost: host, metricsTokenFile: secretFile } = given
  const token = secretFile === undefined ? process.env.HARMONYDB_METRICS_TOKEN || undefined : readSecretFile(secretFile)
  if (token !== undefined && !isMetricsToken(token)) throw usage(`the token of the metrics ${metricsTokenForm}`)
  return { port, host, token }
}

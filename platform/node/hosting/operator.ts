/**
 * What a host offers to its operator, from its start to its end: metrics and the control channel.
 */

import type { RequestCounts } from '../../../src/base/request-counts.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import type { HostStats } from '../../../src/hosting/host/types.ts'
import { optionsOf } from '../../../src/kv/options/option-names.ts'
import { invalid, shown } from '../../../src/kv/options/options.ts'
import {
  isMetricsToken,
  type MetricsEndpoint,
  type MetricsOptions,
  metricsTokenForm,
  offerMetrics,
} from '../metrics/endpoint.ts'
import { openControl } from './control.ts'
import { metricsOfHost } from './metrics.ts'

interface OperatorOptions {
  readonly metrics: MetricsOptions
  readonly control: boolean
}

export interface Operator {
  readonly metrics: MetricsEndpoint
  text(): string
  /** Never rejects. */
  close(): Promise<void>
}

/** @throws VALIDATION */
export function operatorOptionsOf(given: {
  readonly metrics?: MetricsOptions | undefined
  readonly control?: boolean | undefined
}): OperatorOptions {
  const { control = true } = given
  if (typeof control !== 'boolean') throw invalid(`control must be true or false, not ${shown(control)}`)
  const { port, host, token } = optionsOf(given.metrics, { port: 1, host: 1, token: 1 }, 'metrics')
  if (port !== undefined && !(Number.isInteger(port) && port >= 0 && port <= 65_535))
    throw invalid(`metrics.port must be a number from 0 to 65535, not ${shown(port)}`)
  if (host !== undefined && typeof host !== 'string')
    throw invalid(`metrics.host must be an address to listen on, not ${shown(host)}`)
  if (token !== undefined && !isMetricsToken(token)) throw invalid(`metrics.token ${metricsTokenForm}`)
  return { metrics: { port, host, token }, control }
}

/** @throws HarmonyError LOCKED if the port of the metrics is in use, VALIDATION. */
export async function openOperator(
  host: HostCore,
  dir: string,
  stats: () => HostStats,
  requests: RequestCounts,
  options: OperatorOptions,
): Promise<Operator> {
  const text = (): string => metricsOfHost(stats(), host.limits, requests)
  const metrics = await offerMetrics(options.metrics, text, 'metrics.port')
  try {
    const closeControl = options.control ? await openControl(host, dir, stats) : async () => {}
    return { metrics, text, close: () => closeControl().then(metrics.close) }
  } catch (error) {
    metrics.close()
    throw error
  }
}

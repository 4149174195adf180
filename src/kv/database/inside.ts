/**
 * What the devtools see of a database beyond its public interface. They are another bundle, so they
 * find it under a registered symbol.
 */

import type { DeclaredCollection } from './layers/collection-layer.ts'
import type { LayersAbove } from './layers/layers-above.ts'
import type { LiveQueryRegistry } from './live/live-query-registry.ts'
import type { LiveTracer } from './live/live-result.ts'

export const insideKey: unique symbol = Symbol.for('harmonydb.inside')

export interface Inside {
  readonly layers: LayersAbove
  readonly declared: readonly DeclaredCollection[]
  /** The registry of each space that has live results. */
  readonly lives: ReadonlySet<LiveQueryRegistry>
  readonly tracing: { tracer?: LiveTracer }
  readonly hasDrafts: boolean
  readonly isClosed: boolean
}

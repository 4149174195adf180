/**
 * Remembers which read rights one guest had in recent versions of the database, so that the host
 * can check a snapshot or a commit against the rights in its own version.
 *
 * A rule that reads the same values returns the same rights. So what it has returned in one state
 * holds from the last commit that changed its reads until the next one. If two such commits come
 * before the rule runs again, the rights between them stay unknown.
 */
import type { ByteRange } from '../../../base/bytes.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import { timeoutMsDefault } from '../../../kv/options/options.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { unpackBatches } from '../../../kv/ports/watch-batches.ts'
import type { ReadRights } from '../rules/read-rights.ts'

/** Watches are a few seconds behind at most. Few rights change more often in that time. */
const spansMax = 16

/** Both versions are included. */
export interface Span {
  from: number
  to: number
  readonly rights: ReadRights
}

export class RightsHistory {
  private readonly spans: Span[]

  constructor(first: Span) {
    this.spans = [first]
  }

  get newest(): Span {
    return this.spans.at(-1)!
  }

  add(span: Span): void {
    const { newest, spans } = this
    if (span.rights === newest.rights && span.from <= newest.to + 1) newest.to = Math.max(newest.to, span.to)
    else if (spans.push(span) > spansMax) spans.shift()
  }

  /** Undefined unless the rights are known, and the same, in all these versions. */
  during(from: number, to: number): ReadRights | undefined {
    return this.spans.findLast(span => span.from <= from && to <= span.to)?.rights
  }
}

/**
 * Finds in the log since when these ranges have been as they are in the version `until`.
 * @returns A version from `earliest` to `until`.
 */
export async function unchangedSince(
  core: Data,
  ranges: readonly ByteRange[],
  earliest: number,
  until: number,
): Promise<number> {
  if (until <= earliest) return until
  const watch = await core.watch({ ranges, since: versionOf(earliest as never), timeoutMs: timeoutMsDefault })
  try {
    for (let since = earliest; ;) {
      const next = watch.next()
      watch.flush()
      const commits = unpackBatches(await next)
      if (commits.length === 0) return since
      for (const { version, resync } of commits) {
        if (resync) return until
        if (version > until) return since
        since = version
      }
    }
  } finally {
    watch.close()
  }
}

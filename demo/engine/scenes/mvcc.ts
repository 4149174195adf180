/** The scene about past versions, their collection, and snapshots. */
import type { Snapshot } from '../../../src/api/types.ts'
import { checkpoint, runsOf, statusOf, timestampOf } from '../inside.ts'
import { count } from '../narration.ts'
import { type Answer, answerOf, type Scene, type Stage } from '../stage.ts'
import type { Shelf } from '../view.ts'

const told = (answer: Answer<unknown>): string => (answer.ok ? `gives x=${answer.value}` : `fails with ${answer.code}`)

export async function mvcc(stage: Stage): Promise<Scene> {
  const peer = await stage.open('A', { historyBytes: 24 * 1024 })
  const first = await stage.finish(peer.db.put('x', 1))
  /** When x=1, x=2 and so on were overwritten. */
  const ends: number[] = []
  let held: { readonly snapshot: Pick<Snapshot, 'get' | 'close'>; readonly value: number } | undefined

  const endedIn = (after: number, to: number): number[] =>
    ends.flatMap((end, n) => (end > after && end <= to ? n + 1 : []))
  const horizon = (): number => statusOf(peer).history!.from
  const shelves = (): Shelf[] => {
    const runs = runsOf(peer)
    return [
      { kind: 'garbage', values: endedIn(0, horizon()) },
      ...runs.map(({ bytes, before, to }): Shelf => ({ kind: 'run', bytes, values: endedIn(before, to) })),
      { kind: 'memory', values: endedIn(runs.at(-1)?.to ?? horizon(), Infinity) },
      { kind: 'current', values: [ends.length + 1] },
      { kind: 'snapshot', bytes: statusOf(peer).held.bytes, values: held ? [held.value] : [] },
    ]
  }
  const overwrite = async (): Promise<string> => {
    for (let n = 0; n < 3; n++) {
      await stage.finish(peer.db.put('x', ends.length + 2).then(() => ends.push(timestampOf(peer))))
      await stage.finish(checkpoint(peer))
    }
    const gone = endedIn(0, horizon()).length
    const fate =
      gone === 0 ? 'Nothing is garbage yet.' : `Its space is limited, so everything up to x=${gone} has been collected.`
    return `Each checkpoint wrote a run of past versions. The history has ${count(runsOf(peer).length, 'run')}. ${fate}`
  }
  const read = async (): Promise<string> => {
    const past = await stage.finish(answerOf(peer.db.at(first.version).then(state => state.get('x'))))
    const snapshot = held && (await stage.finish(answerOf(held.snapshot.get('x'))))
    return `Reading the first version with db.at ${told(past)}. ${snapshot ? `The held snapshot ${told(snapshot)}.` : 'No snapshot is held.'}`
  }
  const hold = async (): Promise<string> => {
    const snapshot = await stage.finish(peer.db.snapshot())
    held = { snapshot, value: (await stage.finish(snapshot.get<number>('x')))! }
    return `The snapshot sees x=${held.value}. From now on, a page is copied for it before the page changes.`
  }
  const release = async (): Promise<string> => {
    const before = statusOf(peer).held.bytes
    void held!.snapshot.close()
    held = undefined
    await stage.wait(100)
    return `The snapshot is released, and with it ${before - statusOf(peer).held.bytes} bytes of copied pages.`
  }
  return {
    opening:
      'A write keeps the version that it replaces, so readers can look into the past. This history has very little space.',
    tour: ['hold', 'overwrite', 'read', 'overwrite', 'read'],
    view: () => ({
      shelves: shelves(),
      facts: {
        Runs: runsOf(peer).length,
        'Bytes of history': statusOf(peer).history!.bytes,
        'Bytes kept for snapshots': statusOf(peer).held.bytes,
      },
    }),
    actions: () => ({
      hold: { label: 'Hold a snapshot', refusal: held !== undefined && 'A snapshot is held already.', run: hold },
      overwrite: { label: 'Overwrite three times', run: overwrite },
      read: { label: 'Read the past', run: read },
      release: { label: 'Release the snapshot', refusal: held === undefined && 'Hold a snapshot first.', run: release },
    }),
  }
}

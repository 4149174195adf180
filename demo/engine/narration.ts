/** Says in sentences how two views differ. A change without a sentence gets no step of its own. */
import {
  type LogView,
  levelsOf,
  type MessageView,
  type PageView,
  type PeerView,
  type PoolView,
  pagesOf,
  type Shelf,
  type View,
  type WalView,
} from './view.ts'

export const count = (n: number, noun: string, plural = `${noun}s`): string => `${n} ${n === 1 ? noun : plural}`

const lists = new Intl.ListFormat('en-GB')
export const list = (items: readonly (string | number)[]): string => lists.format(items.map(String))

export const messageSentence = ({ from, to, label, isBlocked }: MessageView): string =>
  isBlocked ? `“${label}” from ${from} cannot reach ${to}.` : `${to} gets “${label}” from ${from}.`

export function* changes(old: View, now: View): Generator<string> {
  for (const [n, peer] of now.peers?.entries() ?? []) yield* ofPeer(old.peers?.[n], peer)
  const logs = old.logs?.flatMap(table => table.rows)
  for (const log of now.logs?.flatMap(table => table.rows) ?? []) {
    const before = logs?.find(({ name }) => name === log.name)
    if (before !== undefined) yield* ofLog(before, log)
  }
  if (old.wal && now.wal) yield* ofWal(old.wal, now.wal)
  if (old.pool && now.pool) yield* ofPool(old.pool, now.pool)
  if (old.tree && now.tree) yield* ofTree(old.tree, now.tree)
  if (old.shelves && now.shelves) yield* ofShelves(old.shelves, now.shelves)
}

function* ofPeer(old: PeerView | undefined, { name, role, term, duty }: PeerView): Generator<string> {
  if (old?.role === role || duty !== undefined) return
  if (role === 'leader') yield `${name} is elected for term ${term}.`
  else if (old?.role === 'leader') yield `${name} steps down.`
  else if (role === 'pre-candidate') yield `${name} asks whether it could win an election, and stays in term ${term}.`
  else if (role === 'candidate') yield `${name} begins term ${term}, and asks for votes.`
  else if (role === 'learner') yield `${name} is a learner: it gets the log, but does not vote.`
  else yield `${name} is ${role === 'follower' ? 'a follower' : role}.`
}

function* ofLog(old: LogView, { name, first, commit, entries }: LogView): Generator<string> {
  if (first > old.last + 1) yield `${name} installs a snapshot that covers the entries up to ${first - 1}.`
  else if (first > old.first) yield `${name} drops its log up to entry ${first - 1}.`
  for (const { index, term, label } of entries) {
    const former = old.entries.find(entry => entry.index === index && entry.term !== term)
    if (former) yield `${name} replaces “${former.label}” by “${label}” of term ${term}.`
  }
  const added = entries.filter(entry => entry.index > old.last)
  if (added.length > 2) yield `${name} appends the entries up to ${added.at(-1)!.index}.`
  else if (added.length > 0) yield `${name} appends ${list(added.map(entry => `“${entry.label}”`))}.`
  if (commit > old.commit) yield `${name} commits up to entry ${commit}.`
}

function* ofWal(old: WalView, now: WalView): Generator<string> {
  if (!old.isOn) return
  if (now.end > old.end) yield `The log grows by ${now.end - old.end} bytes.`
  if (now.durable > old.durable) yield `The disk has synced the log up to byte ${now.durable}.`
}

function* ofTree(old: PageView, now: PageView): Generator<string> {
  const before = pagesOf(old)
  const known = new Set(before.flatMap(page => page.keys))
  const pages = pagesOf(now)
  for (const { page, keys } of pages)
    for (const key of keys) if (key !== '' && !known.has(key)) yield `Key ${key} goes into page ${page}.`
  const made = pages.filter(({ page }) => !before.some(other => other.page === page)).map(({ page }) => page)
  if (pages.length > before.length) yield `A full page splits, which adds ${pageList(made)}.`
  if (levelsOf(now) > levelsOf(old)) yield `The tree now has ${levelsOf(now)} levels.`
}

export const pageList = (pages: readonly number[]): string => `${pages.length === 1 ? 'page' : 'pages'} ${list(pages)}`

function* ofPool(old: PoolView, now: PoolView): Generator<string> {
  const released: number[] = []
  const written: number[] = []
  for (const [n, { page, pins, isDirty }] of now.frames.entries()) {
    const before = old.frames[n]?.page === page ? old.frames[n] : undefined
    if (page === 0) continue
    if (before === undefined) yield `Page ${page} takes a frame.`
    if (pins > 0 && !before?.pins) yield `Page ${page} is pinned.`
    if (pins === 0 && before?.pins) released.push(page)
    if (!isDirty && before?.isDirty) written.push(page)
  }
  if (released.length > 0) yield `The engine unpins ${pageList(released)}.`
  if (written.length > 0) yield `The pool writes ${pageList(written)} to the disk.`
  const victim = now.frames[now.victim ?? -1]
  if (victim)
    yield `The hand evicts page ${victim.page}. ${victim.isDirty ? 'It is dirty, so it is written first.' : 'It is clean, so it needs no write.'}`
}

const arrivals = {
  current: 'is the current version',
  memory: 'becomes a past version in memory',
  run: 'moves into a run on the disk',
  garbage: 'is collected with its run',
  snapshot: 'is held by a snapshot',
}

function* ofShelves(old: readonly Shelf[], now: readonly Shelf[]): Generator<string> {
  for (const { kind, values } of now)
    for (const value of values)
      if (!old.some(shelf => shelf.kind === kind && shelf.values.includes(value))) yield `x=${value} ${arrivals[kind]}.`
}

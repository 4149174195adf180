/**
 * The names of a store's files. A store is a pair, `pages` and `log`. If the store of a cluster
 * member is damaged, the peer rejoins as a new member with the next *generation*: `pages-2` and
 * `log-2`, and so on. The damaged pair stays as it was found, for inspection, until the next one is
 * damaged too.
 *
 * A new store that replaces an intact one skips a number. By that gap, a start tells the two cases
 * apart.
 *
 * Two kinds of files belong to no generation, because they outlast the data: `link`, and `merge-N`,
 * which has data that were set aside for a merge.
 *
 * The damaged pair also stays if the new member gives up its store for another room, because the
 * other peers may be gone by then.
 */

export interface StorePair {
  readonly generation: number
  readonly pages: string
  readonly log: string
}

const form = /^(pages|log)(?:-([1-9]\d{0,8}))?$/

export const linkFile = 'link'

export const mergeFile = (number: number): string => `merge-${number}`

export const mergeNumberOf = (name: string): number | undefined =>
  /^merge-[1-9]\d{0,8}$/.test(name) ? Number(name.slice('merge-'.length)) : undefined

/** Finds a `merge-N` file. It may have all of the data while the store itself is empty. */
export const stagedFileIn = (names: readonly string[] = []): string | undefined =>
  names.find(name => mergeNumberOf(name) !== undefined)

export const isPermanentFile = (name: string): boolean => name === linkFile || mergeNumberOf(name) !== undefined

/** Which file of a store has this name, in any generation. */
export function storeFileKind(name: string): 'pages' | 'log' | undefined {
  if (isPermanentFile(name)) return 'log'
  return form.exec(name)?.[1] as 'pages' | 'log' | undefined
}

export function pairOf(generation: number): StorePair {
  return generation === 1
    ? { generation, pages: 'pages', log: 'log' }
    : { generation, pages: `pages-${generation}`, log: `log-${generation}` }
}

/** The newest first. Returns the first generation, which will be created, if there is none. */
export function pairsIn(names: readonly string[]): readonly [StorePair, ...StorePair[]] {
  const generations = new Set<number>()
  for (const name of names) {
    const found = form.exec(name)
    if (found?.[1] === 'pages') generations.add(Number(found[2] ?? 1))
  }
  const [newest = 1, ...older] = [...generations].sort((a, b) => b - a)
  return [pairOf(newest), ...older.map(pairOf)]
}

/** The files of all generations except those that `kept` accepts. */
export function namesOutside(names: readonly string[], kept: (generation: number) => boolean): readonly string[] {
  return names.filter(name => {
    const found = form.exec(name)
    return found !== null && !kept(Number(found[2] ?? 1))
  })
}

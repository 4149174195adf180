/** The address of a run, such as `?scene=partitions&seed=1&do=cut.write&step=4`. */
import { type SceneId, sceneIds } from './catalog.ts'

export interface Address {
  readonly scene: SceneId
  readonly seed: number
  readonly actions: readonly string[]
  /** Within the last action, from 1. Undefined: its end. */
  readonly step?: number | undefined
}

/** Bounds the time of a replay. */
export const actionsMax = 30

export const seedRule = 'A seed is a whole number of at most nine digits.'

export const wholeNumber = (text: string): number | undefined => (/^\d{1,9}$/.test(text) ? Number(text) : undefined)

/** Keeps what is usable. Whether the scene has such actions shows in the replay. */
export function readAddress(search: string): { readonly address: Address; readonly problem?: string } {
  const query = new URLSearchParams(search)
  const first: Address = { scene: 'partitions', seed: 1, actions: [] }
  const scene = sceneIds.find(id => id === (query.get('scene') ?? first.scene))
  if (scene === undefined)
    return { address: first, problem: 'The address names an unknown scene. Here is the first one.' }
  const seed = wholeNumber(query.get('seed') ?? '1')
  if (seed === undefined) return { address: { ...first, scene }, problem: `${seedRule} The scene starts with seed 1.` }
  const actions = query.get('do')?.split('.').filter(Boolean) ?? []
  if (actions.length > actionsMax) {
    const problem = `The address has more than ${actionsMax} actions. The scene starts without them.`
    return { address: { scene, seed, actions: [] }, problem }
  }
  return { address: { scene, seed, actions, step: wholeNumber(query.get('step') ?? '') || undefined } }
}

export function searchOf({ scene, seed, actions, step }: Address): string {
  const query = new URLSearchParams({ scene, seed: String(seed) })
  if (actions.length > 0) query.set('do', actions.join('.'))
  if (step !== undefined) query.set('step', String(step))
  return `?${query}`
}

/** Runs named scenes as tests, and shows with mutations that each rule is needed by one of them. */
import { afterAll, describe, expect, test } from 'vitest'
import { bundle, expectToApply, removeBundles } from '../support/mutated-bundle.ts'
import { isDeep } from '../support/seeds.ts'
import type { NamedMutation } from './raft/mutations.ts'

export type Scenes = Readonly<Record<string, () => Promise<void>>>

export interface SceneMutation extends NamedMutation {
  /** A part of the name of the scene that finds it. */
  readonly scene: string
}

/** @param file The module that exports these `scenes`, from the root. */
export function testScenes(file: string, scenes: Scenes, mutations: readonly SceneMutation[]): void {
  afterAll(removeBundles)

  test.each(Object.keys(scenes))('%s', name => scenes[name]!())

  describe('mutations', () => {
    test.each(mutations)('$name: still applies', expectToApply)

    test.runIf(isDeep).each(mutations)('$name: found', async mutation => {
      const mutated: { scenes: Scenes } = await import(await bundle(file, mutation))
      const [, scene] = Object.entries(mutated.scenes).find(([name]) => name.includes(mutation.scene))!
      await expect(scene()).rejects.toThrow()
    })
  })
}

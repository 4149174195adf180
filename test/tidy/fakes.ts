/** A test file that fakes timers or globals has its own process: `isolation.mjs` says why. */
import { isolatingComment } from '../runner/isolation.mjs'
import type { Tree, Violation } from './tree.ts'

const sharesProcess = /^test\/(?!package\/|tidy\/).*\.test\.ts$/
const global = '(globalThis|Date|performance|Math|crypto)'
const fake = new RegExp(
  [
    String.raw`\.(useFakeTimers|setSystemTime|stubGlobal)\(`,
    String.raw`\b(spyOn|defineProperty|Reflect\.set)\(${global}\b`,
    String.raw`^\s*${global}\.\w+ = `,
  ].join('|'),
  'm',
)

export function sharedFakes(tree: Tree): Violation[] {
  const faking = new Set([...tree.keys()].filter(path => path.startsWith('test/') && fake.test(tree.get(path)!.text)))
  for (const used of faking)
    for (const { path, imports } of tree.values())
      if (imports.some(({ target, typeOnly }) => target === used && !typeOnly)) faking.add(path)
  return [...faking]
    .filter(path => sharesProcess.test(path) && !tree.get(path)!.text.includes(isolatingComment(path)))
    .map(path => ({ path, line: 1, message: `it fakes timers or globals, so add the line ${isolatingComment(path)}` }))
}

/**
 * Tests that the TypeScript configurations keep platforms apart: in `src/` no global of a browser
 * or of Node may resolve, not even one that a package's types bring in. Each test adds a probe file
 * to an area, and compiles it with the area's own configuration.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createFileSystemLayer } from 'typescript-native/fs'
import { API } from 'typescript-native/sync'
import { afterAll, describe, expect, it } from 'vitest'
import { root } from './tree.ts'

/** The native compiler loads all areas in a fraction of the time of the one in JavaScript. */
const compiler = new API({ cwd: root })

afterAll(() => compiler.close())

/** The compiler's messages for `text` as a file of the area. */
function probe(area: string, text: string): string[] {
  const path = join(root, area, 'probe.ts')
  const config = join(root, area, 'tsconfig.probe.json')
  const own = JSON.parse(readFileSync(join(root, area, 'tsconfig.json'), 'utf8'))
  // Only the compiler sees these files.
  const fileSystem = createFileSystemLayer([
    [path, text],
    // Without references, the compiler reads the sources of other areas and needs no build of them.
    [config, JSON.stringify({ ...own, files: [...(own.files ?? []), path], references: [] })],
  ])
  const { program } = compiler.createSnapshot({ openProjects: [config], fileSystem }).getConfiguredProject(config)!
  return program.getSemanticDiagnostics(path).map(diagnostic => diagnostic.text)
}

/** The names that resolve to a value in the area, and the errors about the others and `more`. */
function resolved(area: string, names: readonly string[], more = '') {
  const errors = probe(area, [...names.map(name => `export const ${name}_ = ${name}`), more].join('\n'))
  return { names: names.filter(name => !errors.some(error => new RegExp(`'${name}'`).test(error))), errors }
}

const known = (area: string, names: readonly string[]): string[] => resolved(area, names).names

const dom = ['document', 'window', 'navigator', 'indexedDB', 'RTCPeerConnection', 'localStorage', 'WebSocket', 'crypto']
const node = ['process', 'Buffer', 'setImmediate', '__dirname', 'require']
const both = ['setTimeout', 'performance', 'console', 'fetch', 'queueMicrotask', 'AbortController', 'structuredClone']

describe('globals that each area knows', () => {
  it('src/ knows the JavaScript built-ins, but neither those of browsers nor those of Node', () => {
    const builtIn = ['Uint8Array', 'Map', 'Promise']
    const tried = [...dom, ...node, ...both, ...builtIn]
    const foreign = `export type { Server } from 'node:http'`
    const { names, errors } = resolved('src', tried, foreign)
    expect(names).toEqual(builtIn)
    expect(errors).toContainEqual(expect.stringContaining('node:http'))
  })
  it('platform/network, memory, simulation, and the runs know neither', () => {
    expect(known('tools/runs', [...dom, ...node, ...both])).toEqual([])
    expect(known('platform/memory', [...dom, ...node, ...both])).toEqual([])
    expect(known('platform/network', [...dom, ...node, ...both])).toEqual([])
    expect(known('platform/simulation', [...dom, ...node, ...both])).toEqual([])
  })
  it('platform/node knows those of Node, but no document', () => {
    expect(known('platform/node', ['process', 'document', 'indexedDB', 'RTCPeerConnection'])).toEqual(['process'])
  })
  it('the page knows a document, the worker does not, and neither knows those of Node', () => {
    expect(known('platform/browser/page', ['document', ...node])).toEqual(['document'])
    expect(known('platform/browser/worker', ['document', 'indexedDB', ...node])).toEqual(['indexedDB'])
  })
})

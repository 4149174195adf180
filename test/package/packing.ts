/** Packs the existing build, and installs it in projects outside the checkout. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { npm } from '../support/npm.ts'
import { manifest } from './consumer.ts'

export const root = fileURLToPath(new URL('../..', import.meta.url))

export interface Packed {
  readonly filename: string
  readonly size: number
  readonly unpackedSize: number
  readonly files: readonly { readonly path: string }[]
}

/** Without the scripts, which would build again: the other tests use this build, too. */
export function pack(folder: string): Packed {
  for (const path of ['node/index.js', 'node/index.d.ts', 'browser/index.js', 'browser/worker.js']) {
    if (!existsSync(join(root, 'dist', path))) throw new Error(`dist/${path} is missing: npm run build first`)
  }
  const out = npm(['pack', '--json', '--ignore-scripts', '--pack-destination', folder], root)
  return (JSON.parse(out) as Packed[])[0] as Packed
}

/** @param more Options of npm, and other packages. */
export function install(at: string, tarball: string, ...more: readonly string[]): void {
  mkdirSync(at, { recursive: true })
  writeFileSync(join(at, 'package.json'), manifest)
  npm(['install', '--no-audit', '--no-fund', '--prefer-offline', ...more, tarball], at)
}

/** Other versions of libraries than the checkout has, for a bundle of a test. */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build, type Plugin } from 'esbuild'
import { npm } from './npm.ts'

export const react18 = ['react@18.3.1', 'react-dom@18.3.1']

/**
 * Bundles a program for a page. Its imports are relative to the root of the checkout.
 * @param packages With their versions. npm installs them in a temporary folder.
 */
export async function bundleWith(packages: readonly string[], program: string): Promise<string> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-libraries-')))
  const filter = new RegExp(`^(${packages.map(one => one.split('@')[0]).join('|')})(/|$)`)
  const installed: Plugin = {
    name: 'installed',
    setup({ onResolve, resolve }) {
      onResolve({ filter }, ({ path, kind, resolveDir }) =>
        resolveDir.startsWith(folder) ? undefined : resolve(path, { kind, resolveDir: folder }),
      )
    },
  }
  try {
    writeFileSync(join(folder, 'package.json'), '{"private":true}')
    npm(['install', '--no-audit', '--no-fund', '--prefer-offline', ...packages], folder)
    const { outputFiles } = await build({
      stdin: { contents: program, resolveDir: fileURLToPath(new URL('../..', import.meta.url)) },
      plugins: [installed],
      bundle: true,
      write: false,
      format: 'esm',
      platform: 'browser',
      target: 'es2022',
      logLevel: 'error',
    })
    return outputFiles[0]!.text
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

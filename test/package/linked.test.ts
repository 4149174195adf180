/** Some package managers install dependencies as symbolic links. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

const root = join(import.meta.dirname, '../..')

it('a command whose output is a pipe finds what its linked dependencies depend on', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'harmonydb-linked-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  for (const path of ['package.json', 'dist/node']) cpSync(join(root, path), join(folder, path), { recursive: true })
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { dependencies: object }
  for (const name of Object.keys(dependencies)) {
    const link = join(folder, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(root, 'node_modules', name), link, 'junction')
  }
  const child = spawn(process.execPath, [join(folder, 'dist/node/cli.js'), 'signal', '--port', '0'])
  onTestFinished(() => void child.kill())
  const [first] = await Promise.race([once(child.stdout, 'data'), once(child.stderr, 'data')])
  expect(String(first)).toContain('ws://')
})

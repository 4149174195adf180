/** The steps of `deploy/Dockerfile`, as processes in a copy of the build context. */
import { execSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, matchesGlob, relative } from 'node:path'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { temporaryFolder } from '../node/cli-kit.ts'
import { install, pack, root } from './packing.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())
const app = folder.in('home/app')
const dockerfile = readFileSync(join(root, 'deploy/Dockerfile'), 'utf8')
const ignored = readFileSync(join(root, 'deploy/Dockerfile.dockerignore'), 'utf8').match(/^[^#\n].*/gm)!

function add(path: string, text = ''): void {
  mkdirSync(dirname(join(app, path)), { recursive: true })
  writeFileSync(join(app, path), text)
}

function build(name: string): string {
  const cwd = folder.in(name)
  cpSync(app, cwd, { recursive: true, filter: path => !ignored.some(glob => matchesGlob(relative(app, path), glob)) })
  const env = { ...process.env, npm_config_prefer_offline: 'true', npm_config_audit: 'false' }
  for (const [, step] of dockerfile.split('\nFROM ')[1]!.matchAll(/^RUN (?:--\S+ )?(.*)/gm))
    execSync(step!, { cwd, env, stdio: 'pipe' })
  return cwd
}

it('builds an app without its secrets and rooms, whose command serves behind a balancer', async () => {
  add('rules.ts', 'export default { version: 1, strict: true, access: "guest" }')
  for (const path of ['.npmrc', 'host.key', '.harmonydb/rooms/register/pages.pages', 'rooms/register/pages.pages'])
    add(path)
  cpSync(join(root, 'deploy'), join(app, 'deploy'), { recursive: true })
  const { filename } = pack(dirname(app))
  install(app, `../${filename}`, '--package-lock-only')
  expect(() => build('outside')).toThrow(`npm install ./${filename}`)

  cpSync(join(app, '..', filename), join(app, filename))
  install(app, `./${filename}`, '--package-lock-only')
  const cwd = build('image')
  const files = ['deploy', filename, 'node_modules', 'package-lock.json', 'package.json', 'rules.ts']
  expect(readdirSync(cwd).sort()).toEqual(files)
  add('data/register/pages.pages')
  expect(() => build('with-rooms')).toThrow('is a database')

  const command = join(cwd, 'node_modules/.bin/harmonydb')
  const env = { ...process.env, PORT: '0', HARMONYDB_HOST_KEY: `${execSync(`"${command}" host-key`)}`.trim() }
  const here = [`--dir=${folder.in('volume')}`, '--host=127.0.0.1', '--web=node_modules/harmonydb/dist/browser']
  const host = spawn(command, [...JSON.parse(/^CMD (.*)/m.exec(dockerfile)![1]!), ...here], { cwd, env })
  const ended = once(host, 'exit')
  onTestFinished(() => void host.kill('SIGKILL'))
  let output = ''
  host.stdout.on('data', data => {
    output += data
  })
  await expect.poll(() => output, { timeout: 60_000 }).toMatch(/^ready/m)
  const [address, port] = /http:\/\/127\.0\.0\.1:(\d+)/.exec(output)!
  expect(port).not.toBe('8787')
  const script = await fetch(`${address}/worker.js`)
  expect(Object.fromEntries(script.headers)).toMatchObject({ 'content-encoding': 'gzip', 'keep-alive': 'timeout=620' })
  expect(await script.text()).toBe(readFileSync(join(root, 'dist/browser/worker.js'), 'utf8'))
  host.kill('SIGTERM')
  expect(await ended).toEqual([0, null])
})

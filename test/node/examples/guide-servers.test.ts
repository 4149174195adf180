/** Runs the commands of the guide to three servers in one shell. Only the ports differ. */
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { examplesIn, root } from '../../manual/markdown.ts'
import { bundle, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { sampleOf } from './guide-kit.ts'

const page = 'docs/operate/deploy.md'

const isFree = (port: number): Promise<boolean> =>
  new Promise(resolve => {
    const server = createServer().on('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })

/** All digits but the last of five free ports. They are below those that the system gives out. */
async function freePorts(): Promise<number> {
  const tens = randomInt(2000, 3000)
  return (await Promise.all([1, 2, 3, 4, 5].map(n => isFree(tens * 10 + n)))).every(Boolean) ? tens : freePorts()
}

async function install(project: TemporaryFolder): Promise<void> {
  const { cli, index } = await bundle()
  for (const name of ['.bin', 'harmonydb']) mkdirSync(project.in(`node_modules/${name}`), { recursive: true })
  const write = (path: string, text: string) => writeFileSync(project.in(`node_modules/${path}`), text, { mode: 0o755 })
  write('harmonydb/package.json', '{ "type": "module", "exports": "./index.js" }')
  write('harmonydb/index.js', `export * from '${pathToFileURL(index)}'`)
  write('.bin/harmonydb', `#!/bin/sh\nexec "${process.execPath}" "${cli}" "$@"`)
}

test.skipIf(process.platform === 'win32')('every step keeps the data and the votes', { timeout: 400_000 }, async () => {
  const project = temporaryFolder()
  await install(project)
  const ports = await freePorts()
  const env = { ...process.env, HARMONYDB_SECRET: undefined, npm_config_offline: 'true', no_proxy: '127.0.0.1' }
  const shell = spawn('bash', [], { cwd: project.path, env, detached: true, stdio: ['pipe', 'pipe', 'inherit'] })
  const lines = createInterface({ input: shell.stdout })[Symbol.asyncIterator]()
  onTestFinished(async ({ task }) => {
    process.kill(-shell.pid!, 'SIGKILL')
    await once(shell, 'close')
    if (task.result?.state === 'fail')
      for (const log of readdirSync(project.path).filter(name => name.endsWith('.log')))
        console.log(log, readFileSync(project.in(log), 'utf8'))
    project.remove()
  })
  shell.stdin.write(`set -E; trap 'echo "step failed: $BASH_COMMAND"' ERR\n`)

  const followed: string[] = []
  const follow = async (heading: string): Promise<void> => {
    const commands = sampleOf(page, heading)
    followed.push(commands)
    shell.stdin.write(`{\n${commands.replaceAll('880', String(ports))}\n} < /dev/null; echo step done\n`)
    let line = ''
    while (!line.startsWith('step ')) line = (await lines.next()).value!
    expect(line, heading).toBe('step done')
  }
  const on = (server: number, ...args: string[]) => runHere([...args, '--dir', project.in(`data-${server}`)])

  // The counter rises after each step, and falls back to the backup once.
  for (const [heading, sold, voters] of [
    ['Start them', 1, 3],
    ['Restart or upgrade', 2, 3],
    ['Replace a server', 3, 3],
    ['Back up', 4, 3],
    ['Lose two', 5, 3],
    ['Lose all three', 4, 3],
    ['Grow to five', 5, 5],
  ] as const) {
    await follow(heading)
    expect(await on(voters, 'get', 'sold'), heading).toMatchObject({ out: `${sold}\n`, err: '' })
    expect(await on(2, 'add', 'sold', '1'), heading).toMatchObject({ status: 0, err: '' })
    expect(await on(1, 'get', 'sold'), heading).toMatchObject({ out: `${sold + 1}\n`, err: '' })
    expect((await on(1, 'members', '--json')).out.match(/"role": ?"voter"/g), heading).toHaveLength(voters)
  }
  const [, section] = readFileSync(`${root}${page}`, 'utf8').split('\n## Run three servers\n')
  expect(followed).toEqual(examplesIn(page, section!).map(({ text }) => text))
})

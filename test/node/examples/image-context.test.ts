/** Nothing that the manual's commands write gets into the image of `deploy/Dockerfile`. */
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, matchesGlob, normalize, relative } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { generateSecret, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { readManual, root } from '../../manual/markdown.ts'
import { runHere, temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())

const ignored = readFileSync(join(root, 'deploy/Dockerfile.dockerignore'), 'utf8').match(/^[^#\n].*/gm)!
const examples = ['booking', 'households', 'notes']
const pages = [
  ...Object.values(readManual()),
  ...examples.map(name => readFileSync(join(root, `examples/${name}/README.md`), 'utf8')),
]
// A line that ends with a backslash goes on.
const commands = pages
  .flatMap(page => page.replaceAll('\\\n', '').split('\n'))
  .filter(line => /harmonydb|\$!/.test(line))

/** The relative paths that follow this in a command. `$1` stands for a server's number. */
function namedAfter(before: RegExp): string[] {
  const named = new RegExp(`(?:${before.source}) ([.a-z$][\\w./$-]*)(?![\\w:./$-])`, 'g')
  const paths = commands.flatMap(line => [...line.matchAll(named)].map(([, path]) => path!))
  return [...new Set(paths.map(path => normalize(path.replace('$1', '1'))))]
}

let builds = 0

/** `COPY . .` and the check behind it, for an app that `fill` has added files to. */
async function build(fill: (app: string) => unknown): Promise<{ image: string; refusal: string | undefined }> {
  const [app, image] = [folder.in(`app-${++builds}`), folder.in(`image-${builds}`)]
  cpSync(join(root, 'deploy'), join(app, 'deploy'), { recursive: true })
  writeFileSync(join(app, 'package-lock.json'), '{}')
  await fill(app)
  cpSync(app, image, { recursive: true, filter: path => !ignored.some(glob => matchesGlob(relative(app, path), glob)) })
  const { status, stderr } = spawnSync(process.execPath, ['deploy/check-context.mjs'], { cwd: image, encoding: 'utf8' })
  return { image, refusal: status === 0 ? undefined : stderr }
}

function add(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

test('the files of the commands in the manual are left out', async () => {
  const files = namedAfter(
    / >>?|harmonydb (?:witness )?backup(?= \S+\.)|harmonydb host-key(?= \S+\.)|--[a-z-]+-file|--backup/,
  )
  expect(files).toEqual(expect.arrayContaining(['secret.txt', 'shop.backup', 'host.key', 'list.link', 'backup']))
  // A backup that was cut off leaves its temporary file.
  const all = [...files, 'shop.backup.part']
  const { image, refusal } = await build(app => {
    for (const path of [...all, 'rules.ts']) add(join(app, path), 'text')
  })
  expect([refusal, existsSync(join(image, 'rules.ts'))]).toEqual([undefined, true])
  expect(all.filter(path => existsSync(join(image, path)))).toEqual([])
})

test('their directories are left out, or stop the build', async () => {
  const dirs = namedAfter(/--dir|--witness-dir/)
  expect(dirs).toEqual(expect.arrayContaining(['data', 'data-1', 'rooms', 'witness']))
  const { image, refusal } = await build(async app => {
    for (const dir of dirs) await (await openDatabase({ name: 'shop', storage: { dir: join(app, dir) } })).close()
  })
  for (const dir of dirs.filter(dir => existsSync(join(image, dir)))) expect(refusal).toContain(`${dir} is a database`)
})

test('a directory that init has only just made stops the build, also an encrypted one', async () => {
  writeFileSync(folder.in('data.key'), generateSecret().repeat(2))
  const { refusal } = await build(async app => {
    await runHere(['init', '--room', 'shop', '--dir', join(app, 'seed')])
    await runHere(['init', '--room', 'shop', '--dir', join(app, 'sealed'), '--key-file', folder.in('data.key')])
  })
  for (const dir of ['seed', 'sealed']) expect(refusal).toContain(`${dir} is a database`)
})

test('under other names, secrets, links, backups and witnesses stop the build', async () => {
  const db = await openDatabase({ name: 'shop', storage: 'memory' })
  onTestFinished(() => db.close())
  const { refusal } = await build(async app => {
    add(join(app, 'config/room'), `${generateSecret()}\n`)
    add(join(app, 'invitation'), `https://shop.example/#${await db.cluster.share({ via: [] })}`)
    add(join(app, 'guide.md'), 'A secret begins with hs1_, and a link with hl1_.')
    await runHere(['host-key', join(app, 'hosts')])
    await runHere(['put', 'sold', '1', '--dir', folder.in('shop')])
    await runHere(['backup', join(app, 'monday'), '--dir', folder.in('shop')])
    await (await startSignalingServer({ port: 0, witness: { dir: join(app, 'kept') } })).close()
  })
  const named = refusal!
    .trim()
    .split('\n')
    .map(line => /^(config\/)?\w+/.exec(line)![0])
  expect(named.sort()).toEqual(['config/room', 'hosts', 'invitation', 'kept', 'monday'])
})

test.each(examples)('git leaves out the key and the rooms of the example %s', name => {
  const paths = ['host.key', 'rooms/register/pages', 'witness/pages', 'notes.backup', '.harmonydb/host.key']
  const app = folder.in(name)
  mkdirSync(app)
  cpSync(join(root, `examples/${name}/.gitignore`), join(app, '.gitignore'))
  spawnSync('git', ['init', '--quiet'], { cwd: app })
  const { stdout } = spawnSync('git', ['check-ignore', ...paths, 'index.html'], { cwd: app, encoding: 'utf8' })
  expect(stdout.trim().split('\n')).toEqual(paths)
})

/**
 * Writes the stores of a release, which the tests then open with every later build.
 * `npm run release` calls it:
 *
 *   node test/released/make.mjs PACKAGE TARGET
 *
 * PACKAGE is the folder of the released package, with its `dist/` and its dependencies. TARGET is
 * the folder for the fixtures. Those that exist are kept, so a new one can be tried alone.
 *
 *   node.br        an embedded database that was closed, one whose process was killed while it wrote,
 *                  and three members of a room with a prepared transaction
 *   opfs.br        the same content, written by Chromium to the origin private file system
 *   indexeddb.br   the same, in IndexedDB
 *   app.br         what the application of `app.ts` stores in Node (`make-app.ts`)
 *   *-profile.br   what it stores in a browser profile with several tabs (`profile.ts`)
 *   board.br       what `board.ts` stores in Node and in buckets (`make-board.ts`)
 *   *-tabs.br      what it stores in a browser profile with shared tabs (`make-tabs.ts`)
 *   witness.br     a witness of that application, and its devices (`make-witness.ts`)
 *   shop.br        waiting drafts of `shop.ts` with generated ids, and a fork (`make-shop.ts`)
 *   moves.br       sealed and moved rooms of `album.ts`, and devices between them (`make-moves.ts`)
 *   uploads.br     its unfinished uploads (`make-uploads.ts`)
 *   imports.br     its unfinished imports (`make-imports.ts`)
 *   operators.br   its waiting drafts with operators (`make-operators.ts`)
 *   passages.br    its drafts with authors, and its devices between two rooms (`make-passages.ts`)
 *   steps.br       upserts, declared steps and the strict host of `market.ts` (`make-steps.ts`)
 *   texts.br       waiting drafts of `album.ts` that use `editText` (`make-texts.ts`)
 *   servers.br     three declared servers, also with a vacant vote (`make-servers.ts`)
 *   merges.br      a device of `album.ts` whose drafts wait over a merge and a move (`make-merges.ts`)
 *   order.br       logs of bursts of writes, some of which have waited at a lock (`make-order.ts`)
 *   votes.br       a log in which the only voter has taken a promotion back (`make-votes.ts`)
 *   rooms.br       a room of `openRoom` that has moved, and its witness (`make-rooms.ts`)
 *   *-rooms.br     such a room in a browser profile (`make-tabs.ts`)
 *   tickets.br     held locks and their waiters at a kill (`make-tickets.ts`)
 *   objects.br     the rows of a witness and a ledger in Durable Objects (`make-objects.ts`)
 *   retries.br     idempotency keys of `kiosk.ts`, at a peer and at a host (`make-retries.ts`)
 *   links.br       its guest links, their owner, and their guests (`make-links.ts`)
 *   restores.br    imports without `replace`, and a text backup with its frame (`make-restores.ts`)
 *   manual.br      the pages of the manual, with their samples and promises
 *   package.br     the code for Node, without comments and indentation
 *   locks.br       the same for `harmonydb/locks`
 *   cloudflare.br  the same for `harmonydb/cloudflare`
 *   simulation.br  the same for the simulator, which imports most of its code from `package.br`
 *   browser.br     the code for browsers
 *   types.br       the types of the package
 */
import { fork } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import http from 'node:http'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, transform } from 'esbuild'
import { chromium } from 'playwright-core'
import { findChromium } from '../browser/find-chromium.mjs'

const here = import.meta.dirname
const [packageFolder, target, killedFolder] = process.argv.slice(2)
if (packageFolder === undefined || target === undefined) {
  console.error('usage: node test/released/make.mjs PACKAGE TARGET')
  process.exit(2)
}
const dist = join(resolve(packageFolder), 'dist')
const released = await import(pathToFileURL(join(dist, 'node/index.js')).href)
const { openDatabase } = released
const { createHost } = await import(pathToFileURL(join(dist, 'node/host.js')).href)
const { filesIn, writeFixture } = await import('./fixture.ts')
const { fill, roomOptions } = await import('./content.ts')

async function bundled(name) {
  const entryPoints = [join(here, name)]
  const options = { bundle: true, write: false, format: 'esm', target: 'es2022' }
  return (await build({ entryPoints, absWorkingDir: here, ...options })).outputFiles[0].text
}

if (killedFolder === undefined) await makeAll()
else await writeUntilKilled(killedFolder)

async function makeAll() {
  if (findChromium() === undefined) throw new Error('Chromium was not found: install it, or set CHROMIUM_PATH')
  // Each part is named by the fixture that it writes last.
  const parts = {
    node: writeNode,
    app: writeApp,
    board: writeBoard,
    witness: writeWitness,
    shop: writeShop,
    moves: async folder => writeAlbum('moves', (await import('./make-moves.ts')).makeMoves, folder),
    uploads: async folder => writeAlbum('uploads', (await import('./make-uploads.ts')).makeUploads, folder),
    imports: async folder => writeAlbum('imports', (await import('./make-imports.ts')).makeImports, folder),
    operators: async folder => writeAlbum('operators', (await import('./make-operators.ts')).makeOperators, folder),
    passages: async folder => writeAlbum('passages', (await import('./make-passages.ts')).makePassages, folder),
    steps: async folder => writeAlbum('steps', (await import('./make-steps.ts')).makeSteps, folder),
    texts: async folder => writeAlbum('texts', (await import('./make-texts.ts')).makeTexts, folder),
    servers: async folder => writePeers('servers', (await import('./make-servers.ts')).makeServers, folder),
    merges: async folder => writeAlbum('merges', (await import('./make-merges.ts')).makeMerges, folder),
    order: async folder => writePeers('order', (await import('./make-order.ts')).makeOrder, folder),
    votes: async folder => writePeers('votes', (await import('./make-votes.ts')).makeVotes, folder),
    rooms: async folder => writePeers('rooms', (await import('./make-rooms.ts')).makeRooms, folder),
    retries: async folder => writeAlbum('retries', (await import('./make-retries.ts')).makeRetries, folder),
    links: async folder => writeAlbum('links', (await import('./make-links.ts')).makeLinks, folder),
    restores: async folder => writeAlbum('restores', (await import('./make-restores.ts')).makeRestores, folder),
    tickets: writeTickets,
    objects: writeObjects,
    'indexeddb-rooms': writeRoomTabs,
    locks: async () => writeFixture(join(target, 'locks'), await codeIn('locks')),
    cloudflare: async () => writeFixture(join(target, 'cloudflare'), await codeIn('cloudflare')),
    manual: writeManual,
    'indexeddb-tabs': writeTabs,
    simulation: async () => writeFixture(join(target, 'simulation'), await codeIn('simulation')),
    package: writeCode,
  }
  mkdirSync(target, { recursive: true })
  for (const [name, write] of Object.entries(parts)) {
    if (existsSync(join(target, `${name}.br`))) continue
    console.log(`  ${name}`)
    const folder = mkdtempSync(join(tmpdir(), 'harmonydb-release-'))
    await write(folder).finally(() => rmSync(folder, { recursive: true }))
  }
  process.exit(0)
}

async function writeNode(folder) {
  await makeSolo(join(folder, 'solo'))
  await makeKilled(join(folder, 'killed'))
  await makeRoom(join(folder, 'room'))
  writeFixture(join(target, 'node'), filesIn(folder))
}

async function writeApp(folder) {
  const { makeApp, makeHost } = await import('./make-app.ts')
  await makeApp(released, folder)
  await inChromium(async (browser, url) => {
    const visitors = []
    await makeHost(released, dist, join(folder, 'host'), async guest => {
      for (const storage of ['opfs', 'indexeddb']) visitors.push(await visit(browser, url, storage, guest))
    })
    for (const { storage, page } of visitors) {
      writeFixture(join(target, storage), await makeStore(browser, url, storage))
      writeFixture(join(target, `${storage}-profile`), await makeProfile(page, storage))
    }
  })
  writeFixture(join(target, 'app'), filesIn(folder))
}

async function writeBoard(folder) {
  const { makeBoard } = await import('./make-board.ts')
  writeFixture(join(target, 'board'), await makeBoard({ openDatabase, createHost }, folder))
}

async function writeWitness(folder) {
  const { makeWitness } = await import('./make-witness.ts')
  writeFixture(join(target, 'witness'), await makeWitness(released, folder))
}

async function writeShop(folder) {
  const { makeShop } = await import('./make-shop.ts')
  writeFixture(join(target, 'shop'), await makeShop({ openDatabase, createHost }, folder))
}

async function writePeers(name, make, folder) {
  writeFixture(join(target, name), await make(released, folder))
}

async function writeAlbum(name, make, folder) {
  const { AlbumSite } = await import('./album-site.ts')
  const site = new AlbumSite({ ...released, createHost }, folder, name)
  const facts = await make(site).finally(() => site.close())
  writeFixture(join(target, name), { ...facts, files: filesIn(folder), endedMs: Date.now() })
}

async function writeTabs(folder) {
  const { makeTabs } = await import('./make-tabs.ts')
  await inChromium(async (browser, url) => {
    for (const storage of ['opfs', 'indexeddb']) {
      const context = await browser.newContext()
      const tabs = [await tab(context, url), await tab(context, url)]
      writeFixture(
        join(target, `${storage}-tabs`),
        await makeTabs({ createHost }, join(folder, storage), tabs, storage),
      )
    }
  })
}

async function writeRoomTabs(folder) {
  const { makeRoomTab } = await import('./make-tabs.ts')
  await inChromium(async (browser, url) => {
    for (const storage of ['opfs', 'indexeddb']) {
      const page = await tab(await browser.newContext(), url)
      writeFixture(join(target, `${storage}-rooms`), await makeRoomTab(released, join(folder, storage), page, storage))
    }
  })
}

async function writeTickets(folder) {
  const { makeTickets } = await import('./make-tickets.ts')
  const locks = await import(pathToFileURL(join(dist, 'locks/index.js')).href)
  writeFixture(join(target, 'tickets'), await makeTickets({ ...released, ...locks }, folder))
}

async function writeObjects(folder) {
  const { makeObjects } = await import('./make-objects.ts')
  writeFixture(join(target, 'objects'), await makeObjects(released, join(dist, 'cloudflare/index.js'), folder))
}

async function writeManual() {
  const { readManual } = await import('../manual/markdown.ts')
  writeFixture(join(target, 'manual'), readManual(packageFolder))
}

async function writeCode() {
  writeFixture(join(target, 'types'), declarations())
  const isScript = ([name]) => name.endsWith('.js') && !['worker.js', 'store.js', 'rooms.js'].includes(name)
  writeFixture(
    join(target, 'browser'),
    Object.fromEntries(Object.entries(filesIn(join(dist, 'browser'))).filter(isScript)),
  )
  writeFixture(join(target, 'package'), await codeIn('node'))
}

async function codeIn(folder) {
  const files = {}
  for (const name of readdirSync(join(dist, folder)).filter(name => name.endsWith('.js'))) {
    const { code } = await transform(readFileSync(join(dist, folder, name)), { minifyWhitespace: true })
    files[name] = new TextEncoder().encode(code)
  }
  return files
}

function declarations() {
  const sources = Object.fromEntries([
    ...['node', 'browser', 'simulation', 'level', 'devtools'].map(entry => [entry, `${entry}/index.d.ts`]),
    ...['locks', 'cloudflare'].map(entry => [entry, `${entry}/index.d.ts`]),
    ...['host', 'vite'].map(entry => [entry, `node/${entry}.d.ts`]),
    ...['react', 'vue'].map(entry => [entry, `bindings/${entry}.d.ts`]),
  ])
  const files = {}
  const pending = new Map(Object.entries(sources))
  for (const [name, source] of pending) {
    // The types that entries share are in further files, and the fixture has no folders.
    const text = readFileSync(join(dist, source), 'utf8').replace(/from ["'](\..*)\.js["']/g, (_, path) => {
      pending.set(basename(path), join(dirname(source), `${path}.d.ts`))
      return `from './${basename(path)}.js'`
    })
    files[`${name}.d.ts`] = new TextEncoder().encode(text)
  }
  return files
}

async function makeSolo(dir) {
  const db = await openDatabase({ name: 'solo', storage: { dir } })
  await fill(db)
  await db.close()
}

async function makeKilled(dir) {
  const child = fork(import.meta.filename, [packageFolder, target, dir])
  child.on('message', () => child.kill('SIGKILL'))
  await new Promise(done => child.on('exit', done))
  if (!child.killed) throw new Error('the writer has ended before it was killed')
}

async function writeUntilKilled(dir) {
  const db = await openDatabase({ name: 'killed', storage: { dir } })
  await fill(db)
  for (let i = 0; ; i++) {
    await db.put(['tail', i], i)
    if (i === 500) process.send('written')
  }
}

async function makeRoom(folder) {
  const cluster = roomOptions()
  const peers = []
  for (const name of ['a', 'b', 'c']) {
    const db = await openDatabase({ name, storage: { dir: join(folder, name) } })
    await db.cluster.join({ ...cluster, bootstrap: name === 'a' })
    peers.push(db)
  }
  await fill(peers[1])
  for (const db of peers) await db.get(['once'])
  for (const db of peers.reverse()) await db.close()
}

async function inChromium(run) {
  const own = new Map()
  for (const name of ['content', 'browser-stores', 'profile', 'board-tab', 'shop-tab', 'room-tab'])
    own.set(`/${name}.js`, await bundled(`${name}.ts`))
  const server = http.createServer(({ url }, response) => {
    const isPage = url === '/'
    const body = isPage
      ? '<!doctype html><link rel="icon" href="data:,">'
      : (own.get(url) ?? readFileSync(join(dist, 'browser', url)))
    response.writeHead(200, { 'content-type': isPage ? 'text/html' : 'text/javascript' }).end(body)
  })
  await new Promise(done => server.listen(0, '127.0.0.1', done))
  const browser = await chromium.launch({ executablePath: findChromium() })
  try {
    await run(browser, `http://127.0.0.1:${server.address().port}/`)
  } finally {
    await browser.close()
    server.close()
  }
}

async function tab(context, url) {
  const page = await context.newPage()
  await page.goto(url)
  return page
}

async function makeStore(browser, url, storage) {
  const page = await tab(await browser.newContext(), url)
  return page.evaluate(async storage => {
    const { openDatabase } = await import('/index.js')
    const { fill } = await import('/content.js')
    const { copyDatabases, copyFiles } = await import('/browser-stores.js')
    const db = await openDatabase({ name: 'released', storage, tabs: 'separate' })
    await fill(db)
    await db.close()
    return storage === 'opfs' ? copyFiles() : copyDatabases()
  }, storage)
}

/** Calls a function of `profile.ts` with the released build. */
function call(page, name, ...args) {
  return page.evaluate(
    async ([name, args]) => (await import('/profile.js'))[name](await import('/index.js'), ...args),
    [name, args],
  )
}

/** Begins a profile while the host runs. */
async function visit(browser, url, storage, guest) {
  const page = await tab(await browser.newContext(), url)
  await call(page, 'visitHost', storage, guest)
  return { storage, page }
}

async function makeProfile(first, storage) {
  await call(first, 'leaveGuestDrafts')
  const tabs = [first, await tab(first.context(), first.url()), await tab(first.context(), first.url())]
  for (const [at, page] of tabs.entries()) await call(page, 'fillOwnSlot', storage, at)
  for (const [at, page] of tabs.entries()) await call(page, 'joinTabs', storage, at === 0)
  await call(first, 'fillRoom')
  for (const page of tabs) await call(page, 'catchUp')
  for (const page of tabs.toReversed()) await call(page, 'closeAll')
  await call(first, 'leaveRoomDrafts', storage)
  await call(first, 'fillEncrypted', storage)
  return first.evaluate(async () => (await import('/browser-stores.js')).copyProfile())
}

/**
 * `npm start`: from a fresh clone to a running demo. Installs and builds what is missing or
 * outdated, then runs one `harmonydb serve`: a Node peer in the demo's room, with signalling, a
 * witness and the built page on the same address. Ends with Ctrl-C. Plain JavaScript, because it
 * runs before anything is installed.
 */
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs'
import net from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { installPackages } from '../scripts/install-packages.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const ownMachine = '127.0.0.1'
const portFirst = 8080
const portsTried = 100
/** The room with a server of the cluster page (page/settings.ts; a test keeps them equal). */
const room = 'demo'
const secret = 'hs1_thissecretispublicsoitprotectsnothing'
const data = join(root, '.demo')
const peerDirectory = join(data, 'node-peer.harmony')
/** After this time without a quorum, a hint is printed. */
const patienceMs = 20_000

const help = `npm start -- [options]

  --port PORT   the demo's port (default: ${portFirst}, or the next free one)
  --lan         let phones and other devices of the local network in
  --fresh       delete what the Node peer and the witness stored in earlier runs
  --help        show this help

Installs and builds what is needed, then serves the demo, signalling, a witness and one Node peer on ${ownMachine} until Ctrl-C.`

const { port: asked, fresh, lan } = parseArguments(process.argv.slice(2))
const outside = lan ? addressOutside() : undefined
const host = lan ? '0.0.0.0' : ownMachine
installPackages()
build()
if (fresh) rmSync(data, { recursive: true, force: true })
mkdirSync(data, { recursive: true })
const port = asked ?? (await freePort())
if (!existsSync(peerDirectory)) node('dist/node/cli.js', 'init', '--dir', peerDirectory, '--room', room)
run(port)

function parseArguments(args) {
  const options = { port: undefined, fresh: false, lan: false }
  for (let at = 0; at < args.length; at++) {
    const argument = args[at]
    if (argument === '--help' || argument === '-h') end(help, 0)
    else if (argument === '--fresh') options.fresh = true
    else if (argument === '--lan') options.lan = true
    else if (argument === '--port' && /^[0-9]{1,5}$/.test(args[at + 1] ?? '') && Number(args[at + 1]) <= 65_535) {
      options.port = Number(args[++at])
    } else end(`npm start does not know ${args.slice(at).join(' ')}\n\n${help}`, 2)
  }
  return options
}

/** This machine's address in the local network. */
function addressOutside() {
  const addresses = Object.values(networkInterfaces()).flatMap(all => all ?? [])
  const found = addresses.find(({ family, internal }) => family === 'IPv4' && !internal)
  return found?.address ?? end('--lan found no network: this machine has only its own address', 1)
}

/** On its own machine the page may store data, so visitors open it there. */
function pageAddress() {
  const page = `http://${ownMachine}:${port}/`
  return outside === undefined ? page : `${page}?lan=${outside}`
}

function end(text, status) {
  console.log(text)
  process.exit(status)
}

/** Rebuilds outputs that are older than their sources. */
function build() {
  const shared = ['src', 'platform', 'tools', 'integrations', 'package.json', 'package-lock.json']
  if (isStale('dist/node/cli.js', [...shared, 'scripts', 'tsdown.config.ts'])) {
    console.log('building the library')
    // The demo does not need the type declarations.
    node('node_modules/tsdown/dist/run.mjs', '--no-dts')
  }
  if (isStale('dist/demo/index.html', [...shared, 'demo'])) {
    console.log('building the demo')
    node('node_modules/vite/bin/vite.js', 'build', 'demo', '--logLevel', 'warn')
  }
}

function isStale(built, sources) {
  const builtMs = newestMs(built)
  return builtMs === 0 || sources.some(source => newestMs(source) > builtMs)
}

/** Modification time of the newest file at or below a path; 0 if there is none. */
function newestMs(path) {
  const stats = statSync(join(root, path), { throwIfNoEntry: false })
  if (stats === undefined) return 0
  if (!stats.isDirectory()) return stats.mtimeMs
  return Math.max(0, ...readdirSync(join(root, path)).map(name => newestMs(join(path, name))))
}

function node(...command) {
  const { status } = spawnSync(process.execPath, command, { cwd: root, stdio: 'inherit' })
  if (status !== 0) process.exit(1)
}

async function freePort() {
  for (let candidate = portFirst; candidate < portFirst + portsTried; candidate++) {
    if (await isFree(candidate)) return candidate
  }
  end(`no port from ${portFirst} to ${portFirst + portsTried - 1} is free; choose one with --port`, 1)
}

function isFree(candidate) {
  return new Promise(resolve => {
    const server = net.createServer()
    server.once('error', () => resolve(false))
    server.listen(candidate, host, () => server.close(() => resolve(true)))
  })
}

function run(chosen) {
  const serve = ['dist/node/cli.js', 'serve', '--json', '--name', 'node-peer', '--dir', peerDirectory]
  const where = ['--host', host, '--port', String(chosen), '--web', 'dist/demo', '--room', room]
  const rules = ['--rules', 'demo/office/rules.mjs']
  const witness = ['--witness-dir', join(data, 'witness')]
  const peer = spawn(process.execPath, [...serve, ...where, ...rules, ...witness], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, HARMONYDB_SECRET: secret },
  })
  let stopping = false
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => {
      stopping = true
      peer.kill('SIGTERM')
    })
  }
  let hint
  createInterface({ input: peer.stdout }).on('line', line => {
    const event = JSON.parse(line)
    clearTimeout(event.event === 'health' ? hint : undefined)
    if (event.event === 'health' && event.health !== 'ok' && event.health !== 'solo') {
      hint = setTimeout(() => {
        console.log(
          'No quorum: members of earlier runs are missing. Open their tabs, or start afresh: npm start -- --fresh',
        )
      }, patienceMs)
    }
    if (event.event === 'joined') sellToAda()
    for (const text of told(event)) console.log(text)
  })
  peer.on('error', error => end(`the Node peer could not be started: ${error.message}`, 1))
  peer.on('close', status => {
    clearTimeout(hint)
    if (stopping) console.log('stopped')
    process.exit(stopping ? 0 : (status ?? 1))
  })
}

/** What the visitor with bad intentions is after (office/visitor.ts). */
function sellToAda() {
  for (const entry of [
    ['["ticket",12]', '"Ada"'],
    ['["phone","Ada"]', '"555 0100"'],
  ])
    spawn(process.execPath, ['dist/node/cli.js', 'put', ...entry, '--dir', peerDirectory], {
      cwd: root,
      stdio: 'ignore',
    })
}

function told(event) {
  switch (event.event) {
    case 'listening':
      return [
        `Node peer ${event.peer.slice(0, 8)}: .demo/node-peer.harmony, signalling ${event.signal}`,
        `HarmonyDB demo: ${pageAddress()}`,
        'Ctrl-C ends it.',
      ]
    case 'health':
      return [`${event.health}, ${event.role}, leader ${event.leader?.slice(0, 8) ?? 'none'}, term ${event.term}`]
    case 'member':
      return [`member ${event.id.slice(0, 8)} ${event.change}`]
    case 'joined':
      return [`joined room ${event.room}`]
    case 'error':
    case 'retrying':
      return [`${event.code}: ${event.message}`]
    case 'waiting':
      return ['The Node peer has no room. Start afresh: npm start -- --fresh']
    case 'repaired':
      return [`repaired: ${event.message}`]
    default:
      return []
  }
}

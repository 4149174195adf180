/**
 * A booking page for everyone, written from docs/hosts/users.md, with its rules and its host.
 */
import { execFileSync, spawn } from 'node:child_process'
import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { secret } from '../../support/room-secret.ts'

const root = new URL('../../../', import.meta.url)
const { publicKey, privateKey } = generateKeyPairSync('ed25519')

/** What a login server would sign. */
export function token(sub: string, forS: number): string {
  const now = Date.now() / 1000
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const claims = { iss: 'https://login.example', aud: 'cinema', sub, iat: now - 60, exp: now + forS }
  const signed = `${part({ alg: 'EdDSA' })}.${part(claims)}`
  return `${signed}.${sign(null, Buffer.from(signed), privateKey).toString('base64url')}`
}

/** Used by the rules and by the page. */
const booking = `
export async function book(tx, { seat }) {
  if (await tx.get(['seat', seat])) throw tx.abort('This seat is taken. Choose another one.')
  tx.put(['seat', seat], tx.who.id)
}
export async function giveBack(tx, { seat }) {
  if ((await tx.get(['seat', seat])) !== tx.who.id) throw tx.abort('This seat belongs to another visitor.')
  tx.delete(['seat', seat])
}
`
const rules = `
import { defineRules } from '${new URL('dist/node/index.js', root)}'
import { z } from '${new URL('node_modules/zod/index.js', root)}'
import { book, giveBack } from './booking.js'
const args = z.object({ seat: z.int() })
export default defineRules({
  version: 1,
  strict: true,
  access: 'guest',
  visitors: true,
  read: () => [['seat']],
  calls: { book: { args, run: book }, giveBack: { args, run: giveBack } },
  logins: { cinema: {
    issuer: 'https://login.example', audience: 'cinema',
    jwks: { keys: [${JSON.stringify(publicKey.export({ format: 'jwk' }))}] },
  } },
})
`
const app = `
import { openDatabase } from 'harmonydb'
import { book, giveBack } from '/booking.js'
const say = text => { document.querySelector('[role=status]').textContent = text }
const settings = new URLSearchParams(location.hash.slice(1))
const token = settings.get('token')
const cluster = { guest: settings.get('guest'), ...(token && { token: () => token }) }
const onEvent = event => { if (event.type === 'error') say(event.error.message) }
const db = await openDatabase({ tabs: 'separate', name: 'cinema', cluster, mutators: { book, giveBack }, onEvent }).catch(error => say(error.message))
if (db) {
  const me = db.cluster.status().guest.id
  const ask = draft => draft.committed.then(() => say('Done.'), () => say(draft.reason ?? 'Please wait.'))
  const hall = db.live(['hall'], state => state.getMany([1, 2, 3].map(seat => ['seat', seat])))
  hall.subscribe(holders => {
    document.querySelector('main').replaceChildren(...(holders ?? []).flatMap((holder, i) => {
      const [seat, back] = [document.createElement('button'), document.createElement('button')]
      seat.textContent = 'Seat ' + (i + 1) + ': ' + (holder === me ? 'yours' : holder ? 'taken' : 'free')
      seat.onclick = () => ask(db.mutate.book({ seat: i + 1 }))
      back.textContent = 'Give back ' + (i + 1)
      back.onclick = () => ask(db.mutate.giveBack({ seat: i + 1 }))
      return [seat, back]
    }))
  })
}
`
const page = `<!doctype html><meta charset="utf-8"><title>Cinema</title><link rel="icon" href="data:,">
<script type="importmap">{ "imports": { "harmonydb": "/dist/browser/index.js" } }</script>
<main></main><p role="status"></p><script type="module" src="/app.js"></script>`

export interface Cinema {
  /** For an anonymous visitor. */
  readonly url: string
  /** The host's directory. */
  readonly dir: string
  urlWith(token: string): string
  stop(): Promise<void>
}

export async function startCinema(): Promise<Cinema> {
  const folder = await mkdtemp(join(tmpdir(), 'harmonydb-guests-'))
  const dir = `${folder}/data`
  await writeFile(`${folder}/package.json`, '{ "type": "module" }')
  await writeFile(`${folder}/booking.js`, booking)
  await writeFile(`${folder}/rules.js`, rules)
  const where = ['--dir', dir, '--port', '0', '--room', 'cinema', '--rules', `${folder}/rules.js`]
  const cli = fileURLToPath(new URL('dist/node/cli.js', root))
  execFileSync(process.execPath, [cli, 'init', '--dir', dir, '--room', 'cinema'], { stdio: 'pipe' })
  const host = spawn(process.execPath, [cli, 'serve', ...where], {
    env: { ...process.env, HARMONYDB_SECRET: secret },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let said = ''
  for await (const text of host.stdout!) {
    said += text
    if (said.includes('joined room')) break
  }
  const guest = /guests +(\S+)/.exec(said)?.[1] ?? ''
  const site = http.createServer((request, response) => {
    const { pathname } = new URL(request.url ?? '', 'http://localhost')
    const send = (type: string, body: string | Uint8Array) =>
      response.writeHead(200, { 'content-type': `${type}; charset=utf-8` }).end(body)
    if (pathname === '/' || pathname === '/next') send('text/html', page)
    else if (pathname === '/app.js') send('text/javascript', app)
    else if (pathname === '/booking.js') send('text/javascript', booking)
    else if (/^\/dist\/browser\/[\w-]+\.js$/.test(pathname))
      void readFile(new URL(pathname.slice(1), root)).then(body => send('text/javascript', body))
    else response.writeHead(404).end()
  })
  await new Promise<void>(resolve => site.listen(0, '127.0.0.1', resolve))
  const url = `http://127.0.0.1:${(site.address() as AddressInfo).port}/#${new URLSearchParams({ guest })}`
  return {
    url,
    dir,
    urlWith: token => `${url}&${new URLSearchParams({ token })}`,
    async stop() {
      site.closeAllConnections()
      site.close()
      const ended = once(host, 'exit')
      host.kill('SIGTERM')
      await ended
      await rm(folder, { recursive: true, force: true })
    },
  }
}

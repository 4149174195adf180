/**
 * Serves the files of one folder over HTTP, for pages beside a peer. This file decides what is
 * public. `send` does the rest: content types, ranges and conditional requests.
 */
import { realpath, stat } from 'node:fs/promises'
import type http from 'node:http'
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import compression from 'compression'
import send from 'send'
import { isOfDatabase } from '../../platform/node/storage/directory.ts'

export type Handler = (request: http.IncomingMessage, response: http.ServerResponse) => void

/** What is never served, also if it lies in the folder. */
export interface Closed {
  /** The directory of a database. Other files and folders in it are served. */
  readonly dir?: string
  /** Files, and folders with all that is in them. */
  readonly secrets?: readonly (string | undefined)[]
  /** The arguments of Node. A file of `--env-file` may have the secret, under any name. */
  readonly execArgv?: readonly string[]
}

/** A range counts the bytes of the file, so only whole files are compressed. */
const compress = compression({
  filter: (request, response) => response.statusCode === 200 && compression.filter(request, response),
}) as (...args: [...Parameters<Handler>, next: () => void]) => void

export function webFiles(folder: string, closed: Closed = {}): Handler {
  const root = resolve(folder)
  return (request, response) => {
    respond(root, closed, request, response).catch(() => response.destroy())
  }
}

async function respond(
  root: string,
  closed: Closed,
  request: http.IncomingMessage,
  response: http.ServerResponse,
): Promise<void> {
  if (request.method !== 'GET' && request.method !== 'HEAD') return end(response, 405, { allow: 'GET, HEAD' })
  const [, escaped = '', query = ''] = /^([^?#]*)(\?[^#]*)?/.exec(request.url ?? '/') ?? []
  const names = namesIn(escaped)
  if (names === undefined || isHidden(names)) return end(response, 404)
  const isFolder = escaped.endsWith('/')
  const index = [...names, 'index.html']
  const file = await publicFile(root, closed, isFolder ? index : names)
  if (file === undefined) {
    if (isFolder || (await publicFile(root, closed, index)) === undefined) return end(response, 404)
    // Relative links of the page need the slash.
    return end(response, 301, { location: `/${names.map(encodeURIComponent).join('/')}/${query}` })
  }
  // The files may have been rebuilt a moment ago.
  response.setHeader('cache-control', 'no-cache').setHeader('x-content-type-options', 'nosniff')
  compress(request, response, () =>
    send(request, encodeURIComponent(basename(file)), { root: dirname(file), dotfiles: 'ignore' }).pipe(response),
  )
}

/** The parts of a path. Undefined if it is malformed. */
function namesIn(escaped: string): string[] | undefined {
  try {
    const path = decodeURIComponent(escaped)
    return path.includes('\0') || path.includes('\\') ? undefined : path.split('/').filter(name => name !== '')
  } catch {
    return undefined
  }
}

/**
 * Such as `.env`, `.git/config` and `..`. Certificates and apps need `/.well-known/` (RFC 8615).
 */
const isHidden = (names: readonly string[]): boolean =>
  names.some((name, i) => name.startsWith('.') && !(i === 0 && name === '.well-known'))

/** The real path of a file that may be served. A symbolic link opens nothing that is closed. */
async function publicFile(root: string, closed: Closed, names: readonly string[]): Promise<string | undefined> {
  try {
    const [real, realRoot] = await Promise.all([realpath(join(root, ...names)), realpath(root)])
    const inRoot = relative(realRoot, real)
    // pnpm links packages to `node_modules/.pnpm`.
    const realNames = inRoot.split(sep).filter((name, i, all) => name !== '.pnpm' || all[i - 1] !== 'node_modules')
    if (isAbsolute(inRoot) || isHidden(realNames) || (await isClosed(real, closed))) return undefined
    return (await stat(real)).isFile() ? real : undefined
  } catch {
    return undefined
  }
}

async function isClosed(path: string, { dir, secrets = [], execArgv = [] }: Closed): Promise<boolean> {
  const real = (given: string | undefined) => (given === undefined ? undefined : realpath(given).catch(() => undefined))
  if (isOfDatabase(basename(path)) && dirname(path) === (await real(dir))) return true
  const closed = await Promise.all([...secrets, ...envFilesIn(execArgv)].map(real))
  return closed.some(one => one !== undefined && (path === one || path.startsWith(one + sep)))
}

function envFilesIn(execArgv: readonly string[]): string[] {
  return execArgv.flatMap((argument, i) => {
    const match = /^--env-file(?:-if-exists)?(?:=(.*))?$/.exec(argument)
    return match === null ? [] : (match[1] ?? execArgv[i + 1] ?? [])
  })
}

function end(response: http.ServerResponse, status: number, headers: http.OutgoingHttpHeaders = {}): void {
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8', ...headers }).end(`${status}\n`)
}

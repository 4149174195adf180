/**
 * Serves an app on loopback as a web host does: compressed with gzip, cacheable, and without the
 * headers that isolate a page. Each site has a port of its own, so its cache and storage are empty.
 */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { extname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import type { Files } from './bundles.ts'

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.wasm': 'application/wasm',
}
const pieceBytes = 8192

export interface Site {
  /** Of an empty page. The files are beside it. */
  readonly url: string
  readonly server: Server
  /** The bytes of each file that was asked for. */
  readonly sent: ReadonlyMap<string, number>
  /** The time before each response. */
  delayMs: number
  stop(): void
}

export type Gzipped = ReadonlyMap<string, Uint8Array>
export const gzipped = (files: Files): Gzipped => new Map([...files].map(([name, body]) => [name, gzipSync(body)]))

/**
 * @param bitsPerSecond The rate of a line that all responses share. The server limits it, so it
 *   also applies to what workers fetch.
 */
export async function startSite(files: Gzipped, bitsPerSecond?: number): Promise<Site> {
  let lineFreeMs = 0
  const sent = new Map<string, number>()
  const server = createServer(async (request, response) => {
    const name = new URL(request.url ?? '/', 'http://localhost').pathname.slice(1)
    if (name === '')
      return response.setHeader('content-type', types['.html']!).end('<!doctype html><title>Empty</title>')
    const body = files.get(name)
    if (body === undefined) return response.writeHead(404).end()
    sent.set(name, body.length)
    if (site.delayMs > 0) await pause(site.delayMs)
    response.writeHead(200, {
      'content-type': types[extname(name)] ?? 'application/octet-stream',
      'content-encoding': 'gzip',
      'content-length': body.length,
      'cache-control': 'max-age=3600',
    })
    if (bitsPerSecond === undefined) return response.end(body)
    // Only a new response finds the line idle. So a late timer does not lower the rate.
    lineFreeMs = Math.max(lineFreeMs, performance.now())
    for (let at = 0; at < body.length; at += pieceBytes) {
      const piece = body.subarray(at, at + pieceBytes)
      lineFreeMs += (8000 * piece.length) / bitsPerSecond
      await pause(Math.max(0, lineFreeMs - performance.now()))
      response.write(piece)
    }
    return response.end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const site: Site = {
    server,
    sent,
    delayMs: 0,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    stop: () => server.close().closeAllConnections(),
  }
  return site
}

/**
 * Serves a program to pages, as a bundler would. The title of a page says how it went: `done`, or
 * `failed` with the error.
 */
import { readFile } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { asJavaScript, root } from '../manual/markdown.ts'

/** What a bundler does: names of the package become addresses of its files. */
const imports = {
  harmonydb: '/dist/browser/index.js',
  'harmonydb/local': '/dist/browser/local.js',
  'harmonydb/worker?worker': '/worker-class.js',
}
const workerClass = `export default class extends Worker {
  constructor() { super('/dist/browser/worker.js', { type: 'module' }) }
}`
const page = `<!doctype html><meta charset="utf-8"><title>running</title><link rel="icon" href="data:,">
<script type="importmap">${JSON.stringify({ imports })}</script>
<script type="module">
import('/program.js').then(
  () => { document.title = 'done' },
  error => { document.title = 'failed: ' + (error.stack ?? error) },
)
</script>`

export interface ProgramSite {
  readonly url: string
  stop(): unknown
}

/** An origin of its own for a program that imports the built package. */
export async function serveProgram(program: string): Promise<ProgramSite & { readonly server: http.Server }> {
  const answer = async (path: string): Promise<[type: string, body: string | Uint8Array]> => {
    if (path === '/') return ['text/html', page]
    if (path === '/worker-class.js') return ['text/javascript', workerClass]
    if (path === '/program.js') return ['text/javascript', program]
    if (!/^\/dist\/browser\/[\w-]+\.js$/.test(path)) throw new Error(`${path} is not served`)
    return ['text/javascript', await readFile(`${root}${path.slice(1)}`)]
  }
  const server = http.createServer((request, response) => {
    answer(request.url?.split('?', 1)[0] ?? '/').then(
      ([type, body]) => response.writeHead(200, { 'content-type': `${type}; charset=utf-8` }).end(body),
      (error: Error) => response.writeHead(404).end(error.message),
    )
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  return {
    server,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    stop() {
      server.close()
      server.closeAllConnections()
    },
  }
}

/** As `serveProgram`, for an example of the manual. Its signalling server runs on loopback. */
export async function serveExample(text: string): Promise<ProgramSite> {
  const built = (await import(`${root}dist/node/index.js`)) as typeof import('../../platform/node/entry.ts')
  const signaling = await built.startSignalingServer({ port: 0 })
  const program = text.replaceAll('wss://signal.example/signal', `${signaling.url}/signal`)
  const { url, stop } = await serveProgram(asJavaScript(program))
  return { url, stop: () => Promise.all([stop(), signaling.close()]) }
}

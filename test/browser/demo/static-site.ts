/** Serves the built demo as a host of static files would: below a path, and without signalling. */
import { fileURLToPath } from 'node:url'
import { preview } from 'vite'

export async function startStaticSite(): Promise<{ readonly url: string; stop(): Promise<void> }> {
  const server = await preview({
    configFile: false,
    appType: 'mpa',
    base: '/some/folder/',
    build: { outDir: fileURLToPath(new URL('../../../dist/demo', import.meta.url)) },
    preview: { host: '127.0.0.1', port: 0 },
  })
  return { url: server.resolvedUrls!.local[0]!, stop: () => server.close() }
}

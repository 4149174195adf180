/**
 * WebKitGTK's MiniBrowser on a display of its own. Its WebDriver is of no use here, because it
 * keeps no profile. So the driver connects to the browser's remote inspector.
 */
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import type { EngineSetup, RunningEngine } from './engine.ts'
import { until } from './until.ts'
import { InspectedPage } from './webkit-inspector.ts'

const readyState = 'Promise.resolve(document.readyState)'

export async function startWebKit({ executable, profile, proxyPort, processes }: EngineSetup): Promise<RunningEngine> {
  // Without a socket file, a display that is killed leaves nothing behind.
  const screen = ['-displayfd', '1', '-screen', '0', '1280x900x24', '-nolisten', 'tcp', '-nolisten', 'unix']
  const display = await processes.start('Xvfb', screen).printed(/^(\d+)\n/m)
  const inspector = `127.0.0.1:${await freePort()}`
  const args = [
    ...['--enable-developer-extras=true', '--javascript-can-open-windows-automatically=true'],
    ...[`--proxy=http://127.0.0.1:${proxyPort}`, '--ignore-host=127.0.0.1', '--enable-dns-prefetching=false'],
    // Safari has these. Here the origin private file system then refuses synchronous handles.
    '--features=+StorageAPI,+StorageAPIEstimate,+FileSystem,+AccessHandle',
    'about:blank',
  ]
  const { ended } = processes.start(executable, args, {
    DISPLAY: `:${display}`,
    GDK_BACKEND: 'x11',
    HOME: profile,
    XDG_CACHE_HOME: join(profile, 'cache'),
    XDG_CONFIG_HOME: join(profile, 'config'),
    XDG_DATA_HOME: join(profile, 'data'),
    WEBKIT_INSPECTOR_HTTP_SERVER: inspector,
    WEBKIT_DISABLE_COMPOSITING_MODE: '1',
    // Otherwise GTK starts daemons, which leave the process group.
    DBUS_SESSION_BUS_ADDRESS: 'disabled:',
    NO_AT_BRIDGE: '1',
  })

  const attached = new Set<string>()
  async function newTabPath(): Promise<string | undefined> {
    const list = await (await fetch(`http://${inspector}/`)).text()
    return list.match(/\/socket\/\d+\/\d+\/WebPage/g)?.find(path => !attached.has(path))
  }
  async function attach(onPrinted: (line: string) => void): Promise<InspectedPage> {
    const path = await Promise.race([until('a new tab of WebKit', newTabPath), ended])
    attached.add(path)
    const page = new InspectedPage(`ws://${inspector}${path}`, onPrinted)
    await page.attached
    return page
  }

  // A script may close only tabs that a script has opened. So the first tab opens all others.
  const opener = await attach(() => {})
  await until('the first tab of WebKit', async () => (await opener.evaluate(readyState)) === 'complete')
  let last: Promise<unknown> = Promise.resolve()
  return {
    newPage(url, onPrinted) {
      // One after the other, because the inspector does not tell which call has opened a tab.
      const page = last.then(async () => {
        await opener.evaluate(`Promise.resolve(String(open(${JSON.stringify(url)}, '_blank', 'noopener')))`)
        return attach(onPrinted)
      })
      last = page.catch(() => {})
      return page
    },
  }
}

/** The inspector does not tell its port, so it cannot choose one itself. */
async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

/** Firefox and Chromium, through Puppeteer. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { CDPSession, ConnectOptions } from 'puppeteer-core'
import type { EngineSetup, RunningEngine } from './engine.ts'

const firefoxPreferences = (proxyPort: number) => ({
  // Requests for other hosts end at the driver's proxy, and no name is resolved.
  'network.proxy.type': 1,
  'network.proxy.http': '127.0.0.1',
  'network.proxy.http_port': proxyPort,
  'network.proxy.ssl': '127.0.0.1',
  'network.proxy.ssl_port': proxyPort,
  'network.proxy.failover_direct': false,
  'network.proxy.allow_bypass': false,
  'network.dns.disabled': true,
  'network.trr.mode': 5,
  // Services that would try all the same.
  'app.normandy.enabled': false,
  'app.update.disabledForTesting': true,
  'browser.region.update.enabled': false,
  'browser.safebrowsing.update.enabled': false,
  'datareporting.healthreport.uploadEnabled': false,
  'dom.push.connection.enabled': false,
  'extensions.systemAddon.update.enabled': false,
  'media.gmp-manager.updateEnabled': false,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'services.settings.server': 'data:,#remote-settings-dummy/v1',
  // WebRTC works on loopback, and announces no names by multicast.
  'media.peerconnection.ice.loopback': true,
  'media.peerconnection.ice.obfuscate_host_addresses': false,
  // A browser that was killed starts as usual.
  'browser.sessionstore.resume_from_crash': false,
  'toolkit.startup.max_resumed_crashes': -1,
  // Processes that no test needs.
  'browser.newtabpage.enabled': false,
  'browser.newtab.preload': false,
  'dom.ipc.processPrelaunch.enabled': false,
})

export async function startFirefox(setup: EngineSetup): Promise<RunningEngine> {
  const { executable, profile, temporary, proxyPort, processes } = setup
  const preferences = Object.entries(firefoxPreferences(proxyPort))
  const lines = preferences.map(([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});`)
  await writeFile(join(profile, 'user.js'), lines.join('\n'))
  const args = ['--headless', '--no-remote', '--profile', profile, '--remote-debugging-port=0', 'about:blank']
  const env = { HOME: profile, TMPDIR: temporary, MOZ_CRASHREPORTER_DISABLE: '1', MOZ_REMOTE_SETTINGS_DEVTOOLS: '1' }
  const address = await processes.start(executable, args, env).printed(/BiDi listening on (\S+)\n/)
  return connect({ browserWSEndpoint: `${address}/session`, protocol: 'webDriverBiDi' })
}

export async function startChromium(setup: EngineSetup): Promise<RunningEngine> {
  const { executable, profile, temporary, proxyPort, processes } = setup
  const args = [
    ...['--headless', '--no-first-run', '--disable-gpu', `--user-data-dir=${profile}`, '--remote-debugging-port=0'],
    ...['--disable-background-networking', '--disable-component-update', `--proxy-server=127.0.0.1:${proxyPort}`],
    '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
    ...['--allow-loopback-in-peer-connection', '--disable-features=WebRtcHideLocalIpsWithMdns,MediaRouter'],
    ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
    'about:blank',
  ]
  const started = processes.start(executable, args, { HOME: profile, TMPDIR: temporary })
  return connect({ browserWSEndpoint: await started.printed(/DevTools listening on (\S+)\n/) })
}

async function connect(options: ConnectOptions): Promise<RunningEngine> {
  const puppeteer = await import('puppeteer-core')
  const browser = await puppeteer.connect({ ...options, defaultViewport: null, networkEnabled: false })
  return {
    async newPage(url, onPrinted) {
      const page = await browser.newPage()
      page.on('console', message => onPrinted(message.text()))
      page.on('pageerror', error => onPrinted(`uncaught ${error}`))
      await page.goto(url, { timeout: 0 })
      let session: CDPSession | undefined
      return {
        evaluate: expression => page.evaluate(expression) as Promise<string>,
        async picture(width) {
          await page.bringToFront()
          if (width !== undefined) await page.setViewport({ width, height: 900 })
          return page.screenshot({ fullPage: true })
        },
        async setLifecycle(state) {
          session ??= await page.createCDPSession()
          await session.send('Page.setWebLifecycleState', { state })
        },
        ...(options.protocol === undefined && {
          async ignoreWorkers() {
            // Puppeteer has no public way to the session that attaches to workers.
            const own = (page as unknown as { _client(): CDPSession })._client()
            await own.send('Target.setAutoAttach', { autoAttach: false, waitForDebuggerOnStart: false })
          },
        }),
        close: () => page.close(),
      }
    },
  }
}

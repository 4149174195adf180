/**
 * The script by which a page registers the service worker.
 *
 * An installation downloads the whole build. On a first visit that would share the line with the
 * scripts of the first rows, and double the wait for them. So the page registers once it is idle:
 * it has loaded, no database is opening (`platform/browser/page/opening.ts`), and no script has
 * arrived for a while.
 *
 * A page that has a service worker registers at once, and asks for a new build. A browser would
 * look only some time after the navigation, and the page may meanwhile store data which the stored
 * page cannot read. An outdated page asks again and again, because pages are published after their
 * hosts.
 */

export const workerFile = 'service-worker.js'
/** A file, because a Content Security Policy may forbid scripts in the page. */
export const registerFile = 'register-service-worker.js'

/** The page may still be loading the script that opens its database, which nothing announces. */
const idleMs = 3000
/** Long enough for the first query. */
const afterOpeningMs = 1000
/** An opening may wait for a room without end, and a page may never finish loading. */
const waitMsMax = 30_000

/** This script may come from a CDN, but a service worker must have the origin of its page. */
export const registerText = `{
  const { src, dataset } = document.currentScript
  const root = new URL(src).origin === location.origin ? src : new URL(dataset.root, location.href)
  const untilIdle = () => new Promise(resolve => {
    let begun = 0, ended = 0, timer
    const waitAgain = () => {
      clearTimeout(timer)
      if (begun > ended) return
      if (ended > 0) timer = setTimeout(end, ${afterOpeningMs})
      else if (document.readyState === 'complete') timer = setTimeout(end, ${idleMs})
    }
    const observer = new PerformanceObserver(list => {
      for (const { name } of list.getEntries()) {
        if (name === 'harmonydb opening') begun++
        else if (name === 'harmonydb opened') ended++
        else if (!/\\.m?js($|\\?)/.test(name)) continue
        waitAgain()
      }
    })
    const end = () => resolve(observer.disconnect())
    for (const type of ['mark', 'resource']) observer.observe({ type, buffered: true })
    addEventListener('load', waitAgain)
    waitAgain()
    setTimeout(end, ${waitMsMax})
  })
  const register = () => navigator.serviceWorker?.register(new URL('${workerFile}', root))
  const isReturning = navigator.serviceWorker?.controller
  const registering = isReturning ? register() : untilIdle().then(register)
  const update = () => registering.then(registration => registration.update()).catch(() => {})
  if (isReturning) update()
  addEventListener('harmonydb outdated', () => update() && setInterval(update, 60000), { once: true })
}
`

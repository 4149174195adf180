/** Runs in the page: a worker in which the browser behaves differently. */

/** Simulates another browser: runs `patch` in the worker before HarmonyDB. */
export const patchedWorker = (patch: string) => {
  const entry = new URL('../../platform/browser/worker/entry.ts', import.meta.url).href
  const source = `${patch}\nawait import(${JSON.stringify(entry)})`
  // Messages sent before the import has finished are kept: the port queues them until the entry
  // starts it.
  const early = `const early = []; const keep = e => early.push(e); addEventListener('message', keep)\n`
  const late = `\nremoveEventListener('message', keep); for (const { data, ports } of early) dispatchEvent(new MessageEvent('message', { data, ports: [...ports] }))`
  return new Worker(URL.createObjectURL(new Blob([early + source + late], { type: 'text/javascript' })), {
    type: 'module',
  })
}

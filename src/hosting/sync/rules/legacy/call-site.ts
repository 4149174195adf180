/** Tells apart two branches of the app's code that make a lookup of the same form. */

const depth = 28

/** Runs the app's code. The frames below this one differ between runs, so a site ends here. */
export async function startOfCallSite<T>(code: () => T | Promise<T>): Promise<T> {
  // A tail call may leave no frame.
  return await code()
}

/** The synchronous frames that lead here. A platform that shows fewer gives more equal sites. */
export function callSite(): string {
  const [limit, format] = [Reflect.get(Error, 'stackTraceLimit'), Reflect.get(Error, 'prepareStackTrace')]
  Reflect.set(Error, 'stackTraceLimit', depth)
  // A tool for source maps may format the frames, and leave out which ones are asynchronous.
  Reflect.set(Error, 'prepareStackTrace', undefined)
  const { stack } = new Error()
  Reflect.set(Error, 'stackTraceLimit', limit)
  Reflect.set(Error, 'prepareStackTrace', format)
  const frames = `${stack}`.split(startOfCallSite.name)[0]!
  return `${frames.split(/\n.*(?:\basync[ *]|node:|processTicks|Microtask)/)[0]}\n`
}

/** An `await` cuts the outer frames off, and one run may await where another has a cached value. */
export const mayBeSameSite = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a)

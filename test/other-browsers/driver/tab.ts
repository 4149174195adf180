/** A tab, with the same calls in every engine. Arguments and results travel as JSON. */
import type { EnginePage } from './engine.ts'
import { until } from './until.ts'

/** The functions of a module that runs in the page. */
export type Remote<Module> = {
  readonly [Name in keyof Module]: Module[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Awaited<Result>>
    : never
}

type Outcome<T> = { readonly value: T } | { readonly error: string }

const asSource = (value: unknown): string => JSON.stringify(value) ?? 'undefined'

export class Tab {
  /** What its pages have written to the console, and their uncaught errors. */
  readonly printed: readonly string[]
  private readonly page: EnginePage
  private readonly onClosed: () => void

  constructor(page: EnginePage, printed: readonly string[], onClosed: () => void) {
    this.page = page
    this.printed = printed
    this.onClosed = onClosed
  }

  /**
   * Runs a function in the page. It must use nothing of its surroundings but its arguments.
   * @throws With the code and the message of what it throws.
   */
  run<Args extends unknown[], Result>(work: (...args: Args) => Result, ...args: Args): Promise<Awaited<Result>> {
    return this.call(`(${work})`, args)
  }

  /**
   * Calls into a module, which each document of the tab imports with its first call.
   * @param address Relative to the page, or from the root of its site.
   */
  module<Module>(address: string): Remote<Module> {
    const module = `(await import(new URL(${asSource(address)}, location.href).href))`
    const functionOf =
      (name: string) =>
      (...args: unknown[]) =>
        this.call(`${module}.${name}`, args)
    // Without `then`, an async function can return it.
    return new Proxy({} as Remote<Module>, {
      get: (_, name: string) => (name === 'then' ? undefined : functionOf(name)),
    })
  }

  /** As a link does: the page that is left may enter the back/forward cache. */
  goto(url: string): Promise<void> {
    return this.navigate(`location.assign(${asSource(url)})`)
  }

  reload(): Promise<void> {
    return this.navigate('location.reload()')
  }

  back(): Promise<void> {
    return this.navigate('history.back()')
  }

  /** As Chromium does with a tab in the background. Other engines cannot be told to. */
  async freeze(): Promise<void> {
    await this.page.evaluate("window.isFrozen = false; document.onfreeze = () => { window.isFrozen = true }; ''")
    await this.page.setLifecycle!('frozen')
    // The browser answers before the page has heard of it.
    await until('the page to freeze', async () => (await this.page.evaluate('String(window.isFrozen)')) === 'true')
  }

  resume(): Promise<void> {
    return this.page.setLifecycle!('active')
  }

  /** For timings: in Chromium, each new worker otherwise waits for the driver before it starts. */
  async ignoreWorkers(): Promise<void> {
    await this.page.ignoreWorkers?.()
  }

  /** Waits until the tab shows a whole page. @param what For the error if it never does. */
  async loaded(what: string): Promise<void> {
    const hasArrived = "(() => !window.isLeft && location.protocol !== 'about:' && document.readyState === 'complete')"
    await until(what, () => this.call<boolean>(hasArrived, []))
  }

  /** The text of each element that matches. */
  texts(selector: string): Promise<string[]> {
    return this.run(selector => Array.from(document.querySelectorAll(selector), one => one.textContent ?? ''), selector)
  }

  /** Waits for a button whose text begins like this, and clicks it. */
  async press(text: string): Promise<void> {
    const click = (text: string): boolean => {
      const buttons = Array.from(document.querySelectorAll('button'))
      const found = buttons.find(button => !button.disabled && button.textContent?.startsWith(text))
      found?.click()
      return found !== undefined
    }
    await until(`the button "${text}"`, () => this.run(click, text))
  }

  /** The whole page, as PNG. */
  picture(width?: number): Promise<Uint8Array> {
    return this.page.picture(width)
  }

  close(): Promise<void> {
    this.onClosed()
    return this.page.close()
  }

  /** Resolves when another document has loaded, or has come out of the back/forward cache. */
  private async navigate(statement: string): Promise<void> {
    const leave = `() => {
      window.isLeft = true
      addEventListener('pageshow', ({ persisted }) => { if (persisted) window.isLeft = false })
      setTimeout(() => ${statement})
    }`
    // The page may be gone before it answers. If the call was not run, no page arrives.
    await this.call(`(${leave})`, []).catch(() => {})
    await this.loaded(`the page after ${statement}`)
  }

  private async call<T>(callee: string, args: readonly unknown[]): Promise<T> {
    const expression = `(async () => ({ value: await ${callee}(${args.map(asSource).join(', ')}) }))()
      .catch(error => ({ error: (error?.code ?? error?.name) + ': ' + (error?.message ?? error) }))
      .then(JSON.stringify)`
    const outcome = JSON.parse(await this.page.evaluate(expression)) as Outcome<T>
    if ('error' in outcome) throw new Error(outcome.error)
    return outcome.value
  }
}

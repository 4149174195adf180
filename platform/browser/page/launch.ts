/**
 * Starts a worker's script. Parsing it is the longest step of `open`, so that begins while the page
 * still loads its own part, and asks for its locks.
 */

type Script = string | (() => unknown)

interface Launched {
  readonly worker: Worker
  /** Frees the copy of the script. The worker's first message does that, too. */
  revoke(): void
}

interface UrlPolicy {
  createScriptURL(url: string): string
}
let policy: UrlPolicy | undefined

/** @param script Its text, or a function that starts it. */
export function launch(script: Script): Launched {
  if (typeof script !== 'string') return { worker: script() as Worker, revoke() {} }
  // A page that requires Trusted Types allows this unless it lists the policies it accepts.
  const { trustedTypes } = globalThis as { trustedTypes?: { createPolicy(name: string, rules: UrlPolicy): UrlPolicy } }
  policy ??= trustedTypes?.createPolicy('harmonydb', { createScriptURL: url => url })
  const url = URL.createObjectURL(new Blob([script], { type: 'text/javascript' }))
  const revoke = (): void => URL.revokeObjectURL(url)
  try {
    const worker = new Worker(policy?.createScriptURL(url) ?? url, { name: 'harmonydb' })
    worker.addEventListener('message', revoke, { once: true })
    return { worker, revoke }
  } catch (error) {
    revoke()
    throw error
  }
}

/**
 * A worker that one call of `open` will probably need. It touches no lock and no file before its
 * first message. If it fails, `open` starts another one, and reports why that fails.
 */
export class EarlyWorker {
  private state: 'wanted' | Launched | 'over' = 'wanted'

  start(script: Script): void {
    // A prerendered page may never be shown.
    const { document } = globalThis as { document?: { readonly prerendering?: boolean } }
    if (this.state !== 'wanted' || document?.prerendering === true) return
    this.state = launch(script)
    this.state.worker.addEventListener('error', () => this.end())
  }

  /** The caller now has to end the worker. Undefined: there is none, and there will be none. */
  take(): Worker | undefined {
    const { state } = this
    this.state = 'over'
    return typeof state === 'object' ? state.worker : undefined
  }

  /** Ends the worker unless it was taken. */
  end(): void {
    if (typeof this.state === 'object') this.state.revoke()
    this.take()?.terminate()
  }
}

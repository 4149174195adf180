/** What the driver needs of an engine. `browser.ts` and `tab.ts` build everything else on it. */
import type { ProcessGroup } from './process-group.ts'

export type Engine = 'chromium' | 'firefox' | 'webkit'

export interface EngineSetup {
  readonly executable: string
  /** A folder for all that the browser stores. */
  readonly profile: string
  /** Its path is short: Chromium puts a socket there, whose path may have about 100 bytes. */
  readonly temporary: string
  /** The port on 127.0.0.1 to which requests for all other hosts go. */
  readonly proxyPort: number
  /** The engine starts its processes here, and the caller ends them. */
  readonly processes: ProcessGroup
}

export interface RunningEngine {
  /** The tab shares no session storage with another one. Its page may still be loading. */
  newPage(url: string, onPrinted: (line: string) => void): Promise<EnginePage>
}

export interface EnginePage {
  /**
   * @param expression Gives a promise of a string.
   * @throws If the document is replaced before that resolves.
   */
  evaluate(expression: string): Promise<string>
  /** As PNG. @param width The window gets this width first, except in WebKit. */
  picture(width?: number): Promise<Uint8Array>
  /** Only in Chromium. */
  setLifecycle?(state: 'frozen' | 'active'): Promise<void>
  /** Only in Chromium. Later workers start without waiting for the driver to attach to them. */
  ignoreWorkers?(): Promise<void>
  close(): Promise<void>
}

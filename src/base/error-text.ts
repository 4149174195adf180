/**
 * The only file that reads the text of errors. It is for senders that give nothing else: the
 * last release, and platforms. All other code decides by codes and details (`error-details.ts`).
 */
import type { Details } from './error-details.ts'

/**
 * The details of an error that has arrived without them. A host of 0.10 refuses in that form if it
 * meets a limit during the handshake (`test/golden/guest-protocol.test.ts`).
 */
export const legacyDetails = ({ code, message }: { readonly code: string; readonly message: string }): Details =>
  code === 'TIMEOUT' || code === 'QUOTA' ? { limit: /\(limit (\w+)\)/.exec(message)?.[1] } : {}

/** `fetch` throws a plain TypeError. These are its texts in Node, Chromium, Firefox and WebKit. */
export const isFailedFetch = (message: unknown): boolean =>
  typeof message === 'string' && /^(fetch failed|Failed to fetch|NetworkError when|Load failed)/.test(message)

/** The address of the module in a browser's error of `import()`. */
export const failedModuleOf = ({ message }: Error): string | undefined => /\S+:\/\/\S+$/.exec(message)?.[0]

/** The HTTP status in an error event of the package `ws`. */
export const upgradeStatusIn = (message: unknown): string | undefined =>
  /^Unexpected server response: (\d+)/.exec(String(message))?.[1]

/** The package `ws` gives this error no code. */
export const isHandshakeTimeout = ({ message }: Error): boolean => /timed out/i.test(message)

/** Whether a message repeats that of another error, whatever the words are. */
export const quotes = (message: string, error: Partial<Error>): boolean => message.includes(String(error.message))

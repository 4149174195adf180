/**
 * The only file that reads the text of errors. It is for platforms, which give nothing else. All
 * other code decides by codes and details (`error-details.ts`).
 */

/** `fetch` throws a plain TypeError. These are its texts in Node, Chromium, Firefox and WebKit. */
export const isFailedFetch = (message: unknown): boolean =>
  typeof message === 'string' && /^(fetch failed|Failed to fetch|NetworkError when|Load failed)/.test(message)

/**
 * For an error of a write in OPFS. WebKit has no other report of a full disk. The same name also
 * stands for a closed file, and in Chromium for a failing device.
 */
export const isRefusedWrite = (error: unknown): boolean =>
  error instanceof Error && error.name === 'InvalidStateError' && !/clos(ed|ing)|the content/.test(error.message)

/** The address of the module in a browser's error of `import()`. */
export const failedModuleOf = ({ message }: Error): string | undefined => /\S+:\/\/\S+$/.exec(message)?.[0]

/** The HTTP status in an error event of the package `ws`. */
export const upgradeStatusIn = (message: unknown): string | undefined =>
  /^Unexpected server response: (\d+)/.exec(String(message))?.[1]

/** The package `ws` gives this error no code. */
export const isHandshakeTimeout = ({ message }: Error): boolean => /timed out/i.test(message)

/** Whether a message repeats that of another error, whatever the words are. */
export const quotes = (message: string, error: Partial<Error>): boolean => message.includes(String(error.message))

/** The shell command that starts a Node peer in this page's room. */
import type { Settings } from '../page/settings.ts'

const ownPort = 8787
/** Where that peer offers signalling to a page that has none. */
export const ownSignalUrl = `ws://127.0.0.1:${ownPort}/signal`

/** For sh, bash, zsh and fish. Fish reads backslashes even within single quotes. */
const quote = (text: string): string => `'${text.replace(/['\\]/g, "'\\$&'")}'`

/**
 * Undefined if the address has control characters: a terminal obeys them in spite of quotes.
 * @param signalUrl A server that answers, if there is one.
 */
export function nodeCommand({ room, secret, storeName }: Settings, signalUrl: string | undefined): string | undefined {
  const command = [
    `node dist/node/cli.js serve --dir .demo/${storeName}.harmony`,
    `--room ${quote(room)} --secret ${quote(secret)}`,
    signalUrl === undefined ? `--port ${ownPort}` : `--signaling ${quote(signalUrl)} --port 0`,
    // With the default role, it would become the only voter.
    '--role voter',
  ].join(' ')
  return /\p{Cc}/u.test(command) ? undefined : command
}

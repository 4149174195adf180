/** Tells apart the runtimes that lack a part of Node. */

/**
 * Bun before 1.4.4 ends the process in the package that locks files. In 1.3 it also does when a
 * TLS connection with a pre-shared key fails.
 */
export const isEarlyBun = /^(?:0\.|1\.[0-3]\.|1\.4\.[0-3](?!\d))/.test(process.versions.bun ?? '')

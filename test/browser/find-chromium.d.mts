/**
 * Types of `find-chromium.mjs`, which is plain JavaScript because it runs before anything is
 * installed.
 */
export const chromiumAdvice: string
/** The path of an installed Chromium, or undefined. */
export function findChromium(options?: { readonly isWhole?: boolean }): string | undefined
/** Installs Chromium if the system offers it. Returns its path, or undefined. */
export function installChromium(): string | undefined

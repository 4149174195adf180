/** Finds the engines on this machine. */
import { existsSync, readdirSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { findChromium } from '../../browser/find-chromium.mjs'
import type { Engine } from './engine.ts'

const onPath = (...names: readonly string[]): string[] =>
  names.flatMap(name => (process.env.PATH ?? '').split(delimiter).map(folder => join(folder, name)))

/** @throws If the variable names no file: another browser must not be tested silently. */
function named(variable: string): string | undefined {
  const path = process.env[variable]
  if (path === undefined || path === '') return undefined
  if (existsSync(path)) return path
  throw new Error(`${variable} is ${path}, which does not exist`)
}

const findFirefox = (): string | undefined =>
  named('FIREFOX_PATH') ??
  [...onPath('firefox-esr', 'firefox'), '/Applications/Firefox.app/Contents/MacOS/firefox'].find(existsSync)

/** WebKitGTK's own small browser, which needs a display. */
function findWebKit(): string | undefined {
  if (process.platform !== 'linux' || !onPath('Xvfb').some(existsSync)) return undefined
  const folders = ['/usr/libexec', '/usr/lib', ...readdirSync('/usr/lib').map(name => `/usr/lib/${name}`)]
  return named('WEBKIT_PATH') ?? folders.map(folder => `${folder}/webkit2gtk-4.1/MiniBrowser`).find(existsSync)
}

const finders = { chromium: findChromium, firefox: findFirefox, webkit: findWebKit }

/** The driver ends browsers by their process group, which Windows does not have. */
export const executableOf = (engine: Engine): string | undefined =>
  process.platform === 'win32' ? undefined : finders[engine]()

export const absence: Readonly<Record<Engine, string>> = {
  chromium: 'Chromium was not found: apt-get install chromium, or set CHROMIUM_PATH',
  firefox: 'Firefox was not found: apt-get install firefox-esr, or set FIREFOX_PATH',
  webkit: 'WebKitGTK or Xvfb was not found: apt-get install libwebkit2gtk-4.1-0 xvfb, or set WEBKIT_PATH',
}

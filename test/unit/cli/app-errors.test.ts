/** Which uncaught errors `serve` survives. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { isOwnBug } from '../../../tools/cli/app-errors.ts'

const folder = new URL('file:///app/node_modules/harmonydb/dist/node/')
const own = `    at apply (${folder.href}chunk.js:1:2)`
const app = '    at Timeout._onTimeout (file:///app/rules.js:3:4)'
const library = '    at Receiver.emit (/app/node_modules/ws/lib/receiver.js:5:6)'
const node = '    at listOnTimeout (node:internal/timers:7:8)'

const thrownAt = (error: Error, ...frames: string[]): Error =>
  Object.assign(error, { stack: [`${error.name}: ${error.message}`, ...frames].join('\n') })

it('only a bug of HarmonyDB to which no code of the app has led ends the process', () => {
  expect(isOwnBug(thrownAt(new TypeError('x'), own, library, node), folder)).toBe(true)
  const survived = [
    thrownAt(new TypeError('x'), own, app, node),
    thrownAt(new TypeError('x'), library, own),
    thrownAt(new Error('no such file')),
    thrownAt(new Error(`no such file\n${own}`), node),
    thrownAt(new HarmonyError('VALIDATION', 'this transaction has ended'), own, node),
    null,
  ]
  expect(survived.map(error => isOwnBug(error, folder))).toEqual(survived.map(() => false))
})

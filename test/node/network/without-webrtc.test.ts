/** A Node peer on a system where the native WebRTC does not load, as on Alpine Linux. */
import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, initRoom, startServe, temporaryFolder } from '../cli-kit.ts'

const hook = `const Module = require('node:module'); const load = Module._load
  Module._load = function (name, ...rest) {
    if (name === 'node-datachannel') throw new Error('no build of ' + name)
    return load.call(this, name, ...rest)
  }`

test('serve has members all the same, over its WebSocket', async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  writeFileSync(folder.in('hook.cjs'), hook)
  const env = { NODE_OPTIONS: `--require ${folder.in('hook.cjs')}`, HARMONYDB_SECRET: secret }
  await initRoom(folder.in('db'), 'r')
  const serving = await startServe((await bundle()).cli, ['--dir', folder.in('db'), '--room', 'r'], { env })
  try {
    const cluster = { room: 'r', secret, signaling: serving.signal, bootstrap: false }
    await using db = await openDatabase({ name: 'member', storage: 'memory', cluster })
    await db.put('a', 1)
    await expect.poll(() => db.cluster.members().find(({ self }) => !self)?.link).toBe('websocket')
  } finally {
    await serving.stop('SIGKILL')
  }
})

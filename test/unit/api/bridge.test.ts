/** The bridges between a page and its worker. */
import { releaseProxy } from 'comlink'
import { expect, it } from 'vitest'
import { openBridge } from '../../../src/kv/rpc/bridge.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'

function pair() {
  const { port1, port2 } = new MessageChannel()
  const heard: unknown[] = []
  const own = { say: (what: unknown) => void heard.push(what) }
  const open = (port: unknown) => openBridge<typeof own, typeof own>(port as RpcPort, own)
  return { page: open(port1), worker: open(port2), heard }
}

it('calls arrive in order up to the closing, except one that cannot be cloned', async () => {
  const { page, heard } = pair()
  void page.remote.say(1)
  await expect(page.remote.say(() => {})).rejects.toMatchObject({ name: 'DataCloneError' })
  void page.remote.say(2)
  page.close()
  void page.remote.say(3)
  await expect.poll(() => heard).toEqual([1, 2])
})

it('an end whose proxy was collected still takes calls', async () => {
  const { page, worker, heard } = pair()
  Reflect.get(worker.remote, releaseProxy)()
  for (const what of [1, 2]) await page.remote.say(what)
  expect(heard).toEqual([1, 2])
  page.close()
})

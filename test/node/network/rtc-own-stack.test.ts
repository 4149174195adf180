/**
 * `cluster.adopt` takes the connections of the libraries that applications use in Node. Each test
 * has a process of its own, because the libraries' native threads do not end with their objects.
 */
import { beforeAll, expect, test } from 'vitest'
import { type Bundle, bundle, runText } from '../cli-kit.ts'

let built: Bundle

beforeAll(async () => {
  built = await bundle()
})

const standard = `
  const wrtc = require('@roamhq/wrtc')
  const [a, b] = [new wrtc.RTCPeerConnection(), new wrtc.RTCPeerConnection()]
  // Descriptions with all candidates, so that none can come too early.
  const described = async (connection, description) => {
    const gathered = new Promise(resolve => {
      connection.onicecandidate = ({ candidate }) => candidate ?? resolve()
    })
    await connection.setLocalDescription(description)
    await gathered
    return connection.localDescription
  }
  const chat = a.createDataChannel('chat')
  const ready = new Promise(resolve => { chat.onopen = resolve })
  await b.setRemoteDescription(await described(a, await a.createOffer()))
  await a.setRemoteDescription(await described(b, await b.createAnswer()))
  await ready`

const simplePeer = `
  const wrtc = require('@roamhq/wrtc')
  const Peer = require('simple-peer')
  const [a, b] = [new Peer({ initiator: true, wrtc }), new Peer({ wrtc })]
  a.on('signal', signal => b.signal(signal))
  b.on('signal', signal => a.signal(signal))
  await Promise.all([a, b].map(peer => new Promise(resolve => peer.on('connect', resolve))))`

test.each([
  ['an RTCPeerConnection of @roamhq/wrtc', standard],
  ['a Peer of simple-peer', simplePeer],
])('%s links two databases', async (_, connect) => {
  const index = JSON.stringify(built.index)
  const script = `
    const { createRequire } = await import('node:module')
    const require = createRequire(${index})
    const { openDatabase } = await import(${index})
    ${connect}
    const [ada, bob] = [await openDatabase({ name: 'a', storage: 'memory' }), await openDatabase({ name: 'b', storage: 'memory' })]
    const [adaId, bobId] = [ada, bob].map(db => db.cluster.status().self)
    await ada.cluster.adopt(bobId, a)
    await bob.cluster.adopt(adaId, b)
    console.log(await ada.cluster.adopt(bobId, a).catch(error => error.code))
    const room = { room: 'own', secret: 'a secret of this test', signaling: [] }
    await ada.cluster.join({ ...room, bootstrap: true })
    await bob.cluster.join({ ...room, bootstrap: false })
    await ada.put('large', new Uint8Array(3_000_000).fill(7))
    const large = await bob.get('large')
    console.log(large.length, large.every(byte => byte === 7))
    await bob.close()
    await ada.close()
    process.exit(0)`
  expect(await runText(script)).toEqual({ status: 0, out: 'VALIDATION\n3000000 true\n', err: '' })
})

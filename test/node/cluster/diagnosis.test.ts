/** `harmonydb doctor` and `cluster.diagnose()` against servers that are wrong in one way each. */
import { createSocket } from 'node:dgram'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, describe, expect, it } from 'vitest'
import { type Diagnosis, generateSecret, openDatabase } from '../../../platform/node/entry.ts'
import { assertPortIsFree, withPublicAddress } from '../../../platform/node/rtc/public-address.ts'
import { createNodeTransport } from '../../../platform/node/rtc/transport.ts'
import type { Introduction } from '../../../src/platform.ts'
import { until } from '../../support/waiting.ts'
import { runHere, temporaryFolder } from '../cli-kit.ts'
import { closeAll, raw, server, toClose } from '../network/signaling-kit.ts'
import { clock, emptySide, eventsOf, idA, idB } from '../network-kit.ts'

afterEach(closeAll)

const secret = generateSecret()

async function peer() {
  const db = await openDatabase({ name: 'diagnosis', storage: 'memory' })
  toClose.push(() => db.close())
  return db
}

async function webServer(handler: http.RequestListener): Promise<string> {
  const web = http.createServer(handler)
  await new Promise<void>(resolve => web.listen(0, '127.0.0.1', resolve))
  toClose.push(
    () => web.close(),
    () => web.closeAllConnections(),
  )
  return `ws://127.0.0.1:${(web.address() as AddressInfo).port}`
}

async function udpSocket(): Promise<{ readonly port: number; close(): void }> {
  const socket = createSocket('udp4')
  await new Promise<void>(resolve => socket.bind(0, '127.0.0.1', resolve))
  return { port: socket.address().port, close: () => void socket.close() }
}

const faultsOf = ({ checks }: Diagnosis): string[] =>
  checks
    .filter(({ result }) => result !== 'ok')
    .map(({ result, step, message, advice }) => `${result} ${step}: ${message}. ${advice}`)

async function doctor(...args: string[]) {
  const { status, out } = await runHere(['doctor', '--json', ...args])
  return { status, faults: faultsOf(JSON.parse(out) as Diagnosis) }
}

describe('doctor names the step that fails', () => {
  const full = async (): Promise<string> => {
    const { url } = await server({ connectionsMax: 1 })
    await raw(url)
    return url
  }
  const dropsUpgrades = async (): Promise<string> => {
    const { port } = await server()
    return webServer(({ url: path }, response) =>
      http.get({ host: '127.0.0.1', port, path }, answer => answer.pipe(response)),
    )
  }

  it.each<[string, () => Promise<string>, RegExp]>([
    ['a closed port', async () => 'ws://127.0.0.1:1', /^failed address: nothing listens on port 1 /],
    ['TLS to a plain port', async () => (await server()).url.replace('ws', 'wss'), /^failed tls: .*Use ws:/],
    ['a proxy that drops upgrades', dropsUpgrades, /^failed upgrade: .*does not reach it.*proxy_set_header Upgrade/],
    [
      'a proxy without its server',
      () => webServer((_, answer) => answer.writeHead(502).end()),
      /^failed upgrade: .*502.*cannot reach/,
    ],
    ['a wrong path', async () => `${(await server()).url}/other`, /^failed upgrade: .*404.*Check the path/],
    ['a full server', full, /^failed upgrade: .*limit connectionsMax/],
  ])('%s', async (_, address, fault) => {
    expect(await doctor(await address())).toEqual({ status: 1, faults: [expect.stringMatching(fault)] })
  })

  it('a server without a relay is a warning, and the text says what was left out', async () => {
    const { status, out } = await runHere(['doctor', (await server({ relay: false })).url])
    expect(status).toBe(0)
    expect(out).toMatch(/^ok +address .*\nok +upgrade .*\nwarning +relay .*\n +Start it without --no-relay/m)
    expect(out).toContain('add --room')
  })

  it('a wrong secret; with the right one it links, and the room stays as it was', async () => {
    const { url } = await server()
    const db = await peer()
    await db.cluster.join({ room: 'shop', secret, signaling: url, bootstrap: true })
    expect(await doctor(url, '--room', 'shop', '--secret', generateSecret())).toEqual({
      status: 8,
      faults: [expect.stringMatching(/^failed secret/)],
    })
    const { lastIndex } = db.cluster.status()
    const { status, out } = await runHere(['doctor', url, '--room', 'shop', '--secret', secret])
    expect([status, out]).toEqual([0, expect.stringMatching(/ok +secret .*\nok +link +peer \w+: linked by/)])
    expect([db.cluster.members().length, db.cluster.status().lastIndex]).toEqual([1, lastIndex])
  })

  it('refuses what is no address, and an ICE server that is none', async () => {
    for (const args of [
      ['app.test'],
      ['ws://127.0.0.1:1', '--ice-server', 'turn:host'],
      ['ws://127.0.0.1:1', '--secret', secret],
    ])
      expect((await runHere(['doctor', ...args])).status).toBe(2)
  })
})

describe('diagnose', () => {
  it('explains a join that has failed, and one that has worked', async () => {
    const { url } = await server()
    const [first, second] = [await peer(), await peer()]
    expect(faultsOf(await second.cluster.diagnose())).toEqual([expect.stringMatching(/^warning members/)])
    await first.cluster.join({ room: 'shop', secret, signaling: url, bootstrap: true })
    const join = (more: object) =>
      second.cluster.join({ room: 'shop', secret, signaling: url, bootstrap: false, ...more })

    // On a busy machine, the time may be over before the join has begun.
    await expect
      .poll(async () => {
        await expect(join({ signaling: 'ws://127.0.0.1:1', timeoutMs: 50 })).rejects.toThrow('cluster.diagnose()')
        return faultsOf(await second.cluster.diagnose())
      })
      .toEqual([expect.stringMatching(/^failed address/)])

    await expect(join({ secret: generateSecret() })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    expect(faultsOf(await second.cluster.diagnose())).toEqual([expect.stringMatching(/^failed secret/)])

    await join({})
    const { ok, checks } = await second.cluster.diagnose()
    expect([ok, checks.find(({ step }) => step === 'link')]).toMatchObject([
      true,
      { result: 'ok', subject: first.cluster.status().self },
    ])
  })
})

describe('a server behind a firewall or NAT', () => {
  it('offers its public address once for each port, and only for its own family', () => {
    const offered = withPublicAddress('203.0.113.7')
    const host = (address: string, port = 5000) => `a=candidate:1 1 UDP 2114977791 ${address} ${port} typ host`
    expect(offered(host('fd00::1'))).toHaveLength(1)
    expect(offered(host('10.0.0.2'))[1]).toMatch(/^a=candidate:\w+ 1 UDP \d+ 203.0.113.7 5000 typ srflx /)
    expect([host('10.0.1.2'), host('10.0.1.2', 5001)].map(one => offered(one).length)).toEqual([1, 2])
  })

  it('serves several links on one UDP port, which it offers with the public address', async () => {
    const free = await udpSocket()
    free.close()
    const [bindAddress, publicAddress] = ['127.0.0.1', '127.0.0.1']
    const fixed = createNodeTransport({ clock, tcp: false, udpPort: free.port, publicAddress })
    const other = createNodeTransport({ clock, tcp: false, bindAddress })
    toClose.push(
      () => fixed.close(),
      () => other.close(),
    )
    const offered: string[] = []
    const pairs = [true, false].map(dials => {
      const [near, far] = [emptySide(), emptySide()]
      const toFar = (message: Introduction): void => {
        const { candidate } = message
        if (typeof candidate === 'string' && !candidate.includes(` ${publicAddress} `)) return
        if (typeof candidate === 'string') offered.push(candidate)
        clock.soon(() => far.connection.introduce(message))
      }
      const toNear = (message: Introduction): void => clock.soon(() => near.connection.introduce(message))
      near.connection = fixed.connect(idB, dials, eventsOf(near, toFar))
      far.connection = other.connect(idA, !dials, eventsOf(far, toNear))
      return [near, far]
    })
    await until(() => pairs.flat().every(({ endpoint }) => endpoint !== undefined), 'linked')
    expect(new Set(offered.map(candidate => candidate.split(' ')[5]))).toEqual(new Set([String(free.port)]))
  })

  it('refuses a port that is in use, a name as the address, and TURN with a fixed port', async () => {
    const taken = await udpSocket()
    const folder = temporaryFolder()
    toClose.push(folder.remove)
    const serve = (...args: string[]) =>
      runHere(['serve', '--dir', folder.in('db'), '--port', '0', '--room', 'r', '--secret', secret, ...args])
    await expect(assertPortIsFree(taken.port)).rejects.toMatchObject({ code: 'LOCKED' })
    taken.close()
    expect(await serve('--public-address', 'app.test')).toMatchObject({
      status: 2,
      err: expect.stringContaining('IP address'),
    })
    const both = await serve('--udp-port', String(taken.port), '--ice-server', 'turn:a:b@127.0.0.1:1')
    expect(both).toMatchObject({ status: 2, err: expect.stringContaining('TURN server cannot be used') })
  })
})

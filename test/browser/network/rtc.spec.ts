/**
 * WebRTC links and signalling in a real Chromium: between tabs (channels transferred, bridged, core
 * on the page) and with Node.
 */
import { type BrowserContext, expect, type Page, test } from '@playwright/test'
import nodeDataChannel from 'node-datachannel'
import { createNodeTransport } from '../../../platform/node/rtc/transport.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import { type SignalingServer, startSignalingServer } from '../../../platform/node/signaling/server.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { peerId } from '../../../src/base/ids.ts'
import type { Introduction, Lane } from '../../../src/platform.ts'
import { endpointRules } from '../../conformance/endpoint-suite.ts'
import { clock, emptySide, eventsOf, random } from '../../node/network-kit.ts'
import { type PageServer, startPageServer } from '../page-server.ts'
import type { LinkState, StartOptions } from './rtc/driver.ts'

// The longest of the files. Its tests share only the two servers, which each Playwright worker
// starts for itself.
test.describe.configure({ mode: 'parallel' })

const [idA, idB, idC] = ['a', 'b', 'c'].map(digit => digit.repeat(32)) as [string, string, string]
let site: PageServer
let address: string
let signaling: SignalingServer
let rooms = 0
const newRoom = (): string => `room ${process.pid}-${rooms++}`

test.beforeAll(async () => {
  site = await startPageServer()
  address = new URL('./network/rtc/page.html', site.url).href
  signaling = await startSignalingServer({ port: 0 })
})
test.afterAll(async () => {
  await signaling.close()
  await site.stop()
})

type Realm = 'worker' | 'page' | 'page-port'
type Handover = 'auto' | 'bridge'
type CoreOptions = [realm: Realm, options: StartOptions, handover?: Handover]

/** For the end of a link to be known. Without a word from the other side it takes 15 s or more. */
const toldMsMax = 10_000

/** One tab with its driver. */
class Tab {
  readonly page: Page
  constructor(page: Page) {
    this.page = page
  }

  static async open(context: BrowserContext, ...core: CoreOptions): Promise<Tab> {
    const tab = await Tab.withoutCore(context)
    await tab.start(...core)
    return tab
  }

  static async withoutCore(context: BrowserContext): Promise<Tab> {
    const page = await context.newPage()
    page.on('pageerror', error => console.error('page error:', error))
    const tab = new Tab(page)
    await tab.load()
    return tab
  }

  async load(): Promise<void> {
    await this.page.goto(address)
    await expect(this.page).toHaveTitle('ready')
  }

  /** Ends the core that the page had. */
  start(...[realm, options, handover = 'auto']: CoreOptions): Promise<void> {
    return this.page.evaluate(([r, o, h]) => window.kit.start(r, o, h), [realm, options, handover] as const)
  }

  call(name: string, ...args: unknown[]): Promise<unknown> {
    return this.page.evaluate(([n, a]) => window.kit.call(n, ...a), [name, args] as const)
  }

  state(): Promise<LinkState> {
    return this.call('read') as Promise<LinkState>
  }

  async eventually(check: (state: LinkState) => boolean, what: string, timeoutMs = 40_000): Promise<LinkState> {
    let last: LinkState | undefined
    await expect
      .poll(
        async () => {
          last = await this.state()
          return check(last)
        },
        { message: what, timeout: timeoutMs, intervals: [10, 20, 50, 100] },
      )
      .toBe(true)
    return last!
  }
}

/** Where a core is, and how it gets its channels. */
interface Way {
  readonly name: string
  readonly realm: Realm
  readonly handover?: Handover
  readonly handedOver: 'channels' | 'bridge'
}

const toWorker: Way = { name: 'channels transferred to a worker', realm: 'worker', handedOver: 'channels' }
const bridged: Way = { name: 'bridged to a worker', realm: 'worker', handover: 'bridge', handedOver: 'bridge' }
const onPage: Way = { name: 'core on the page', realm: 'page', handedOver: 'channels' }
const overPort: Way = { name: 'core on the page, over a MessageChannel', realm: 'page-port', handedOver: 'bridge' }
const ways = [toWorker, bridged, onPage, overPort]

/** Links two tabs anew. */
async function link(a: Tab, b: Tab, [ofA, ofB]: readonly [Way, Way]): Promise<void> {
  const room = newRoom()
  await a.start(ofA.realm, { room, id: idA }, ofA.handover)
  await b.start(ofB.realm, { room, id: idB }, ofB.handover)
  for (const tab of [a, b]) await tab.eventually(({ rendezvous }) => rendezvous.includes('open'), 'in the room')
  await b.call('connect', idA, false)
  await a.call('connect', idB, true)
  for (const tab of [a, b]) await tab.eventually(({ open }) => open, 'link open')
}

async function pair(context: BrowserContext, ends: readonly [Way, Way] = [toWorker, toWorker]): Promise<[Tab, Tab]> {
  const tabs: [Tab, Tab] = [await Tab.withoutCore(context), await Tab.withoutCore(context)]
  await link(...tabs, ends)
  return tabs
}

for (const ends of [
  [toWorker, onPage],
  [bridged, overPort],
] as const) {
  test(`END1 END3: both lanes both ways, in order, up to 64 KiB; one binding: ${ends[0].name}, ${ends[1].name}`, async ({
    context,
  }) => {
    const [a, b] = await pair(context, ends)
    const [stateA, stateB] = [await a.state(), await b.state()]
    expect([stateA.handedOver, stateB.handedOver]).toEqual(ends.map(({ handedOver }) => handedOver))
    expect(stateA.binding).toMatch(/^[0-9a-f]{64}$/)
    expect(stateB.binding).toBe(stateA.binding)
    expect(stateA.messageBytesMax).toBe(65_536)
    for (const tab of [a, b]) {
      await tab.call('burst', 'consensus', 1_000, 200)
      await tab.call('burst', 'bulk', 20, 65_536)
      await tab.call('burst', 'consensus', 1, 65_536)
    }
    for (const tab of [a, b]) {
      const state = await tab.eventually(
        ({ received }) => received.consensus === 1_001 && received.bulk === 20,
        'all arrived',
      )
      expect(state.inOrder && state.wellFilled).toBe(true)
      expect(state.receivedBytes).toEqual({ consensus: 265_536, bulk: 1_310_720 })
    }
  })
}

for (const way of ways) {
  test(`pitfall 21: closing its host, leaving the page or closing the tab ends the link at the other side at once: ${way.name}`, async ({
    context,
  }) => {
    const [a, b] = await pair(context, [way, way])
    const ended = (after: string) => a.eventually(({ closed }) => closed.length === 1, `after ${after}`, toldMsMax)
    await b.page.evaluate(() => window.kit.closeHost())
    await ended('closing the host')
    expect((await b.state()).closed).toEqual(['the page closed the database'])
    await link(a, b, [way, way])
    await b.page.goto('about:blank')
    await ended('leaving the page')
    await b.load()
    await link(a, b, [way, way])
    await b.page.close({ runBeforeUnload: true })
    await ended('closing the tab')
  })
}

for (const { name, realm } of [toWorker, onPage]) {
  test(`TRANS2 TRANS3: unanswered attempts time out, garbage fails them, and closed ones are silent: ${name}`, async ({
    context,
  }) => {
    const options = (timeoutMs: number): StartOptions => ({ id: idA, room: newRoom(), timeoutMs })
    const silent = await Tab.open(context, realm, options(300))
    await silent.call('connect', idB, true)
    await silent.call('closeConnection')
    const tab = await Tab.open(context, realm, options(300))
    await tab.call('connect', idB, true)
    expect((await tab.eventually(({ failed }) => failed.length > 0, 'failed')).failed).toEqual(['timed out'])
    const fingerprint = `a=fingerprint:sha-256 ${Array.from({ length: 32 }, () => 'AB').join(':')}\r\n`
    for (const garbage of [
      null,
      { type: 'offer', sdp: 'v=0' },
      { type: 'offer', sdp: `v=0\r\n${fingerprint}` },
      { type: 'answer', sdp: `v=0\r\n${fingerprint}` },
      { type: 'candidate', candidate: 'candidate:', mid: 0 },
    ]) {
      await tab.start(realm, options(10_000))
      await tab.call('connect', idB, false)
      await tab.call('introduce', garbage)
      const { failed } = await tab.eventually(state => state.failed.length > 0, 'failed')
      expect(failed).toHaveLength(1)
      expect(failed[0]).toMatch(/^introduction refused/)
    }
    expect((await silent.state()).failed).toEqual([])
  })
}

test('TRANS4: adopts connections of the application, and leaves them open', async ({ context }) => {
  const tab = await Tab.withoutCore(context)
  for (const { realm, handover } of ways) {
    const room = newRoom()
    await tab.start(realm, { id: idA, room }, handover)
    await tab.page.evaluate(() => window.kit.makeConnections())
    await tab.page.evaluate(([to, lend]) => window.kit.adopt(0, to, true, lend), [idB, realm !== 'page'] as const)
    // The channels are open on this side, but messages are lost until the other side has created
    // its own.
    await tab.page.waitForTimeout(300)
    expect((await tab.state()).open).toBe(false)
    await tab.page.evaluate(([id, r, to]) => window.kit.adoptOtherEnd({ id, room: r }, to), [idB, room, idA] as const)
    const other = (name: string, ...args: unknown[]): Promise<unknown> =>
      tab.page.evaluate(([n, a]) => window.kit.callOtherEnd(n, ...a), [name, args] as const)
    const otherState = (): Promise<LinkState> => other('read') as Promise<LinkState>
    const state = await tab.eventually(({ open, failed }) => open || failed.length > 0, 'open')
    expect(state.failed).toEqual([])
    await expect.poll(async () => (await otherState()).open).toBe(true)
    expect(state.binding).toMatch(/^[0-9a-f]{64}$/)
    expect((await otherState()).binding).toBe(state.binding)
    await tab.call('burst', 'consensus', 100, 1)
    await tab.call('burst', 'bulk', 100, 1_000)
    await other('burst', 'consensus', 100, 100)
    await expect.poll(async () => (await otherState()).received).toEqual({ consensus: 100, bulk: 100 })
    await tab.eventually(({ received, inOrder }) => received.consensus === 100 && inOrder, 'all arrived')
    await tab.call('closeEndpoint', 'enough')
    await expect.poll(async () => (await otherState()).closed).toHaveLength(1)
    expect(await tab.page.evaluate(() => window.kit.connectionStates())).toEqual(['connected', 'connected'])
  }
})

for (const [realm, way] of [
  ['worker', 'auto'],
  ['worker', 'bridge'],
  ['page', 'auto'],
  ['page', 'bridge'],
  ['worker', 'tab'],
  ...(process.env.DEEP === '1' ? ([['page', 'tab']] as const) : []),
] as const) {
  test(`the rules of links (TRANS1 to TRANS4, END1 to END4), core in ${realm}, ${way}`, async ({ page }) => {
    await page.goto(address)
    await expect(page).toHaveTitle('ready')
    const outcomes = await page.evaluate(([r, w]) => window.kit.rules(r, w), [realm, way] as const)
    expect(outcomes.filter(({ state }) => state !== 'passed')).toEqual([])
    expect(new Set(outcomes.map(({ id }) => id))).toEqual(new Set(endpointRules.map(({ id }) => id)))
  })
}

test('a busy page does not delay transferred channels', async ({ context }) => {
  const [a, b] = await pair(context)
  await b.call('setEcho')
  const blocked = b.page.evaluate(() => window.kit.blockMs(1_500))
  await a.call('burst', 'consensus', 10, 100)
  await a.eventually(({ received }) => received.consensus === 10, 'echoed while the page is busy', 1_200)
  await blocked
})

test('TRANS4: adopts a connection with Node, whichever side adopts or initiates first', async ({ context }) => {
  const tab = await Tab.withoutCore(context)
  for (const [initiator, first, handover] of [
    ['tab', 'tab', 'auto'],
    ['tab', 'Node', 'auto'],
    ['Node', 'tab', 'auto'],
    ['Node', 'Node', 'auto'],
    ['tab', 'tab', 'bridge'],
    ['Node', 'Node', 'bridge'],
  ] as const) {
    await tab.start('worker', { id: idA, room: newRoom() }, handover)
    const pc = new nodeDataChannel.PeerConnection('application', { iceServers: [] })
    const candidates: [string, string][] = []
    let answer = ''
    let open = false
    let theirs: unknown
    pc.onLocalCandidate((candidate, mid) => void candidates.push([candidate, mid]))
    pc.onLocalDescription(sdp => {
      answer = sdp
    })
    pc.onDataChannel(channel => {
      theirs = channel
      open = true
    })
    pc.setRemoteDescription(await tab.page.evaluate(() => window.kit.offer()), 'offer')
    await expect.poll(() => answer !== '' && pc.gatheringState() === 'complete').toBe(true)
    await tab.page.evaluate(([sdp, c]) => window.kit.answer(sdp, c), [answer, candidates] as const)
    await expect.poll(() => open && theirs !== undefined).toBe(true)

    const transport = createNodeTransport({ clock })
    const side = emptySide()
    const steps = [
      () => tab.page.evaluate(([to, asks]) => window.kit.adopt(0, to, asks, true), [idB, initiator === 'tab'] as const),
      async () => {
        side.connection = transport.adopt(
          pc,
          initiator === 'Node',
          eventsOf(side, () => {}),
        )
      },
    ]
    if (first === 'Node') steps.reverse()
    await steps[0]!()
    await tab.page.waitForTimeout(400)
    expect((await tab.state()).open || side.endpoint !== undefined).toBe(false)
    await steps[1]!()
    const { binding } = await tab.eventually(state => state.open, 'open')
    await expect.poll(() => side.endpoint !== undefined).toBe(true)
    expect(hexEncode(side.endpoint!.binding)).toBe(binding)
    await tab.call('burst', 'consensus', 50, 1)
    await tab.call('burst', 'bulk', 50, 1_000)
    for (let i = 0; i < 50; i++) side.endpoint!.send('consensus', Uint8Array.of(i & 1))
    await expect.poll(() => side.received.length).toBe(100)
    await tab.eventually(({ received }) => received.consensus === 50, 'all arrived')
    expect([(await tab.state()).failed, side.failed, side.closed]).toEqual([[], [], []])
    transport.close()
    pc.close()
  }
})

test('TRANS4: adopt refuses anything but a connection', async ({ context }) => {
  const tab = await Tab.withoutCore(context)
  for (const realm of ['worker', 'page'] as const) {
    await tab.start(realm, { id: idA, room: newRoom() })
    await tab.call('adopt', { close: 1 }, idB, true)
    expect((await tab.state()).threw).toBe('VALIDATION')
    await tab.call('adopt', { harmonydbLent: 77 }, idB, true)
    await tab.eventually(({ failed }) => failed[0] === 'no such connection was lent', 'failed')
  }
})

test('an introduction that the browser refuses fails its attempt, but does not affect an open link', async ({
  context,
}) => {
  const [a, b] = await pair(context)
  for (const tab of [a, b]) await tab.call('introduce', { type: 'candidate', candidate: 'candidate:x', mid: '0' })
  await a.call('burst', 'consensus', 1, 100)
  await b.eventually(({ received }) => received.consensus === 1, 'still works')
  expect((await b.state()).closed).toEqual([])
})

test.describe('tab to Node', () => {
  for (const [initiator, handover] of [
    ['tab', 'auto'],
    ['Node', 'auto'],
    ['tab', 'bridge'],
  ] as const) {
    test(`the ${initiator} offers, ${handover}: both lanes work both ways, the bindings are equal, and a close is noticed`, async ({
      context,
    }) => {
      const room = newRoom()
      const side = emptySide()
      const transport = createNodeTransport({ clock })
      const session = createNodeRendezvous({ url: signaling.url, clock, random }).connect(room, peerId(idB), {
        onMessage: (_, message) => side.connection.introduce((message as { introduction: Introduction }).introduction),
        onState: () => {},
      })
      const tab = await Tab.open(context, 'worker', { id: idA, room, signalUrl: signaling.url }, handover)
      await tab.eventually(({ rendezvous }) => rendezvous.includes('open'), 'in the room')
      const join = (): void => {
        side.connection = transport.connect(
          peerId(idA),
          initiator === 'Node',
          eventsOf(side, introduction => session.send(idA, { introduction })),
        )
      }
      if (initiator === 'tab') {
        join()
        await tab.call('connect', idB, true)
      } else {
        await tab.call('connect', idB, false)
        join()
      }
      const { binding } = await tab.eventually(({ open }) => open, 'open')
      await expect.poll(() => side.endpoint !== undefined).toBe(true)
      expect(hexEncode(side.endpoint!.binding)).toBe(binding)

      await tab.call('burst', 'consensus', 500, 300)
      await tab.call('pump', 'bulk', 100, 65_536)
      await expect.poll(() => side.received.length).toBe(600)
      for (const lane of ['consensus', 'bulk'] as Lane[]) {
        const numbers = side.received.filter(m => m.lane === lane).map(m => Buffer.from(m.bytes).readUInt32BE(0))
        expect(numbers).toEqual(numbers.map((_, i) => i))
      }
      for (const { lane, bytes } of side.received.slice(0, 500)) side.endpoint!.send(lane, bytes)
      const echoed = await tab.eventually(({ received }) => received.consensus + received.bulk === 500, 'echoed')
      expect(echoed.inOrder && echoed.wellFilled).toBe(true)

      if (initiator === 'tab') {
        side.endpoint!.close('enough')
        await tab.eventually(({ closed }) => closed.length === 1, 'the tab knows', toldMsMax)
      } else {
        await tab.page.close({ runBeforeUnload: true })
        await expect.poll(() => side.closed.length, { timeout: toldMsMax }).toBe(1)
      }
      session.close()
      transport.close()
    })
  }
})

test.describe('signalling in browsers', () => {
  test('BroadcastChannel: delivers to one or all, separates rooms, and ignores junk', async ({ context }) => {
    const room = newRoom()
    const [a, b, c, elsewhere] = [
      await Tab.open(context, 'worker', { id: idA, room }),
      await Tab.open(context, 'page', { id: idB, room }),
      await Tab.open(context, 'worker', { id: idC, room }),
      await Tab.open(context, 'page', { id: idB, room: `${room}x` }),
    ]
    for (const tab of [a, b, c]) await tab.eventually(({ rendezvous }) => rendezvous[0] === 'open', 'open')
    await a.page.evaluate(name => {
      const channel = new BroadcastChannel(`harmonydb:room:${name}`)
      for (const junk of [null, 7, 'x', {}, { to: '*' }, { to: '*', from: 'me', message: 1 }, [1]]) {
        channel.postMessage(junk)
      }
    }, room)
    await a.call('say', idB, { one: 1 })
    await a.call('say', '*', 'all')
    await b.eventually(({ heard }) => heard.length === 2, 'both')
    await c.eventually(({ heard }) => heard.length === 1, 'one')
    expect((await b.state()).heard).toEqual([
      [idA, { one: 1 }],
      [idA, 'all'],
    ])
    expect((await c.state()).heard).toEqual([[idA, 'all']])
    expect((await a.state()).heard).toEqual([])
    expect((await elsewhere.state()).heard).toEqual([])
    // From a page, too.
    await b.call('say', idA, 'one')
    await b.call('say', '*', 'all')
    await a.eventually(({ heard }) => heard.length === 2, 'both')
    await c.eventually(({ heard }) => heard.length === 2, 'one more')
    expect((await b.state()).heard).toHaveLength(2)
    await b.call('leaveRoom')
    await a.call('say', '*', 'more')
    await c.eventually(({ heard }) => heard.length === 3, 'more')
    expect((await b.state()).heard).toHaveLength(2)
  })

  test('WebSocket: relays, and reconnects after the server has restarted', async ({ context }) => {
    const first = await startSignalingServer({ port: 0 })
    const start = { room: newRoom(), signalUrl: first.url }
    const a = await Tab.open(context, 'worker', { ...start, id: idA })
    const b = await Tab.open(context, 'page', { ...start, id: idB })
    for (const tab of [a, b]) await tab.eventually(({ rendezvous }) => rendezvous.at(-1) === 'open', 'open')
    await a.call('say', '*', [1, 'ü'])
    await b.eventually(({ heard }) => heard.length === 1, 'relayed')
    await first.close()
    for (const tab of [a, b]) await tab.eventually(({ rendezvous }) => rendezvous.at(-1) === 'down', 'down')
    const second = await startSignalingServer({ port: first.port })
    for (const tab of [a, b]) await tab.eventually(({ rendezvous }) => rendezvous.at(-1) === 'open', 'open again')
    await b.call('say', idA, 'again')
    expect((await a.eventually(({ heard }) => heard.length === 1, 'relayed')).heard).toEqual([[idB, 'again']])
    await second.close()
  })

  test('WebSocket: names the limit of a server that refuses it, and never reports it as open', async ({ context }) => {
    const server = await startSignalingServer({ port: 0, connectionsPerAddressMax: 0 })
    const tab = await Tab.open(context, 'worker', { room: newRoom(), signalUrl: server.url, id: idA })
    const state = await tab.eventually(({ rendezvous }) => rendezvous.length > 0, 'refused')
    await server.close()
    expect(state.rendezvous).toEqual(['down'])
    expect(state.rendezvousReason).toContain('limit connectionsPerAddressMax')
  })

  test('links over WebSocket signalling between two browser contexts', async ({ browser }) => {
    const [one, two] = [await browser.newContext(), await browser.newContext()]
    const start = { room: newRoom(), signalUrl: signaling.url }
    const a = await Tab.open(one, 'worker', { ...start, id: idA })
    const b = await Tab.open(two, 'worker', { ...start, id: idB })
    for (const tab of [a, b]) await tab.eventually(({ rendezvous }) => rendezvous.includes('open'), 'in the room')
    await b.call('connect', idA, false)
    await a.call('connect', idB, true)
    for (const tab of [a, b]) await tab.eventually(({ open }) => open, 'open')
    await one.close()
    await two.close()
  })
})

test('the founding lock has one holder per room among the tabs of an origin, and is released when that tab dies', async ({
  context,
}) => {
  const room = newRoom()
  const tabs: Tab[] = []
  for (const [i, realm] of (['worker', 'page', 'worker', 'page'] as const).entries()) {
    const tab = await Tab.open(context, realm, { id: String(i).repeat(32), room })
    tabs.push(tab)
    await tab.call('acquire', room)
    if (i === 0) await expect.poll(() => tab.call('holds')).toBe(true)
  }
  const [first, second, third, fourth] = tabs as [Tab, Tab, Tab, Tab]
  const other = await Tab.open(context, 'worker', { id: idC, room })
  await other.call('acquire', `${room}x`)
  await expect.poll(() => other.call('holds')).toBe(true)
  expect(await second.call('holds')).toBe(false)
  await first.call('letGo')
  await expect.poll(() => second.call('holds')).toBe(true)
  await third.call('stopWaiting')
  await second.page.close()
  await expect.poll(() => fourth.call('holds')).toBe(true)
  expect(await third.call('holds')).toBe(false)
})

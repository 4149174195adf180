/** Real peers behind real routers, without any ICE server. Runs with `--deep`, as root on Linux. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { secret } from '../../../support/room-secret.ts'
import { isDeep } from '../../../support/seeds.ts'
import { bundle, initRoom, type TemporaryFolder, temporaryFolder } from '../../cli-kit.ts'
import { canMakeNetworks, Internet, type Machine, type RouterOptions } from './internet.ts'

const visitors: Readonly<Record<string, RouterOptions>> = {
  'a cone NAT': {},
  'a symmetric NAT': { isSymmetric: true },
  'a router that drops UDP': { dropsUdp: true },
}

let internet: Internet
let folder: TemporaryFolder

/** Starts `serve` or `signal` on port 443. @returns The address for signalling. */
async function start(machine: Machine, command: 'serve' | 'signal'): Promise<string> {
  if (command === 'serve') await initRoom(folder.in('server'), 'hall')
  const own = command === 'serve' ? ['--dir', folder.in('server'), '--room', 'hall'] : []
  const args = [(await bundle()).cli, command, '--host', '0.0.0.0', '--port', '443', ...own]
  const { lines } = machine.node(args, { HARMONYDB_SECRET: secret })
  const ready = command === 'serve' ? 'joined room' : 'ws://'
  for (let line = ''; !line.includes(ready); line = (await lines.next()).value ?? expect.fail(`${command} ended`));
  return `ws://${machine.address}:443/signal`
}

/** Joins the room. @returns A function that evaluates an expression about `db` there. */
async function member(
  machine: Machine,
  signaling: string,
  bootstrap = false,
): Promise<(expression: string) => Promise<unknown>> {
  const program = `
    const { openDatabase } = await import(${JSON.stringify((await bundle()).index)})
    const db = await openDatabase({ name: 'hall', storage: 'memory' })
    for await (const line of (await import('node:readline')).createInterface({ input: process.stdin }))
      console.log(JSON.stringify(await eval('(async () => ' + line + ')()').then(value => ({ value }), ({ message }) => ({ message }))))
    process.exit()`
  const { child, lines } = machine.node(['--input-type=module', '-e', program])
  const run = async (expression: string): Promise<unknown> => {
    child.stdin.write(`${expression}\n`)
    const { value, message } = JSON.parse((await lines.next()).value!)
    if (message !== undefined) throw new Error(message)
    return value
  }
  await run(`db.cluster.join(${JSON.stringify({ room: 'hall', secret, signaling, bootstrap })})`)
  return run
}

const links = `db.cluster.members().filter(({ state }) => state === 'connected').map(({ link }) => link)`

describe.skipIf(!isDeep || !canMakeNetworks())('behind routers', () => {
  beforeEach(() => {
    internet = new Internet()
    folder = temporaryFolder()
  })
  afterEach(() => {
    internet.close()
    folder.remove()
  })

  it.each([
    ['with a public address', undefined],
    ['behind a 1:1 NAT', { forwards: 'meta l4proto { tcp, udp }' }],
    ['with only port 443', { forwards: 'tcp dport 443', dropsUdp: true }],
  ])('a server %s is joined by every visitor', async (_, router) => {
    const signaling = await start(await (router ? internet.home(router) : internet.server()), 'serve')
    let seen: string | undefined
    for (const [name, options] of Object.entries(visitors)) {
      const run = await member(await internet.home(options), signaling)
      expect(await run(`db.get('last')`), name).toBe(seen)
      await run(`db.put('last', '${name}')`)
      seen = name
    }
  })

  it.each(Object.entries(visitors))('two homes with %s sell a seat once', async (_, options) => {
    const signaling = await start(await internet.server(), 'signal')
    const ada = await member(await internet.home(options), signaling, true)
    const bob = await member(await internet.home(options), signaling)
    await ada(`db.put('seat', 'ada', { ifVersion: null })`)
    expect(await bob(`db.put('seat', 'bob', { ifVersion: null }).catch(({ code }) => code)`)).toBe('CONFLICT')
    await expect.poll(() => bob(links)).toEqual(['relay'])
  })

  it('a member writes again after its address has changed', async () => {
    const signaling = await start(await internet.server(), 'serve')
    const home = await internet.home()
    const run = await member(home, signaling)
    await expect.poll(() => run(links)).not.toEqual([null])
    home.move()
    await expect.poll(() => run(`db.put('seat', 'ada').then(() => true, () => false)`), { timeout: 10_000 }).toBe(true)
  })

  it('an idle member has at most 60 packets a minute', async () => {
    const signaling = await start(await internet.server(), 'serve')
    const home = await internet.home({ dropsUdp: true })
    await member(home, signaling)
    await sleep(60_000)
    const before = home.packets
    await sleep(60_000)
    expect(home.packets - before).toBeLessThanOrEqual(60)
  })
})

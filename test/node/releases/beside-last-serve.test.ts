/**
 * A rolling upgrade and a rollback with real processes and connections, while members and guests of
 * both builds make transfers. `serve` is server, voter, host and signalling server. With `--deep`
 * there are more rounds, servers are also killed, and the members meet at `harmonydb signal`.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import * as current from '../../../platform/node/entry.ts'
import { type Build, room } from '../../released/app.ts'
import { Bank } from '../../released/bank.ts'
import { buildOf, type Entries, entriesOf, startHost } from '../../released/builds.ts'
import { lastRelease } from '../../released/fixture.ts'
import { isDeep } from '../../support/seeds.ts'
import { bundle, temporaryFolder, Watched } from '../cli-kit.ts'

const rules = `export default {
  version: 1,
  strict: true,
  visitors: true,
  access: 'guest',
  read: () => [['account']],
  write: { accounts: { prefix: ['account'], allow: () => true } },
}`

/** Calls until it is stopped. */
class Teller {
  readonly db: current.Database
  successes = 0
  private isStopped = false
  private readonly running: Promise<void>

  constructor(db: current.Database, bank: Bank) {
    this.db = db
    this.running = this.run(bank)
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await this.running
    await this.db.close()
  }

  private async run(bank: Bank): Promise<void> {
    for (; !this.isStopped; await sleep(100)) if (await bank.step(this.db)) this.successes++
  }
}

test.each(isDeep ? ['serve', 'signal'] : ['serve'])(
  'both builds share a room in every role through an upgrade and a rollback, and meet at %s',
  async meeting => {
    const folder = temporaryFolder()
    const bank = new Bank(1)
    const tellers = new Map<string, Teller>()
    const processes: Watched[] = []
    onTestFinished(async () => {
      await Promise.all([...tellers.values()].map(teller => teller.stop()))
      await Promise.all(processes.map(one => one.stop('SIGKILL')))
      folder.remove()
    })
    const old = { ...(await buildOf(lastRelease)), entries: entriesOf(lastRelease) }
    const now = { ...current, entries: await bundle() }
    mkdirSync(folder.in('host'))
    writeFileSync(folder.in('host/package.json'), '{ "type": "module" }')
    writeFileSync(folder.in('host/rules.js'), rules)

    const startSignal = async ({ cli }: Entries, port: string) => {
      const signal = new Watched(cli, ['signal', '--port', port], {})
      processes.push(signal)
      return { signal, url: await signal.line(line => /ws:\/\/\S+/.exec(line)?.[0], 'its address') }
    }
    let apart = meeting === 'signal' ? await startSignal(old.entries, '0') : undefined
    const serve = async (entries: Entries, ...args: string[]) => {
      const signaling = apart === undefined ? [] : ['--signaling', apart.url]
      const started = await startHost(entries, folder.in('host'), ...signaling, ...args)
      processes.push(started)
      return started
    }
    let host = await serve(old.entries, '--voters', 'everyone')

    const member = async ({ openDatabase }: Build, name: string, role: 'voter' | 'learner'): Promise<void> => {
      await tellers.get(name)?.stop()
      const cluster = { ...room, signaling: apart?.url ?? host.signal, role, bootstrap: false }
      tellers.set(name, new Teller(await openDatabase({ name, storage: { dir: folder.in(name) }, cluster }), bank))
    }
    const goOn = async (): Promise<void> => {
      const goals = [...tellers].map(([name, teller]) => ({ name, teller, goal: teller.successes + 2 }))
      await expect
        .poll(() => goals.flatMap(({ name, teller, goal }) => (teller.successes < goal ? name : [])))
        .toEqual([])
    }
    /**
     * `serve` passes leadership on when it stops. On a busy machine it may win a later election,
     * and then keeps the lead, or the learner may have taken this member's seat.
     */
    const lead = async (name: string): Promise<void> => {
      const { cluster } = tellers.get(name)!.db
      const isSettled = async (): Promise<boolean> => {
        const { self, leader, role } = cluster.status()
        const leading = [...tellers.values()].find(({ db }) => db.cluster.status().self === leader)?.db.cluster
        if (role === 'learner') await cluster.promote(self).catch(() => {})
        else if (leader !== self) await leading?.transferLeadership(self).catch(() => {})
        return leader !== undefined && (leader === self || leading === undefined)
      }
      await expect.poll(isSettled).toBe(true)
    }

    await Promise.all([member(old, 'a', 'voter'), member(now, 'b', 'voter')])
    await goOn()
    await member(old, 'c', 'learner')
    for (const [name, { openDatabase }] of Object.entries({ 'old guest': old, 'new guest': now }))
      tellers.set(
        name,
        new Teller(await openDatabase({ name, storage: 'memory', cluster: { guest: host.guest } }), bank),
      )
    await goOn()

    for (let round = 0; round < (isDeep ? 6 : 2); round++) {
      const [to, from] = round % 2 === 0 ? [now, old] : [old, now]
      if (apart !== undefined) {
        await apart.signal.stop()
        apart = await startSignal(to.entries, new URL(apart.url).port)
      }
      await host.stop(round < 2 ? 'SIGTERM' : 'SIGKILL')
      host = await serve(to.entries, '--port', new URL(host.url).port)
      // Each store goes to the build that has not written it, and one of each kind leads.
      await lead('b')
      await Promise.all([member(to, 'a', 'voter'), member(to, 'c', 'learner')])
      await goOn()
      await lead('a')
      await member(from, 'b', 'voter')
      await goOn()
    }
    for (const { db } of tellers.values()) await expect.poll(() => bank.audit(db)).toBe(true)
    expect(bank.findings()).toEqual([])
  },
)

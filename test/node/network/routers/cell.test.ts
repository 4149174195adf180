/**
 * Three processes of `harmonydb host` behind `deploy/nginx.conf`, each on a machine of its own.
 * Every room is a bank with timers. One host is killed and wiped, all restart in turn, and one is
 * cut off. Runs with `--deep`, as root on Linux with nginx. `ROOMS` sets the number of rooms.
 */
import { type ChildProcess, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, it } from 'vitest'
import { generateSecret } from '../../../../platform/node/entry.ts'
import { checkCalls } from '../../../../platform/simulation/checkers/check.ts'
import { Recorder } from '../../../../platform/simulation/checkers/recorder.ts'
import { isDeep } from '../../../support/seeds.ts'
import { bundle, temporaryFolder } from '../../cli-kit.ts'
import { issuer, newSigner } from '../../guests/login-kit.ts'
import { canMakeNetworks, Internet, type Machine } from './internet.ts'

const roomCount = Number(process.env.ROOMS ?? 300)
const accounts = [0, 1, 2]
const signer = newSigner('key')
const token = signer.token()
const patient = { timeout: 600_000, interval: 200 }

/** Each account has a ledger of its transfers, by which the checker finds their order. */
const rulesWith = (jobLog: string): string => `
  import { appendFileSync } from 'node:fs'
  const many = 1e9
  const account = async (tx, n) => (await tx.get(['account', n])) ?? Promise.reject(new Error('empty room'))
  async function move(tx, from, to, entries) {
    const before = [await account(tx, from), await account(tx, to)]
    for (const [at, n] of [from, to].entries())
      tx.put(['account', n], { sum: before[at].sum + (at ? 1 : -1), ledger: [...before[at].ledger, ...entries] })
    return before.map(({ ledger }) => ledger)
  }
  export default {
    version: 1,
    strict: true,
    access: 'guest',
    logins: { app: ${JSON.stringify({ issuer, audience: 'shop', jwks: { keys: [signer.jwk] } })} },
    guests: { limits: Object.fromEntries(['requestsPerSecond', 'requestsBurst', 'writesPerSecond', 'writesBurst',
      'bytesPerDay', 'busyMsPerSecond', 'busyMsBurst', 'links', 'linksPerAddress', 'handshakesPerSecond']
      .map(name => [name, many])) },
    create: () => true,
    read: () => [['account']],
    setUp: tx => { for (const n of [${accounts}]) tx.put(['account', n], { sum: 100, ledger: [] }) },
    calls: {
      transfer: {
        args: { '~standard': { version: 1, validate: value => ({ value }) } },
        run(tx, { from, to, serial, feeAfterMs }) {
          if (feeAfterMs !== undefined) tx.schedule('fee', serial, { afterMs: feeAfterMs })
          return move(tx, from, to, [serial])
        },
      },
      audit: {
        args: null,
        run: async tx => ({
          accounts: await Promise.all([${accounts}].map(n => account(tx, n))),
          fees: (await tx.get('fees')) ?? [],
        }),
      },
    },
    jobs: {
      async fee(tx, serial) {
        await move(tx, 0, 1, [])
        tx.put('fees', [...((await tx.get('fees')) ?? []), serial])
        appendFileSync(${JSON.stringify(jobLog)}, serial + '\\n')
      },
    },
  }`

interface Audit {
  readonly accounts: readonly { readonly sum: number; readonly ledger: readonly number[] }[]
  readonly fees: readonly number[]
}

const agent = new Agent({ keepAlive: true })

/** The sockets of nginx are files, so this process needs no way into its network. */
function ask(socketPath: string, path: string, body?: unknown): Promise<{ status: number; body: string }> {
  const method = body === undefined ? 'GET' : 'POST'
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  return new Promise<{ status: number; body: string }>((resolve, reject) => {
    request({ socketPath, path, method, headers, agent, signal: AbortSignal.timeout(15_000) }, response =>
      text(response).then(body => resolve({ status: response.statusCode!, body }), reject),
    )
      .on('error', reject)
      .end(JSON.stringify(body))
  }).catch(error => ({ status: 502, body: String(error) }))
}

const draw = (count: number): number => Math.floor(Math.random() * count)

/** The clients of one room, and what they have seen. */
class Bank {
  static serial = 0
  readonly ledgers = new Recorder()
  readonly sums = new Recorder()
  /** Transfers that have scheduled a fee, if they were committed. */
  readonly withFee = new Set<number>()
  readonly acknowledgedFees: number[] = []
  readonly refusals: string[] = []
  readonly name: string
  private readonly front: string

  constructor(name: string, front: string) {
    this.name = name
    this.front = front
  }

  private async call<T>(name: string, args: unknown): Promise<T | undefined> {
    const { status, body } = await ask(this.front, `/rooms/${this.name}/calls/${name}`, args)
    if (status === 200) return JSON.parse(body)
    if (![502, 503, 504].includes(status)) this.refusals.push(`${this.name}: ${status} ${body}`)
    return undefined
  }

  /** Returns whether it was acknowledged. */
  async transfer(): Promise<boolean> {
    const [serial, from] = [++Bank.serial, draw(3)]
    const to = (from + 1 + draw(2)) % 3
    const feeAfterMs = draw(4) === 0 ? draw(12_000) : undefined
    if (feeAfterMs !== undefined) this.withFee.add(serial)
    const appends = [from, to].map(n => ['append', n, serial])
    this.ledgers.invoke(`${serial}`, { txn: appends })
    const seen = await this.call<number[][]>('transfer', { from, to, serial, feeAfterMs })
    if (seen === undefined) return false
    this.ledgers.end(`${serial}`, 'ok', { txn: [['read', from, seen[0]], ['read', to, seen[1]], ...appends] })
    if (feeAfterMs !== undefined) this.acknowledgedFees.push(serial)
    return true
  }

  async audit(): Promise<Audit | undefined> {
    const client = `${++Bank.serial}`
    this.ledgers.invoke(client, { txn: accounts.map(n => ['read', n]) })
    this.sums.invoke(client, { op: 'read' })
    const audit = await this.call<Audit>('audit', {})
    if (audit === undefined) return undefined
    this.ledgers.end(client, 'ok', { txn: audit.accounts.map(({ ledger }, n) => ['read', n, ledger]) })
    this.sums.end(client, 'ok', { value: { ...audit.accounts.map(({ sum }) => sum) } })
    return audit
  }
}

const canRun = (): boolean => canMakeNetworks() && spawnSync('nginx', ['-v']).status === 0
const ends: (() => void)[] = []
afterEach(() => {
  for (const end of ends.splice(0).reverse()) end()
})

describe.skipIf(!isDeep || !canRun())('a cell behind nginx', () => {
  it('is strictly serializable, runs each job once, and has no empty room', { timeout: 3_600_000 }, async () => {
    const [folder, internet, key] = [temporaryFolder(), new Internet(), generateSecret()]
    ends.push(
      folder.remove,
      () => internet.close(),
      () => agent.destroy(),
    )
    const { cli, index } = await bundle()
    const proxy = await internet.server()
    const machines = [await internet.server(), await internet.server(), await internet.server()]
    const urls = machines.map(({ address }) => `http://${address}:8787`)
    const jobLog = folder.in('jobs')
    writeFileSync(jobLog, '')
    writeFileSync(folder.in('rules.mjs'), rulesWith(jobLog))

    const hosts: ChildProcess[] = []
    const printed: string[] = []
    const isReady = async (at: number) => (await ask(folder.in(`${at}.sock`), '/ready')).status === 200
    const start = async (at: number): Promise<void> => {
      const args = [
        '--dir',
        folder.in(`${at}`),
        '--rules',
        folder.in('rules.mjs'),
        '--cell',
        urls.join(),
        '--creations-per-user',
        'none',
      ]
      const own = ['--host', '0.0.0.0', '--port', '8787', '--sleep-after', '4s', '--trust-proxy', proxy.address]
      const { child, lines } = machines[at]!.node([cli, 'host', ...args, ...own], { HARMONYDB_HOST_KEY: key })
      hosts[at] = child
      void (async () => {
        for await (const line of lines) printed.push(`${at}: ${line}`)
      })()
      await expect.poll(() => isReady(at), patient).toBe(true)
    }
    const stop = async (at: number, signal: NodeJS.Signals): Promise<unknown> => {
      hosts[at]!.kill(signal)
      return (await once(hosts[at]!, 'exit'))[0]
    }
    const timed = async (what: string, work: () => Promise<unknown>): Promise<void> => {
      const beganMs = performance.now()
      await work()
      console.log(`${what}: ${Math.round(performance.now() - beganMs)} ms`)
    }
    startNginx(proxy, machines, folder.path)
    await Promise.all([0, 1, 2].map(start))

    const banks = Array.from({ length: roomCount }, (_, n) => new Bank(`bank.${n}`, folder.in('front.sock')))
    await timed(`${roomCount} rooms are created over WebSockets`, async () => {
      const program = `
        const { openDatabase } = await import(${JSON.stringify(index)})
        const names = ${JSON.stringify(banks.map(({ name }) => name))}
        await Promise.all(Array.from({ length: 8 }, async () => {
          for (let room; (room = names.pop()); ) {
            const cluster = { host: 'http://127.0.0.1:8080', room, token: '${token}', create: true }
            const db = await openDatabase({ name: room, cluster })
            while (!(await db.get(['account', 0]).catch(error => { if (!error.retryable) throw error })));
            await db.close()
          }
        }))`
      // On the machine of nginx, because a client on any other needs TLS.
      const { child } = proxy.node(['--input-type=module', '-e', program])
      expect(await once(child, 'exit')).toEqual([0, null])
    })

    let isOver = false
    ends.push(() => (isOver = true))
    // A third of the rooms fall asleep between their calls.
    const clients = banks.map(async (bank, n) => {
      for (; !isOver; await sleep(draw(n % 3 === 0 ? 16_000 : 3000)))
        await (draw(5) === 0 ? bank.audit() : bank.transfer())
    })
    const allWrite = () =>
      Promise.all(
        banks.map(async bank => {
          while (!(await bank.transfer()) && bank.refusals.length === 0) await sleep(50)
        }),
      )

    await timed('all rooms write', allWrite)
    await timed('all rooms write once more', allWrite)
    await sleep(1000)
    await timed('a host is killed, and all rooms write', () => stop(0, 'SIGKILL').then(allWrite))
    rmSync(folder.in('0'), { recursive: true })
    await timed('it starts with a new disk, and is ready', () => start(0))
    for (const at of [1, 2, 0]) {
      await timed(`host ${at} stops`, async () => expect(await stop(at, 'SIGTERM')).toBe(0))
      await timed('it starts, and is ready', () => start(at))
    }
    const drops = ['input', 'output'].map(hook => `chain ${hook} { type filter hook ${hook} priority 0; policy drop; }`)
    machines[1]!.shell(`echo 'table ip cut {\n${drops.join('\n')}\n}' | nft -f -`)
    // Calls that nginx has passed to that host wait for the time limit of their client.
    const cutOff = allWrite()
    await sleep(8000)
    machines[1]!.shell('nft delete table ip cut')
    await cutOff
    await timed('a host was cut off, and is ready', () => expect.poll(() => isReady(1), patient).toBe(true))
    isOver = true
    await Promise.all(clients)

    // The wiped host is now needed for every majority. No client wakes a room for its timers.
    await stop(2, 'SIGKILL')
    const waitingFees = (): number[] => {
      const tried = new Set(readFileSync(jobLog, 'utf8').split('\n').map(Number))
      return banks.flatMap(bank => bank.acknowledgedFees).filter(serial => !tried.has(serial))
    }
    await expect.poll(waitingFees, patient).toEqual([])
    for (const bank of banks) {
      const audited = async () => {
        const { accounts: all = [], fees = [] } = (await bank.audit()) ?? {}
        const due = new Set(all.flatMap(({ ledger }) => ledger).filter(serial => bank.withFee.has(serial)))
        const total = all.reduce((total, { sum }) => total + sum, 0)
        return { total, twice: fees.length - new Set(fees).size, others: fees.filter(fee => !due.delete(fee)), due }
      }
      expect(bank.refusals).toEqual([])
      await expect.poll(audited, { message: bank.name }).toEqual({ total: 300, twice: 0, others: [], due: new Set() })
      for (const report of [
        checkCalls(bank.ledgers.history, { model: 'list-append', level: 'strict-serializable' }),
        checkCalls(bank.sums.history, { model: 'bank' }),
      ])
        expect(report, bank.name).toMatchObject({ ok: true, value: { verdict: 'holds', findings: [] } })
    }
    const answered = banks.reduce((sum, { ledgers }) => sum + ledgers.counts.ok, 0)
    const fees = banks.flatMap(bank => bank.acknowledgedFees).length
    console.log(`${answered} of ${Bank.serial} calls were answered, with ${fees} jobs`)
    console.log(printed.filter(line => /^\d: (error|room)/.test(line)).slice(0, 20))
  })
})

/** The shipped file with these addresses, and a way to ask each host whether it is ready. */
function startNginx(proxy: Machine, hosts: readonly Machine[], folder: string): void {
  const own = [
    'access_log off;',
    ...['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${folder}/${name};`),
    ...hosts.map(
      ({ address }, at) =>
        `server { listen unix:${folder}/${at}.sock; location / { proxy_pass http://${address}:8787; } }`,
    ),
  ]
  const configuration = readFileSync(new URL('../../../../deploy/nginx.conf', import.meta.url), 'utf8')
    .replace(/127\.0\.0\.1:(878\d)/g, (_, port) => `${hosts[port - 8787]!.address}:8787`)
    .replace('listen 8080;', `$& listen unix:${folder}/front.sock backlog=4096;`)
    .replace(/^http \{/m, `$&\n${own.join('\n')}`)
  writeFileSync(`${folder}/nginx.conf`, configuration)
  // Workers would outlive a master that is killed.
  const settings = `daemon off; master_process off; pid ${folder}/nginx.pid;`
  proxy.run(['nginx', '-e', `${folder}/nginx.log`, '-c', `${folder}/nginx.conf`, '-g', settings])
}

/**
 * The files of `deploy/`. Their commands must fit the grammar. With `--deep`, the programs that
 * read the files check them. No container is run.
 */

import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import { dirname, join } from 'node:path'
import { text as textIn } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { defineRules, generateSecret } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { listen } from '../../../platform/node/listener.ts'
import { batchBytesMax, valueBytesMax } from '../../../src/kv/options/limits.ts'
import { createProgram } from '../../../tools/cli/program.ts'
import { freePorts } from '../../support/free-ports.ts'
import { isDeep } from '../../support/seeds.ts'
import { temporaryFolder } from '../cli-kit.ts'

const root = join(import.meta.dirname, '../../..')
const pathOf = (name: string): string => join(root, 'deploy', name)
const textOf = (name: string): string => readFileSync(pathOf(name), 'utf8')

/** What `harmonydb` would be given. The command does not run. */
async function optionsOf(args: readonly string[]): Promise<Record<string, unknown>> {
  const output = { line: async () => {}, raw: async () => {}, note() {} }
  const program = createProgram(output, { writeErr() {} }, '1', () => new Promise(() => {}))
  const host = program.commands.find(command => command.name() === args[0])!.action(() => {})
  await program.parseAsync(args, { from: 'user' })
  return host.opts()
}

const inYaml = (name: string): string[] => textOf(name).match(/(?<=^ +- )(host|serve|--.*)$/gm) ?? []

describe('the command in', () => {
  test('the Dockerfile', async () => {
    const args = JSON.parse(/^CMD (.*)$/m.exec(textOf('Dockerfile'))?.[1] ?? '')
    expect(await optionsOf(args)).toMatchObject({ dir: '/data/rooms', host: '0.0.0.0', port: 8787, path: '/' })
  })

  test.each([
    ['harmonydb.service', { dir: '/var/lib/harmonydb/rooms', metricsPort: 9464 }],
    ['harmonydb-server.service', { dir: '/var/lib/harmonydb-server/room', servers: 3, host: '0.0.0.0', port: 8787 }],
    ['harmonydb-witness.service', { witnessDir: '/var/lib/harmonydb-witness', witnessTotalBytesMax: 10 * 2 ** 30 }],
  ])('the systemd unit %s', async (unit, options) => {
    const [, command = ''] = /^ExecStart=\S+ node \S+ (.*)$/m.exec(textOf(unit).replaceAll('\\\n', '')) ?? []
    expect(await optionsOf(command.split(/ +/))).toMatchObject(options)
    // SIGHUP ends each of them with status 0.
    expect(textOf(unit)).toMatch(/^Restart=always$/m)
  })

  test('the Compose file', async () => {
    const cell = ['a', 'b', 'c'].map(name => `http://${name}:8787`)
    expect(await optionsOf(inYaml('compose.yaml'))).toMatchObject({ cell, host: '0.0.0.0', port: 8787 })
  })

  test('the StatefulSet', async () => {
    const service = /serviceName: (.*)/.exec(textOf('kubernetes.yaml'))?.[1]
    const cell = [0, 1, 2].map(number => `http://harmonydb-${number}.${service}:8787`)
    expect(await optionsOf(inYaml('kubernetes.yaml'))).toMatchObject({ cell, host: '0.0.0.0', port: 8787 })
  })

  test('the StatefulSet of servers', async () => {
    const text = textOf('kubernetes-servers.yaml')
    const [service, replicas] = ['serviceName', 'replicas'].map(field => new RegExp(`${field}: (.*)`).exec(text)?.[1])
    const signaling = [0, 1, 2].map(number => `ws://harmonydb-server-${number}.${service}:8787/signal`)
    const expected = { signaling, servers: Number(replicas), host: '0.0.0.0', port: 8787 }
    expect(await optionsOf(inYaml('kubernetes-servers.yaml'))).toMatchObject(expected)
  })

  test('a file with an unknown flag would fail', () =>
    expect(optionsOf(['host', '--rules=rules.ts', '--cells=a'])).rejects.toThrow('unknown option'))
})

test.each([
  ['nginx.conf', /^ {4}client_max_body_size (\d+)m;/gm],
  ['kubernetes.yaml', /body-size: (\d+)m$/gm],
  ['../docs/operate/deploy.md', /client_max_body_size\s(\d+)m;/g],
])('%s admits the body of the largest transaction', (name, setting) => {
  const sizes = [...textOf(name).matchAll(setting)].map(([, mebibytes]) => Number(mebibytes) * 2 ** 20)
  expect(new Set(sizes)).toEqual(new Set([batchBytesMax]))
})

describe.runIf(isDeep)('the programs that read them', () => {
  const folder = isDeep ? temporaryFolder() : undefined!
  afterAll(() => folder.remove())
  const run = (program: string, args: readonly string[], env: object = {}) =>
    promisify(execFile)(program, args, { env: { ...process.env, ...env } })

  /** From the PATH, or else from conda-forge. Undefined if there is no `micromamba` either. */
  function find(program: string, condaPackage?: string): string | undefined {
    const prefix = join(root, 'node_modules/.cache/harmonydb-deploy', program)
    const folders = [...(process.env.PATH ?? '').split(':'), '/usr/sbin', join(prefix, 'bin')]
    const found = () => folders.map(one => join(one, program)).find(existsSync)
    if (found() === undefined && condaPackage !== undefined)
      spawnSync('micromamba', ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', condaPackage])
    return found()
  }

  function started(program: string, args: readonly string[], env: object = {}): ChildProcess {
    const child = spawn(program, args, { stdio: 'ignore', cwd: folder.path, env: { ...process.env, ...env } })
    const ended = once(child, 'exit')
    onTestFinished(async () => {
      child.kill('SIGKILL')
      await ended
    })
    return child
  }

  /** With the line for a second cell. */
  function nginxText(port: number, upstream = ''): string {
    // The paths that the system's nginx has built in need root.
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(one => `${one}_temp_path ${one};`)
    return textOf('nginx.conf')
      .replace(/^http {/m, `pid pid; http { access_log off; ${temporary.join(' ')} ${upstream}`)
      .replace('# ~^/rooms', '~^/rooms')
      .replace('listen 8080', `listen 127.0.0.1:${port}`)
  }
  const nginxFlags = () => ['-p', folder.path, '-e', 'stderr', '-c', folder.in('nginx.conf')]

  test('nginx -t', async ({ skip }) => {
    writeFileSync(folder.in('nginx.conf'), nginxText((await freePorts(1))[0]!))
    await run(find('nginx') ?? skip(), ['-t', ...nginxFlags()])
  })

  test('nginx sends each request once, to a ready host of its cell', async ({ skip }) => {
    const nginx = find('nginx') ?? skip()
    const [port, ...ports] = await freePorts(5)
    const ready = new Set([1, 3])
    const served: string[] = []
    for (const [at, own] of ports.entries()) {
      const server = http.createServer(async (request, response) => {
        if (request.url === '/ready') return void response.writeHead(ready.has(at) ? 200 : 503).end()
        served.push(`${at} ${request.url} ${await textIn(request)}`)
        response.writeHead(request.url === '/busy' ? 503 : 200).end()
      })
      server.on('upgrade', (_, socket) => socket.end('HTTP/1.1 101 OK\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n'))
      // The first host is down.
      if (at > 0) await once(server.listen(own, '127.0.0.1'), 'listening')
      onTestFinished(() => server.close().closeAllConnections())
    }
    const second = `upstream cell_2 { server 127.0.0.1:${ports[3]}; }`
    const text = nginxText(port!, second).replace(/:(878\d)/g, (_, given) => `:${ports[given - 8787]}`)
    writeFileSync(folder.in('nginx.conf'), text)
    started(nginx, [...nginxFlags(), '-g', 'daemon off; master_process off;'])
    const origin = `http://127.0.0.1:${port}`
    await expect.poll(async () => (await fetch(`${origin}/metrics`)).status).toBe(404)
    const post = async (path: string) => (await fetch(origin + path, { method: 'POST', body: 'x' })).status
    const paths = ['/busy', '/busy', '/busy', '/rooms/a%20b?c=d', '/rooms/a', '/rooms/eu.a']
    for (const path of paths) expect(await post(path)).toBe(path === '/busy' ? 503 : 200)
    expect(served.splice(0)).toEqual(paths.map(path => `${path.includes('eu.') ? 3 : 1} ${path} x`))
    await once(http.get(origin, { headers: { connection: 'upgrade', upgrade: 'x' } }), 'upgrade')
    ready.clear()
    expect([await post('/rooms/a'), served]).toEqual([503, []])
    ready.add(2)
    await expect.poll(() => post('/rooms/a'), { timeout: 20_000, interval: 250 }).toBe(200)
  })

  test.for([
    ['as it stands', 'location / {'],
    ['with a higher limit for calls', 'location / { client_max_body_size 64m;'],
  ] as const)('nginx passes on each call that a host takes, %s', async ([title, location], { skip }) => {
    const nginx = find('nginx') ?? skip()
    const plenty = 2 ** 30
    const rules = defineRules({
      version: 1,
      strict: true,
      access: 'guest',
      authenticate: async () => ({ sub: 'ada', expiresMs: Date.now() + 3_600_000 }),
      guests: { limits: { messageBytes: plenty, ruleMs: plenty, busyMsPerSecond: plenty, busyMsBurst: plenty } },
      calls: { measure: { args: z.string(), run: (_, text) => text.length } },
    })
    const host = await createHost({ dir: folder.in(title), key: generateSecret(), rules, control: false })
    const server = http.createServer()
    host.attach(server)
    const { local, close } = await listen(server, '127.0.0.1', 0, 'port')
    onTestFinished(() => host.close().then(close))
    await host.rooms.create('hall')
    const [port] = await freePorts(1)
    const text = nginxText(port!).replace(/127\.0\.0\.1:878\d/g, local)
    writeFileSync(folder.in('nginx.conf'), text.replace('location / {', location))
    started(nginx, [...nginxFlags(), '-g', 'daemon off; master_process off;'])
    await expect.poll(async () => (await fetch(`http://127.0.0.1:${port}/ready`)).status).toBe(200)
    async function measure(length: number, token = 'short') {
      const request = { method: 'POST', headers: { authorization: `Bearer ${token}` }, body: `"${'x'.repeat(length)}"` }
      const response = await fetch(`http://127.0.0.1:${port}/rooms/hall/calls/measure`, request)
      return `${response.status} ${await response.text()}`
    }
    for (const length of [1_500_000, valueBytesMax - 100]) expect.soft(await measure(length)).toBe(`200 ${length}`)
    expect.soft(await measure(valueBytesMax + 1)).toMatch(/^413 {"code":"TOO_LARGE"/)
    expect.soft(await measure(1, 't'.repeat(15_000))).toBe('200 1')
    expect.soft(await measure(batchBytesMax)).toMatch(/^413 /)
  })

  test('caddy validate', async ({ skip }) => {
    const caddy = find('caddy', 'caddy') ?? skip()
    const env = { XDG_DATA_HOME: folder.path, XDG_CONFIG_HOME: folder.path }
    await run(caddy, ['validate', '--config', pathOf('Caddyfile')], env)
    writeFileSync(folder.in('Caddyfile'), textOf('Caddyfile').replace(/^\t# (?=handle|\t|})/gm, '\t'))
    const given = { ...env, SITE: 'app.example', CELL_1: 'a:8787 b:8787 c:8787' }
    const { stdout } = await run(caddy, ['adapt', '--config', folder.in('Caddyfile')], given)
    for (const part of ['"dial":"c:8787"', '"/rooms/eu.*"', '"app.example"']) expect(stdout).toContain(part)
  })

  test.for(['harmonydb.service', 'harmonydb-server.service', 'harmonydb-witness.service'])(
    'systemd-analyze verify %s',
    async (unit, { skip }) => {
      const { stderr } = await run(find('systemd-analyze') ?? skip(), ['verify', pathOf(unit)])
      // An unknown setting is only a warning.
      expect(stderr).not.toContain(unit)
    },
  )

  test('docker-compose config', async ({ skip }) => {
    const compose = find('docker-compose', 'docker-compose') ?? skip()
    const args = ['-f', pathOf('compose.yaml'), 'config', '--format', 'json']
    const { services } = JSON.parse((await run(compose, args, { HARMONYDB_HOST_KEY: 'key' })).stdout)
    for (const name of ['a', 'b', 'c'])
      expect(services[name]).toMatchObject({
        command: inYaml('compose.yaml'),
        volumes: [{ source: `rooms-${name}`, target: '/data' }],
      })
    await expect(run(compose, args, { HARMONYDB_HOST_KEY: '' })).rejects.toThrow('harmonydb host-key')
  })

  test.for([
    { file: 'kubernetes.yaml', name: 'harmonydb', container: 'host', objects: 5 },
    { file: 'kubernetes-servers.yaml', name: 'harmonydb-server', container: 'server', objects: 3 },
  ])('Kubernetes takes $file, and roll.mjs never stops a second pod', async (set, { skip }) => {
    const { file: manifest, name, container, objects } = set
    const [client, peer, port] = await freePorts(3)
    const [store, peers] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`]
    const kubectl = find('kubectl', 'kubernetes-client') ?? skip()
    const server = find('kube-apiserver', 'kubernetes-server') ?? skip()
    started(find('etcd', 'etcd') ?? skip(), [
      `--data-dir=etcd-${name}`,
      `--listen-client-urls=${store}`,
      `--advertise-client-urls=${store}`,
      `--listen-peer-urls=${peers}`,
      `--initial-advertise-peer-urls=${peers}`,
      `--initial-cluster=default=${peers}`,
    ])
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
    writeFileSync(folder.in('accounts.pem'), privateKey.export({ type: 'pkcs1', format: 'pem' }))
    writeFileSync(folder.in('tokens.csv'), 'test,test,test,system:masters\n')
    started(server, [
      `--etcd-servers=${store}`,
      `--secure-port=${port}`,
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      '--endpoint-reconciler-type=none',
      '--cert-dir=certificates',
      '--token-auth-file=tokens.csv',
      '--service-account-key-file=accounts.pem',
      '--service-account-signing-key-file=accounts.pem',
      `--service-account-issuer=https://127.0.0.1:${port}`,
      '--service-cluster-ip-range=10.96.0.0/24',
    ])
    writeFileSync(folder.in('kubeconfig'), '')
    const access = [
      `--kubeconfig=${folder.in('kubeconfig')}`,
      `--cache-dir=${folder.in('cache')}`,
      `--server=https://127.0.0.1:${port}`,
      `--certificate-authority=${folder.in('certificates/apiserver.crt')}`,
      '--token=test',
    ]
    const ask = (...args: readonly string[]) => run(kubectl, [...access, ...args])
    await expect.poll(() => ask('get', 'service', 'kubernetes'), { interval: 1_000, timeout: 120_000 }).toBeDefined()
    await ask('label', 'namespace', 'default', 'pod-security.kubernetes.io/warn=restricted')
    const apply = (file: string) =>
      ask('apply', '--dry-run=server', '--validate=strict', '--warnings-as-errors', '-f', file)
    expect((await apply(pathOf(manifest))).stdout.match(/created \(server dry run\)/g)).toHaveLength(objects)
    writeFileSync(folder.in('wrong.yaml'), textOf(manifest).replace('Parallel', 'Together'))
    await expect(apply(folder.in('wrong.yaml'))).rejects.toThrow('podManagementPolicy')

    const cluster = { server: `https://127.0.0.1:${port}`, 'certificate-authority': 'certificates/apiserver.crt' }
    const config = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: 'test' } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }
    writeFileSync(folder.in('kubeconfig'), JSON.stringify(config))
    const controllers = ['--controllers=statefulset,serviceaccount', '--secure-port=0', '--leader-elect=false']
    started(join(dirname(server), 'kube-controller-manager'), ['--kubeconfig=kubeconfig', ...controllers])
    const images = async () => (await ask('get', 'pods', '-o', 'jsonpath={..containers[0].image}')).stdout.match(/\d/g)
    const until = (tags: string) => expect.poll(images, { interval: 1000, timeout: 60_000 }).toEqual([...tags])
    // There is no node, so the test reports for it.
    const status = JSON.stringify({ status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] } })
    const ready = (pod: number) => ask('patch', 'pod', `${name}-${pod}`, '--subresource=status', '-p', status)
    await ask('apply', '-f', pathOf(manifest))
    await until('111')
    for (const pod of [0, 2]) await ready(pod)
    await ask('set', 'image', `statefulset/${name}`, `${container}=registry.example/my-app:2`)
    const env = { KUBECONFIG: folder.in('kubeconfig'), HOME: folder.path, PATH: dirname(kubectl) }
    const rolled = once(started(process.execPath, [pathOf('roll.mjs'), name], env), 'exit')
    for (const [tags, replaced] of [
      ['121', 1],
      ['221', 0],
      ['222', 2],
    ] as const) {
      await until(tags)
      await ready(replaced)
    }
    expect(await rolled).toEqual([0, null])
  })
})

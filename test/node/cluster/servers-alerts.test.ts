/** Three servers, started as their templates do, get a room, and have the metrics of the manual. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { generateSecret } from '../../../platform/node/entry.ts'
import { freePorts } from '../../support/free-ports.ts'
import { isDeep } from '../../support/seeds.ts'
import { bundle, eventOf, runHere, temporaryFolder, Watched } from '../cli-kit.ts'

const textOf = (path: string): string => readFileSync(join(import.meta.dirname, '../../..', path), 'utf8')
const section = /^### Alerts for `serve`$(.*?)^##/ms.exec(textOf('docs/operate/operating.md'))![1]!

/**
 * Starts three servers on empty disks, and runs the `init` that the header of the template shows.
 */
async function startAs(template: string, argsIn: (text: string) => string[]): Promise<Watched[]> {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  writeFileSync(folder.in('secret.txt'), generateSecret())
  const [{ cli }, ports] = await Promise.all([bundle(), freePorts(3)])
  const textFor = (at: number): string =>
    textOf(template)
      .replace(/(\/data|\/var\/lib\/harmonydb-server)\/room/g, folder.in(`data-${at}`))
      .replace(/(?<=--secret-file=)\S+/, 'secret.txt')
      .replaceAll('0.0.0.0', '127.0.0.1')
      .replace('=9464', '=0')
      .replace(/harmonydb-server-(\d)\.harmonydb-servers:8787/g, (_, pod) => `127.0.0.1:${ports[pod]}`)
      .replace(/([abc])\.example:8787/g, (_, name) => `127.0.0.1:${ports['abc'.indexOf(name)]}`)
  const servers = ports.map((port, at) => {
    const server = new Watched(cli, [...argsIn(textFor(at)), `--port=${port}`], { cwd: folder.path })
    onTestFinished(async () => void (await server.stop()))
    return server
  })
  for (const server of servers) await server.line(line => eventOf(line, 'waiting'), 'the notice')
  const [init, ...more] = textFor(0).match(/(?<=harmonydb )init .*/g)!
  expect([await runHere(init.split(' ')), more]).toMatchObject([{ status: 0 }, []])
  for (const server of servers) await server.line(line => eventOf(line, 'joined'), 'the join')
  return servers
}

test.runIf(isDeep)('the servers of the systemd unit get their room', async () => {
  const commandIn = (text: string): string => /^ExecStart=\S+ node \S+ (.*)$/m.exec(text.replaceAll('\\\n', ''))![1]!
  await startAs('deploy/harmonydb-server.service', text => [...commandIn(text).split(/ +/), '--json'])
})

test('the alert fires once the majority is gone, and SIGHUP ends a server with status 0', async () => {
  const servers = await startAs('deploy/kubernetes-servers.yaml', text => text.match(/(?<=^ +- )(serve|--.*)$/gm)!)
  const { metrics } = await servers[0]!.line(line => eventOf(line, 'listening'), 'its address')
  const sampleOf = async (name: string): Promise<string | undefined> =>
    new RegExp(`^${name} (.*)$`, 'm').exec(await (await fetch(metrics as string)).text())?.[1]

  const names = section.match(/(?<=^\| `)\w+(?=`)/gm)!
  expect(names.length).toBeGreaterThan(2)
  for (const name of names) expect(await sampleOf(`harmonydb_${name}`), name).toMatch(/^\d+$/)

  const [, name, value] = /expr: (\w+) == (\d+)$/m.exec(section)!
  const fires = async (): Promise<boolean> => (await sampleOf(name!)) === value
  await expect.poll(fires, { timeout: 30_000 }).toBe(false)
  for (const server of servers.slice(1)) expect(await server.stop('SIGHUP')).toBe(0)
  await expect.poll(fires, { timeout: 30_000 }).toBe(true)
})

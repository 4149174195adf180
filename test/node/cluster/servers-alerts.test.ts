/** Three servers, started as their StatefulSet does, have the metrics that the manual names. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { generateSecret } from '../../../platform/node/entry.ts'
import { freePorts } from '../../support/free-ports.ts'
import { bundle, eventOf, temporaryFolder, Watched } from '../cli-kit.ts'

const textOf = (path: string): string => readFileSync(join(import.meta.dirname, '../../..', path), 'utf8')
const section = /^### Alerts for `serve`$(.*?)^##/ms.exec(textOf('docs/reference/operating.md'))![1]!

test('the alert fires once the majority is gone, and SIGHUP ends a server with status 0', async () => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  writeFileSync(folder.in('secret.txt'), generateSecret())
  const [{ cli }, ports] = await Promise.all([bundle(), freePorts(3)])
  const servers = ports.map((port, at) => {
    const args = textOf('deploy/kubernetes-servers.yaml')
      .replaceAll('/data/room', `data-${at}`)
      .replaceAll('/etc/harmonydb/secret.txt', 'secret.txt')
      .replaceAll('0.0.0.0', '127.0.0.1')
      .replace('=9464', '=0')
      .replace(/harmonydb-server-(\d)\.harmonydb-servers:8787/g, (_, pod) => `127.0.0.1:${ports[pod]}`)
      .match(/(?<=^ +- )(serve|--.*)$/gm)!
    const server = new Watched(cli, [...args, `--port=${port}`], { cwd: folder.path })
    onTestFinished(async () => void (await server.stop()))
    return server
  })
  for (const server of servers) await server.line(line => eventOf(line, 'joined'), 'the join')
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

/** A host that starts with older rules than its rooms have had. */

import { expect, it } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { Database } from '../../../src/index.ts'
import { HostMachine } from '../../../tools/runs/hosts/machine.ts'
import { emptyMigrations } from '../../support/migrations.ts'
import { strict } from '../../support/open-rules.ts'

const first = z.object({ id: z.number() })
const second = first.extend({ done: z.boolean().default(false) })
const collectionsAt = (version: number) => ({
  notes: collection({ key: 'id', migrations: emptyMigrations(version), schema: version === 2 ? second : first }),
})

async function hostWithNote() {
  const cluster = simulate(1)
  const machine = new HostMachine(cluster, 'host')
  const deploy = async (version: number, schemaVersion?: number) => {
    if (machine.running) await cluster.run(machine.close())
    const rules = schemaVersion === undefined ? { version } : { version, collections: collectionsAt(schemaVersion) }
    return cluster.run(machine.start({ rules: { ...strict, ...rules } }))
  }
  const add = (id: number) =>
    cluster.run(
      machine.host.use('hall', async db => {
        const { notes } = (db as unknown as Database<ReturnType<typeof collectionsAt>>).collections
        await notes.put({ id })
        return (await notes.find()).map(note => note.id)
      }),
    )
  await cluster.run((await deploy(1, 1)).rooms.create('hall'))
  await add(1)
  return { cluster, machine, deploy, add }
}

it.each([1, 2, 3])('HOST8: refuses an older schema under version %i, and its advice works', async version => {
  const { deploy, add } = await hostWithNote()
  await deploy(2, 2)
  await add(2)
  await expect(deploy(version, 1)).rejects.toThrow(/give "notes" version 3/)
  await deploy(3, 3)
  expect(await add(3)).toEqual([1, 2, 3])
})

it('goes back from a release under which no room was awake', async () => {
  const { deploy, add } = await hostWithNote()
  await deploy(2, 2)
  await deploy(1, 1)
  expect(await add(2)).toEqual([1, 2])
})

it('remembers a collection that the rules have left out, until no room is left', async () => {
  const { cluster, deploy, add } = await hostWithNote()
  await deploy(2, 2)
  await add(2)
  await cluster.run((await deploy(3)).use('hall', db => db.put('a', 1)))
  await expect(deploy(4, 1)).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  await cluster.run((await deploy(1)).rooms.delete('hall'))
  await cluster.run((await deploy(1, 1)).rooms.create('hall'))
  await deploy(1, 1)
  expect(await add(3)).toEqual([3])
})

it('names the way out for a room that release 0.3 has migrated without a record', async () => {
  const { cluster, machine, deploy, add } = await hostWithNote()
  const host = await deploy(2, 2)
  await add(2)
  await cluster.run(host.registry.db.delete(['rules']))
  await deploy(3, 1)
  await expect(add(3)).rejects.toMatchObject({ code: 'VERSION_MISMATCH' })
  expect(machine.reports.map(({ error }) => error).join()).toContain('give "notes" a still greater version')
})

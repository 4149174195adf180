import { describe, expect, test } from 'vitest'
import { type RulesInForce, rulesRow } from '../../../src/hosting/sync/server/guest-rows.ts'
import { RulesGuard } from '../../../src/hosting/sync/server/rules-guard.ts'
import { changeRow, valuesOfRows } from '../../../src/kv/database/cluster/guest-access.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { EntryPacker } from '../../../src/kv/ports/entries.ts'
import type { CoreWrite, SpaceCore } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

test('newer rules replace only those that the host has read, not those of a room that it joins meanwhile', async () => {
  let timeline = 'own'
  const written: CoreWrite[] = []
  const core = {
    clock: { after: () => () => {} },
    timeline: () => timeline,
    watch: async () => ({ version: '1', next: () => new Promise(() => {}), close() {} }),
    getMany: async () => {
      const packer = new EntryPacker()
      const value = encodeValue({ version: 1, hash: 'old' })
      packer.add(rulesRow, rulesRow.length, 7, value, 0, value.length)
      timeline = 'room'
      return packer.finish()
    },
    write: async (request: CoreWrite) => {
      written.push(request)
      return { version: '8' }
    },
  } as unknown as SpaceCore
  const told: unknown[] = []
  const guard = new RulesGuard({
    core,
    own: { version: 2, hash: 'new' },
    onChange: (...change) => told.push(change),
    onCatalog: undefined,
    onBlocked: async () => {},
    report: () => {},
  })
  await guard.start()
  guard.close()
  expect(written.map(one => one.lineage)).toEqual(['own'])
  expect(told).toEqual([[true, 'own']])
})

describe('the modules that rules import', () => {
  /** Starts a host on a row, and returns whether it admits guests, and the row afterwards. */
  async function started(row: RulesInForce, importsHash: string) {
    const core = await openLoneCore()
    await changeRow(core, rulesRow, [], () => row)
    const state = { admits: false, reports: [] as string[] }
    const guard = new RulesGuard({
      core,
      own: { version: 2, hash: 'file' },
      importsHash,
      onChange: admits => Object.assign(state, { admits }),
      onCatalog: undefined,
      onBlocked: async () => {},
      report: error => state.reports.push(String(error)),
    })
    await guard.start()
    guard.close()
    const [after] = await valuesOfRows(core, [rulesRow])
    await core.close()
    return { ...state, row: after }
  }
  const released = { version: 2, hash: 'file', forgotten: 7 }
  const row = { ...released, imports: { version: 2, hash: 'a' } }

  test('are added to the row of an earlier release, whose hosts still find their hash', async () => {
    expect(await started(released, 'a')).toEqual({ admits: true, reports: [], row })
  })

  test('of a former version, which an earlier release has left in the row, do not count', async () => {
    expect(await started({ ...released, imports: { version: 1, hash: 'z' } }, 'a')).toMatchObject({ admits: true, row })
  })

  test('must not change under the same version', async () => {
    expect(await started(row, 'a')).toEqual({ admits: true, reports: [], row })
    expect(await started(row, 'b')).toEqual({ admits: false, reports: [expect.stringContaining('they import')], row })
  })
})

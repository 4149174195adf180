/** A user restores a file with `replace`, and the device is killed meanwhile. */
import { encodeText } from '../../../../src/base/text.ts'
import { disturb, lose } from './grants.ts'
import { type Events, ifFree, planHas, type Scene } from './scene.ts'

/** More than one commit takes. */
const paddingKeys = 10_000
const padding = () =>
  encodeText(Array.from({ length: paddingKeys }, (_, n) => `{"key":["~",${n}],"value":0}\n`).join(''))

/** Resolves with what is wrong. */
async function faultAfterImport({ context, devices }: Scene): Promise<string | undefined> {
  let fault: string | undefined
  for (const endMs = context.nowMs + 90_000; context.nowMs < endMs; await context.sleep(1000)) {
    const db = devices.find(one => !one.isApart && one.db !== undefined)?.db
    if (db === undefined) continue
    const keys = ['before the import', ['~', 0], ['~', paddingKeys - 1]]
    const found = await context.within(15_000, db.getMany(keys)).catch(context.failure('call', 'a read'))
    if (found === undefined) continue
    const [former, first, last] = found.map(value => value !== undefined)
    if (first === last && first !== former) return undefined
    fault = `an import has left a part of the data: ${found}`
  }
  return fault
}

export const importEvents = {
  async 'import-interrupted'(scene) {
    const { context, device, devices, random } = scene
    const { db } = device
    // A merge would bring former data back.
    if (planHas(scene, ['recover', 'device-restored', 'witness-put-back', 'witness-wiped', 'new-device'])) return
    if (db === undefined || device.state !== 'free') return
    const fromMs = context.nowMs
    const chunks: Uint8Array[] = []
    async function* file() {
      yield* [...chunks, padding()]
    }
    const save = async () => {
      for await (const chunk of db.export({ format: 'jsonl' })) chunks.push(chunk)
      await db.put('before the import', 0)
      return true
    }
    if (!(await context.within(10_000, save()).catch(context.failure('call', 'the export'))) || device.db !== db) return
    const loss = lose(scene, fromMs)
    loss.untilMs = Number.POSITIVE_INFINITY
    for (const { name } of devices) context.notify(name)
    const interrupted = async (): Promise<void> => {
      await ifFree(scene, 'imports a file, and is killed', async () => {
        db.import(file(), { replace: true }).catch(context.failure('call', 'the import'))
        await context.sleep(random.unit() * random.pick([30, 150, 1000]))
        device.kill()
        await context.sleep(scene.forMs)
      })
      const fault = await faultAfterImport(scene)
      if (fault !== undefined) context.history.stuck.push(fault)
    }
    const running = interrupted()
    const peers = context.hasPeers ? devices : []
    await Promise.all([
      running,
      ...peers.map(one => disturb({ ...scene, device: one }, 'import without quorum', () => running)),
    ])
    loss.untilMs = context.nowMs
  },
} satisfies Events

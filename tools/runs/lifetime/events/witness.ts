/** Events of a room with a witness: its moves, what happens to its server, and lone devices. */
import { createDatabase } from '../../../../src/index.ts'
import type { Device } from '../device.ts'
import { callLedger, insistOnCommit } from '../ledger.ts'
import { openStore, via } from '../open.ts'
import type { Witness } from '../witness.ts'
import { type } from './app.ts'
import { grant, lose } from './grants.ts'
import { type Events, occupy, type Scene, seconds } from './scene.ts'

type WitnessScene = Scene & { readonly witness: Witness }

/** Events of one name do not overlap. */
const single = (name: string, event: (scene: WitnessScene) => Promise<unknown>) => (scene: Scene) =>
  scene.witness!.unlessRunning(name, () => event({ ...scene, witness: scene.witness! }))

async function move({ context, witness }: WitnessScene, device: Device, isWanted: boolean): Promise<void> {
  const { db, name } = device
  if (db === undefined || device.isOutside || device.state === 'frozen') return
  context.tell(`${name} calls setWitness(${isWanted})`)
  witness.votesSinceMs = Number.POSITIVE_INFINITY
  try {
    await context.within(30_000, db.cluster.setWitness(isWanted))
    context.tell(`  the room has ${isWanted ? 'a' : 'no'} witness`)
    if (isWanted) witness.votesSinceMs = context.nowMs
  } catch (error) {
    context.failure('call', 'setWitness')(error)
  }
}

/** They make a snapshot due. */
async function writeMuch({ context, device, random }: Scene): Promise<void> {
  context.tell(`${device.name} writes large values`)
  for (let left = random.between(1, 4); left > 0; left--)
    if (!(await callLedger(context, device, 'append', random.pick([10_000, 100_000, 140_000])))) return
}

async function limit(scene: WitnessScene, name: string, freeBytes: number, meanwhile: () => Promise<void>) {
  const { context, witness, forMs } = scene
  const bytes = Math.max(1, (witness.machine.running?.service.stats().bytes ?? 0) + freeBytes)
  const onSpace = grant(scene, 'full room')
  witness.limits = { [name]: bytes }
  await witness.restart(`gets a ${name} of ${bytes}`, 'kept')
  await context.sleep(forMs / 4)
  await meanwhile()
  await context.sleep(forMs / 2)
  witness.limits = undefined
  await witness.restart('gets its former limits', 'kept')
  onSpace()
}

/** The leader does not hear of that, so the witness may refuse entries that are in its log. */
async function takeSpace({ context }: Scene, bytes: number): Promise<void> {
  context.tell(`another room takes ${bytes} bytes`)
  const process = context.cluster.world.process(`neighbour ${context.nowMs}`)
  const db = createDatabase(await openStore(process))
  await db.put('ballast', new Uint8Array(bytes))
  await db.cluster.share({ via, witness: true })
  await context.until(() => db.cluster.status().witness === 'ok', 2000)
  process.crash()
}

async function takeTurns(scene: WitnessScene): Promise<void> {
  const { context, witness, random } = scene
  const devices = scene.devices.filter(({ isApart }) => !isApart)
  const fromMs = context.nowMs
  const isOwed = () => witness.votesSinceMs <= fromMs && context.forks.length === 0
  const switchOff = (device: Device) =>
    new Promise<() => void>(onOff => {
      occupy({ context, device }, 'is off until its turn', async () => {
        await (random.chance(0.3) ? device.close() : device.kill())
        await new Promise<void>(onOff)
      }).catch(context.crash)
    })
  const switchOn = await Promise.all(devices.map(switchOff))
  for (let turn = random.below(3); turn < 4; turn++) {
    const at = turn % devices.length
    const device = devices[at]!
    switchOn[at]!()
    await context.until(() => device.db !== undefined, 5000)
    await Promise.all([type({ ...scene, device }), callLedger(context, device, 'read')])
    await insistOnCommit(context, device, isOwed)
    switchOn[at] = await switchOff(device)
  }
  for (const one of switchOn) one()
}

export const witnessEvents = {
  'witness-move': single('move', async scene => {
    const { context, device, devices, random, forMs } = scene
    const isWanted = device.db?.cluster.status().witness === undefined
    await move(scene, device, isWanted)
    if (isWanted || random.chance(0.3)) return
    await context.sleep(forMs / 2)
    await move(scene, random.pick(devices), true)
  }),
  'witness-kill': single('kill', ({ context, witness, random, forMs }) =>
    witness.restart(`dies for ${seconds(forMs / 2)}`, random.pick(['kept', 'lost']), () => context.sleep(forMs / 2)),
  ),
  'witness-put-back': single('copy', async scene => {
    const { context, witness, forMs } = scene
    context.tell('the directory of the witness is copied')
    const [fromMs, { disk }] = [context.nowMs, witness.machine.process]
    const copy = context.cluster.world.process(`witness backup ${fromMs}`).disk
    copy.copyFrom(disk)
    await context.sleep(forMs)
    await witness.restart(`is put back to ${seconds(fromMs)}`, 'kept', () => {
      disk.wipe()
      disk.copyFrom(copy)
      // A copy without the room's log is as good as none.
      lose(scene, witness.votesSinceMs <= fromMs ? fromMs : 0)
    })
  }),
  'witness-wiped': single('wipe', async scene => {
    const { context, witness, forMs } = scene
    await witness.restart('loses its directory', 'kept', () => {
      witness.machine.process.disk.wipe()
      lose(scene, 0)
    })
    await context.sleep(forMs)
  }),
  'witness-room-full': single('limit', scene =>
    limit(scene, 'roomBytesMax', scene.random.pick([-4000, 0, 2000, 120_000]), () => writeMuch(scene)),
  ),
  'witness-full': single('limit', scene =>
    limit(scene, 'totalBytesMax', 150_000, () => takeSpace(scene, 145_000).then(() => writeMuch(scene))),
  ),
  'large-writes': writeMuch,
  'never-together': single('turns', takeTurns),
} satisfies Events

/** The storage of a device is copied to a new one, and both stay in use. */
import { deviceNames } from '../plan.ts'
import { type } from './app.ts'
import { interrupt } from './connection.ts'
import { mayLoseStore } from './device.ts'
import { type Events, ifFree, planHas } from './scene.ts'

export const copyEvents = {
  async 'device-copied'(scene) {
    const { context, device, devices, forMs } = scene
    // The oracle knows a draft by one outbox, and a user's rights by one device.
    if (planHas(scene, ['other-user', 'sign-out', 'removal', 'witness-move', 'new-link', 'wrong-clock'])) return
    await context.until(() => device.db?.drafts.current?.length === 0, forMs)
    const name = deviceNames[devices.length]
    if (name === undefined || device.db?.drafts.current?.length !== 0 || !mayLoseStore(scene)) return
    context.tell(`${device.name} is copied to ${name}`)
    const copy = device.copy(name)
    devices.push(copy)
    context.history.copies.add(device.name).add(name)
    // Its data may be from before an import of which its user knows already.
    const { notices } = context.history
    notices.push(...notices.filter(one => one.device === device.name).map(one => ({ ...one, device: name })))
    copy.open()
    await context.sleep(500)
    const own = { ...scene, device: copy }
    await Promise.all([
      interrupt(own, 'offline'),
      type(own)
        .then(() => ifFree(scene, 'reloads', () => device.kill()))
        .then(() => context.sleep(500))
        .then(() => type(scene)),
    ])
  },
} satisfies Events

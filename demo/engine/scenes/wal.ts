/** The scene about the write-ahead log and recovery. */
import { walOf } from '../inside.ts'
import { count, list } from '../narration.ts'
import { answerOf, type Scene, type Stage } from '../stage.ts'
import type { WalView } from '../view.ts'

export async function wal(stage: Stage): Promise<Scene> {
  const repairs: string[] = []
  const peer = await stage.open('A', { onEvent: event => event.type === 'repaired' && repairs.push(event.message) })
  const value = 'text '.repeat(300)
  const confirmed: string[] = []
  const unconfirmed = new Set<string>()
  let written = 0
  /** The log when the power failed. Undefined while the peer runs. */
  let atCut: WalView | undefined

  const put = async (key: string): Promise<void> => {
    unconfirmed.add(key)
    stage.say(`A client writes ${key}.`)
    await peer.db.put(key, value)
    unconfirmed.delete(key)
    confirmed.push(key)
  }
  const write = async (): Promise<string> => {
    const key = `doc ${++written}`
    await stage.finish(put(key))
    return `The log is synced up to byte ${walOf(peer).durable}. Only now is ${key} confirmed to the client.`
  }
  const cut = async (): Promise<string> => {
    const key = `doc ${++written}`
    void answerOf(put(key))
    await stage.until(() => walOf(peer).records.some(record => record.label === key))
    atCut = { ...walOf(peer), isOn: false }
    peer.crash('lost')
    return `The power fails while ${atCut.end - atCut.durable} bytes are not synced, so ${key} is not confirmed. The disk may have all of them, some or none.`
  }
  const restart = async (): Promise<string> => {
    await stage.finish(peer.start())
    atCut = undefined
    stage.say('The peer has replayed its log.')
    const isThere = async (key: string): Promise<boolean> => (await stage.finish(peer.db.get(key))) === value
    let found = 0
    for (const key of confirmed) if (await isThere(key)) found++
    const sentences = [`${found} of ${count(confirmed.length, 'confirmed write')} survived.`]
    for (const key of unconfirmed)
      sentences.push(
        `The unconfirmed ${key} ${(await isThere(key)) ? 'had reached the disk whole, and is there too' : 'is gone'}.`,
      )
    unconfirmed.clear()
    return [
      ...sentences,
      ...repairs.splice(0).map(repair => `Recovery ${repair}.`),
      'Another seed may tear the log differently.',
    ].join(' ')
  }

  await write()
  return {
    opening: 'Every write is first appended to the log. The client gets its answer only after the disk has synced it.',
    tour: ['write', 'cut', 'restart'],
    view() {
      const wal = atCut ?? walOf(peer)
      return {
        wal,
        facts: {
          Power: wal.isOn ? 'on' : 'off',
          'Confirmed writes': confirmed.length,
          Unconfirmed: list([...unconfirmed]) || 'none',
          'Bytes not synced': wal.end - wal.durable,
        },
      }
    },
    actions() {
      const refusal = atCut !== undefined && 'The power is off. Switch it on first.'
      return {
        write: { label: 'Write', refusal, run: write },
        cut: { label: 'Cut the power during a write', refusal, run: cut },
        restart: {
          label: 'Switch on and recover',
          refusal: atCut === undefined && 'The power is on. Cut it first.',
          run: restart,
        },
      }
    },
  }
}

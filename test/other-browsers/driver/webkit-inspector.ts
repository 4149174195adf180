/**
 * One tab of WebKit, through the protocol of its Web Inspector. A navigation can move the tab to
 * another process, which is another target. Commands and their answers are wrapped for the target.
 */
import { WebSocket } from 'ws'
import type { EnginePage } from './engine.ts'

interface RemoteObject {
  readonly objectId?: string
  readonly value?: unknown
  readonly description?: string
}

interface Evaluated {
  readonly result: RemoteObject
  readonly wasThrown?: boolean
}

interface Message {
  readonly id?: number
  readonly result?: unknown
  readonly error?: { readonly message: string }
  readonly method?: string
  readonly params?: unknown
}

interface Events {
  'Target.targetCreated': { targetInfo: { targetId: string; type: string; isProvisional?: boolean } }
  'Target.didCommitProvisionalTarget': { newTargetId: string }
  'Target.dispatchMessageFromTarget': { message: string }
  'Console.messageAdded': { message: { text: string; parameters?: readonly RemoteObject[] } }
  'Page.frameNavigated': { frame: { parentId?: string } }
}

export class InspectedPage implements EnginePage {
  /** Resolves once commands can be sent. */
  readonly attached: Promise<void>
  private readonly closed: Promise<void>
  private readonly socket: WebSocket
  private readonly onPrinted: (line: string) => void
  private readonly pending = new Map<number, (answer: Message) => void>()
  private onAttached = (): void => {}
  private targetId = ''
  private lastId = 0

  constructor(address: string, onPrinted: (line: string) => void) {
    this.onPrinted = onPrinted
    this.socket = new WebSocket(address).on('message', data => this.receive(JSON.parse(String(data))))
    this.attached = new Promise((resolve, reject) => {
      this.onAttached = resolve
      this.socket.on('error', reject)
    })
    this.closed = new Promise(resolve => this.socket.on('close', () => resolve()))
    void this.closed.then(() => this.failPending('the tab was closed'))
  }

  async evaluate(expression: string): Promise<string> {
    const promiseObjectId = resultOf(await this.send('Runtime.evaluate', { expression })).objectId
    return String(resultOf(await this.send('Runtime.awaitPromise', { promiseObjectId, returnByValue: true })).value)
  }

  async picture(): Promise<Uint8Array> {
    const size = 'JSON.stringify({ width: innerWidth, height: document.documentElement.scrollHeight })'
    const area = { x: 0, y: 0, ...JSON.parse(await this.evaluate(`Promise.resolve(${size})`)) }
    const { dataURL } = await this.send<{ dataURL: string }>('Page.snapshotRect', { ...area, coordinateSystem: 'Page' })
    return Buffer.from(dataURL.slice(dataURL.indexOf(',') + 1), 'base64')
  }

  async close(): Promise<void> {
    // The tab may be gone before it answers.
    this.send('Runtime.evaluate', { expression: 'close()' }).catch(() => {})
    await this.closed
  }

  private send<T = Evaluated>(method: string, params: object = {}): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.socket.readyState !== WebSocket.OPEN) return reject(new Error('the tab was closed'))
      const id = ++this.lastId
      this.pending.set(id, ({ result, error }) => (error ? reject(new Error(error.message)) : resolve(result as T)))
      const wrapped = { targetId: this.targetId, message: JSON.stringify({ id, method, params }) }
      // The negative id tells the answer to the wrapping from that of the target.
      this.socket.send(JSON.stringify({ id: -id, method: 'Target.sendMessageToTarget', params: wrapped }))
    })
  }

  private receive(message: Message): void {
    const { id, method, params, error } = message
    if (id === undefined) return this.listeners[method as keyof Events]?.(params as never)
    if (id < 0 && error === undefined) return
    this.pending.get(Math.abs(id))?.(message)
    this.pending.delete(Math.abs(id))
  }

  private readonly listeners: { readonly [E in keyof Events]: (event: Events[E]) => void } = {
    'Target.targetCreated': ({ targetInfo: { targetId, type, isProvisional } }) => {
      if (type === 'page' && !isProvisional) this.attach(targetId)
    },
    'Target.didCommitProvisionalTarget': ({ newTargetId }) => this.attach(newTargetId),
    'Target.dispatchMessageFromTarget': ({ message }) => this.receive(JSON.parse(message)),
    'Console.messageAdded': ({ message: { text, parameters } }) =>
      this.onPrinted(parameters?.map(({ value, description }) => description ?? String(value)).join(' ') ?? text),
    'Page.frameNavigated': ({ frame }) => {
      if (frame.parentId === undefined) this.failPending('the page was left')
    },
  }

  private attach(targetId: string): void {
    this.failPending('the page was left')
    this.targetId = targetId
    // If the page is left meanwhile, its next target is attached.
    for (const domain of ['Console', 'Page']) this.send(`${domain}.enable`).catch(() => {})
    this.onAttached()
  }

  private failPending(message: string): void {
    for (const answer of this.pending.values()) answer({ error: { message } })
    this.pending.clear()
  }
}

function resultOf({ result, wasThrown }: Evaluated): RemoteObject {
  if (wasThrown) throw new Error(result.description ?? String(result.value))
  return result
}

/** A simulated world that a scene advances event by event. It records each visible change. */
import {
  type PeerOptions,
  type SimulatedCluster,
  type SimulatedPeer,
  simulate,
} from '../../platform/simulation/cluster.ts'
import { HarmonyError } from '../../src/base/errors.ts'
import { changes, messageSentence } from './narration.ts'
import type { MessageView, Moment, View } from './view.ts'

export interface Action {
  readonly label: string
  /** Why it cannot run now. */
  readonly refusal?: string | false
  /** Returns the outcome, as the engine reports it. */
  run(): Promise<string>
}

export interface Scene {
  readonly opening: string
  /** The actions that teach the lesson, in order. */
  readonly tour: readonly string[]
  actions(): Readonly<Record<string, Action>>
  view(): View
  /** False between two events that belong together. */
  isSteady?(): boolean
}

export type Answer<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly code: string }

export const answerOf = <T>(call: Promise<T>): Promise<Answer<T>> =>
  call.then(
    value => ({ ok: true, value }),
    error => {
      if (error instanceof HarmonyError) return { ok: false, code: error.code }
      throw error
    },
  )

/**
 * Resolves in a later task, when all promises have continued. `cluster.run` counts microtasks
 * instead, so its runs depend on what else awaits.
 */
export type Drain = () => Promise<unknown>

/** Of virtual time. */
const waitMsMax = 90_000

interface Take {
  readonly scene: Scene
  readonly moments: Moment[]
  readonly blocked: Set<string>
  /** The messages since the state last changed. */
  readonly heard: Set<string>
  messages: MessageView[]
  isNews: boolean
  view: View
}

export class Stage {
  readonly cluster: SimulatedCluster
  private readonly drain: Drain
  /** Undefined while the world runs unseen. */
  private take: Take | undefined

  constructor(seed: number, drain: Drain) {
    this.cluster = simulate(seed, { disk: { reads: 'synchronous' } })
    this.drain = drain
  }

  /** With the smallest cache: 16 frames. */
  async open(name: string, options: PeerOptions = {}): Promise<SimulatedPeer> {
    const peer = this.cluster.peer(name, { cacheBytes: 16 * 1024, ...options }) as unknown as SimulatedPeer
    await this.finish(peer.start())
    return peer
  }

  async until(isReached: () => boolean): Promise<void> {
    const { world } = this.cluster
    const endMs = world.nowMs + waitMsMax
    for (;;) {
      await this.drain()
      if (this.take?.scene.isSteady?.() !== false) this.look()
      if (isReached()) return
      if (world.nowMs > endMs || !world.step()) throw new Error(`no result after ${waitMsMax / 1000} simulated seconds`)
    }
  }

  async finish<T>(work: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([work]).then(() => {
      isSettled = true
    })
    await this.until(() => isSettled)
    return work
  }

  async wait(ms: number): Promise<void> {
    await this.finish(new Promise<void>(resolve => this.cluster.world.after(ms, 'the scene goes on', resolve)))
  }

  async record(scene: Scene, run: Action['run']): Promise<Moment[]> {
    const moments: Moment[] = []
    this.take = {
      scene,
      moments,
      blocked: new Set(),
      heard: new Set(),
      messages: [],
      isNews: false,
      view: scene.view(),
    }
    this.say(await run())
    this.take = undefined
    return moments
  }

  say(sentence: string): void {
    if (this.take === undefined) return
    this.take.messages = []
    this.keep(this.take, this.take.scene.view(), sentence)
  }

  /** A routine or repeated message gets no step of its own. A blocked one is shown once. */
  note(message: MessageView, isRoutine: boolean): void {
    const { take } = this
    if (take === undefined) return
    if (message.isBlocked) {
      if (isRoutine || take.blocked.has(messageSentence(message))) return
      take.blocked.add(messageSentence(message))
    }
    if (!take.isNews) take.messages = []
    take.messages.push(message)
    take.isNews ||= !isRoutine && !take.heard.has(messageSentence(message))
    take.heard.add(messageSentence(message))
  }

  /** @param part What can be read in the middle of an event. The rest stays as it was. */
  look(part?: Partial<View>): void {
    const { take } = this
    if (take === undefined) return
    const view = part === undefined ? take.scene.view() : { ...take.view, ...part }
    const sentences = [...changes(take.view, view)]
    if (sentences.length > 0) take.heard.clear()
    if (sentences.length > 0 || take.isNews)
      this.keep(take, view, [...take.messages.map(messageSentence), ...sentences].join(' '))
    take.messages = []
  }

  private keep(take: Take, view: View, sentence: string): void {
    const { nowMs, events, hash } = this.cluster.world
    take.moments.push({ view, messages: take.messages, sentence, nowMs, events, hash })
    take.messages = []
    take.isNews = false
    take.view = view
  }
}

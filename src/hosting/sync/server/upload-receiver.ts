/**
 * Decodes the writes that a member sends compressed, as a delta, or in parts. There is one receiver
 * for its direct writes, and one for its queued ones, the drafts (`replica/upload-sender.ts`).
 *
 * PART4  A restored write has at most `messageBytes`, and passes all checks of a plain one.
 *        Anything that cannot be restored ends the connection, and nothing of it runs.
 */
import { concatAll, copyBytes, totalLength } from '../../../base/bytes.ts'
import { applyDelta } from '../../../base/compression/delta.ts'
import type { Cancel } from '../../../platform.ts'
import type { Answer } from '../protocol/answers.ts'
import { decodeManifest, fromPayload, isPart, type ListedPart, writeBase } from '../protocol/payload.ts'
import type { UploadRequest } from '../protocol/requests.ts'
import { Held, type HeldDeps } from './held.ts'
import type { StagedParts } from './staged-parts.ts'

export interface ReceiverDeps extends HeldDeps {
  readonly user: string
  readonly messageBytes: number
  readonly staged: Pick<StagedParts, 'load' | 'store' | 'delete'>
  answer(number: number, answer: Answer): void
  /** Counts bytes that the host has produced beyond those that have arrived. */
  charge(bytes: number): void
  /** @param after The write has to wait for this. */
  onWrite(message: Uint8Array, after?: Promise<void>): void
}

interface Upload {
  readonly listed: readonly ListedPart[]
  /** By name. */
  readonly parts: Map<string, Uint8Array>
  /**
   * The parts that the member has yet to send, the next one last. Undefined while stored parts are
   * read. Empty: the write has begun.
   */
  missing: ListedPart[] | undefined
  readonly isBase: boolean
}

/**
 * Received parts are stored after this delay, so that an interrupted upload can resume. A faster
 * upload causes no commit of its own.
 */
const storeAfterMs = 250

/** With these, an upload that was cut off starts again. */
export const noStagedParts: ReceiverDeps['staged'] = {
  load: async () => new Map(),
  store: async () => {},
  delete: async () => {},
}

export class UploadReceiver {
  private readonly deps: ReceiverDeps
  private readonly base: Held<Uint8Array>
  private readonly upload: Held<Upload>
  private cancelStore: Cancel | undefined

  constructor(deps: ReceiverDeps) {
    this.deps = deps
    this.base = new Held(deps)
    this.upload = new Held(deps)
  }

  /** Returns false if the connection has to end. */
  receive(request: UploadRequest): boolean {
    switch (request.type) {
      case 'packed':
        return this.onPacked(request)
      case 'upload':
        return this.begin(request)
      case 'part':
        return this.onPart(request)
      case 'uploaded':
        if (this.upload.value?.missing?.length === 0) this.upload.set(undefined)
        return true
    }
  }

  /** Also stores a whole upload, because a member that has got no answer sends its write again. */
  close(): void {
    this.store()
    this.upload.set(undefined)
    this.base.set(undefined)
  }

  private onPacked({ isDelta, isBase, payload }: UploadRequest & { readonly type: 'packed' }): boolean {
    const { messageBytes } = this.deps
    const base = this.base.value
    const bytes = fromPayload(payload, messageBytes)
    const message = isDelta ? bytes && base && applyDelta(base, bytes, messageBytes) : bytes
    if (message === undefined) return false
    this.deps.charge(Math.max(0, message.length - payload.length))
    return this.deliver(message, isBase)
  }

  private begin({ number, isBase, manifest }: UploadRequest & { readonly type: 'upload' }): boolean {
    const { deps } = this
    const former = this.upload.value
    const listed = decodeManifest(manifest, deps.messageBytes)
    if (listed === undefined || (former !== undefined && former.missing?.length !== 0)) return false
    const upload: Upload = { listed, parts: new Map(), missing: undefined, isBase }
    this.upload.set(upload, totalLength(listed))
    void deps.staged.load(deps.user, new Set(listed.map(({ name }) => name))).then(stored => {
      if (this.upload.value !== upload) return
      const flags = listed.map(({ name, length }, position) => {
        const known = former?.parts.get(name) ?? stored.get(name)
        // The first part has the header of the write, which differs in each attempt. Its arrival
        // ends the upload.
        if (position === 0 || known?.length !== length) return 1
        upload.parts.set(name, known)
        return 0
      })
      upload.missing = listed.filter((_, position) => flags[position] === 1)
      deps.charge(this.hold(upload))
      deps.answer(number, { type: 'missing', flags: Uint8Array.from(flags) })
    })
    return true
  }

  private onPart({ number, payload }: UploadRequest & { readonly type: 'part' }): boolean {
    const { deps } = this
    const upload = this.upload.value
    const next = upload?.missing?.pop()
    if (upload === undefined || next === undefined) return false
    const bytes = fromPayload(payload, next.length)
    if (bytes === undefined || !isPart(bytes, next)) return false
    const { parts, listed, missing } = upload
    // A view would retain the whole buffer of the socket.
    parts.set(next.name, copyBytes(bytes))
    this.hold(upload)
    deps.charge(Math.max(0, bytes.length - payload.length))
    deps.answer(number, { type: 'pong' })
    if (this.upload.value !== upload) return false
    if (missing?.length !== 0) {
      this.cancelStore ??= deps.clock.after(storeAfterMs, () => this.store())
      return true
    }
    this.stopTimer()
    // First, so that the parts do not count against the room's size beside their write.
    const deleted = deps.staged.delete(deps.user, ({ name }) => parts.has(name))
    return this.deliver(concatAll(listed.map(({ name }) => parts.get(name)!)), upload.isBase, deleted)
  }

  private deliver(message: Uint8Array, isBase: boolean, after?: Promise<void>): boolean {
    if (isBase && message.length > writeBase.bytesMax) return false
    if (isBase) this.base.set(copyBytes(message), message.length)
    else this.base.set(undefined)
    this.deps.onWrite(message, after)
    return true
  }

  /** Keeps the upload in memory. Returns the bytes of the parts that the host has. */
  private hold(upload: Upload): number {
    const bytes = totalLength(upload.listed) - totalLength(upload.missing ?? [])
    this.upload.set(upload, bytes)
    return bytes
  }

  private store(): void {
    const { staged, user } = this.deps
    this.stopTimer()
    const parts = this.upload.value?.parts
    if (parts?.size) void staged.store(user, parts)
  }

  private stopTimer(): void {
    this.cancelStore?.()
    this.cancelStore = undefined
  }
}

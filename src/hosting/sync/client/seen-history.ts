/**
 * Notices that a host has lost commits which this device has seen (a *fork*), as when its directory
 * was replaced by an older copy. Such a host has the same name for its history, but other commits
 * under the same versions. So this tab counts the forks that it has met, and makes that number a
 * part of its *timeline*: the name that says whether two versions can be compared.
 */
import { type Ancestry, type Position, type Verdict, verdictOf } from '../protocol/ancestry.ts'
import { type Answer, wrongAnswer } from '../protocol/answers.ts'
import type { GuestRequest } from '../protocol/requests.ts'

/** Asks over the present connection, also before other requests may use it. */
export type Probe = (request: (number: number) => GuestRequest) => Promise<Answer>

export class SeenHistory {
  /**
   * The host's epochs (`ancestry.ts`) for all versions that the present connection has brought.
   * Undefined until the host has sent them.
   */
  ancestry: Ancestry | undefined
  private readonly probe: Probe
  /** The newest version that an answer has shown to this tab, with its epochs. */
  private position: Position = { version: 0, ancestry: undefined }
  private forks = 0

  constructor(probe: Probe) {
    this.probe = probe
  }

  /** @param named The host's name for a history (`history-fingerprint.ts`). */
  timelineOf(named: string): string {
    return this.forks.toString(16).padStart(4, '0').slice(-4) + named.slice(4)
  }

  /** From now on, the same versions name other data. */
  fork(): void {
    this.forks++
  }

  see(version: number): void {
    if (version > this.position.version) this.position = { version, ancestry: this.ancestry }
  }

  forget(): void {
    this.position = { version: 0, ancestry: undefined }
  }

  /** Whether a host that welcomes this tab at this version lacks what the tab has seen. */
  async isLost(version: number): Promise<boolean> {
    return this.position.version > version || (await this.compare(this.position, version)).type === 'forked'
  }

  /**
   * Asks whether the host has lost the room (`host/registration.ts`). Only for a host that has sent
   * a registration.
   * @throws As `HostLink.ask`.
   */
  async isRoomLost(registration: string): Promise<boolean> {
    const answer = await this.probe(number => ({ type: 'wasLost', number, registration }))
    if (answer.type !== 'lost') throw wrongAnswer()
    return answer.isLost
  }

  /**
   * Asks where these epochs end in the host's history, and for its newest version.
   * @throws As `HostLink.ask`.
   */
  async endsOf(ancestry: Ancestry): Promise<{ readonly ancestry: Ancestry; readonly version: number }> {
    if (this.ancestry === undefined) return { ancestry: [], version: 0 }
    const answer = await this.probe(number => ({ type: 'compare', number, ancestry }))
    if (answer.type !== 'compared') throw wrongAnswer()
    return answer
  }

  /**
   * Asks the host only if its ancestry does not prove the position.
   * @param version A version that the host has reached.
   * @throws As `HostLink.ask`.
   */
  async compare(position: Position, version: number): Promise<Verdict> {
    const verdict = verdictOf(position, { version, ancestry: this.ancestry })
    if (verdict.type === 'contained' || verdict.type === 'assumed') return verdict
    const ancestry = this.ancestry && position.ancestry
    const answer = await this.probe(number =>
      ancestry ? { type: 'compare', number, ancestry } : { type: 'latest', number },
    )
    if (answer.type !== 'compared' && answer.type !== 'latest') throw wrongAnswer()
    return verdictOf(position, { ancestry: undefined, ...answer })
  }
}

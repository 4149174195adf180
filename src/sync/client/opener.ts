/** Whether the token names the user for whom the database was opened, and whose outbox it has. */
import { userWithoutAccess } from '../protocol/access.ts'
import { isSigned, type State } from './machine.ts'

type Named = 'same' | 'other'

export class Opener {
  /** The user that the token has named last. A failure of the login, or `null`, names none. */
  named: Named | undefined
  private id: string | undefined
  private onNamed: (named: Named) => void = () => {}
  /** Resolves with the first value of `named`. */
  readonly first = new Promise<Named>(resolve => {
    this.onNamed = resolve
  })

  /** Call it with each state of the client. */
  follow({ identity: { last }, login: { answer, presented }, problem }: State): void {
    this.id ??= last?.host.id
    if (last === undefined || typeof answer === 'string') return
    const denied = answer.hint === presented?.hint ? problem && userWithoutAccess(problem) : undefined
    const user = answer.hint === last.hint ? last.host.id : denied
    // Only the host can tell whom an opaque token names.
    if (user !== this.id && (!isSigned(answer) || (user === undefined && answer.isOpaque))) return
    this.named = user === this.id ? 'same' : 'other'
    this.onNamed(this.named)
  }
}

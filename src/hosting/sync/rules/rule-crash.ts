/**
 * The report of a bug in a rule, function or schema of the app. Its user is only refused, so a test
 * needs this to tell the bug from a refusal that was meant.
 */
export class RuleCrash extends Error {
  /** The user who stays without rights. Undefined: one request is refused. */
  readonly user: string | undefined

  constructor(message: string, cause: unknown, user?: string) {
    super(message, { cause })
    this.user = user
  }
}

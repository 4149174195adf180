/**
 * Why a declared server is not ready (SERVERS4). `cluster/voters/declared-servers.ts` finds the
 * reason, and `tools/cli/readiness.ts` has the sentence for it. Neither is public.
 */

export type Unready =
  | { readonly type: 'left' | 'disk-full' | 'disk-hung' }
  | { readonly type: 'no-leader' | 'not-admitted' | 'joining' | 'catching-up' | 'no-vote' }
  /** The library has the sentence, because its errors have the same. */
  | { readonly type: 'told'; readonly message: string }
  /** No linked server is in the room, or will found it. `remedy` says where to run `init`. */
  | { readonly type: 'no-room'; readonly remedy: string }
  /** `hasOwnData`: the room is to start from this server's data. `remedy`: as for `no-room`. */
  | {
      readonly type: 'few-servers'
      readonly linked: number
      readonly hasOwnData: boolean
      readonly remedy: string | undefined
    }
  /** `isLasting`: `quorumMissing` was reported. */
  | { readonly type: 'no-majority'; readonly missing: readonly string[]; readonly isLasting: boolean }
  /** There is a leader, but this server reaches too few voters. A spare one must reach all. */
  | { readonly type: 'few-voters' | 'spare'; readonly missing: readonly string[] }
  /** The leader has yet to give out all declared votes. */
  | { readonly type: 'few-votes'; readonly votes: number }

export interface Servers {
  /** 0 without the option, such as in a directory that a command has opened. */
  readonly declared: number
  /** The votes that no server has (SERVERS3). */
  readonly vacant: number
  /** Undefined if the health is `ok`, or no number is declared. */
  readonly unready?: Unready | undefined
}

/** The plain data that the worker reads from the engine, and the page draws. */

export interface PeerView {
  readonly name: string
  readonly role: 'leader' | 'follower' | 'pre-candidate' | 'candidate' | 'learner' | 'joining' | 'dead'
  readonly term: number
  readonly isCutOff: boolean
  /** Replaces role and term where a peer is in several Raft groups. */
  readonly duty?: string
}

export interface MessageView {
  readonly from: string
  readonly to: string
  readonly label: string
  readonly isBlocked: boolean
}

export interface EntryView {
  readonly index: number
  readonly term: number
  readonly label: string
}

export interface LogView {
  readonly name: string
  readonly first: number
  readonly last: number
  readonly commit: number
  readonly entries: readonly EntryView[]
}

/** Logs of one Raft group, at the same indexes. */
export interface LogTable {
  readonly indexes: readonly number[]
  readonly rows: readonly LogView[]
}

export interface WalView {
  readonly isOn: boolean
  readonly durable: number
  readonly end: number
  readonly records: readonly { readonly label: string; readonly from: number; readonly to: number }[]
}

export interface PageView {
  readonly page: number
  /** Separators and the engine's own keys have no text. */
  readonly keys: readonly string[]
  readonly isCached: boolean
  readonly hasFilter: boolean
  /** 0 until the page is written. */
  readonly sectors: number
  readonly children: readonly PageView[]
}

export interface PoolView {
  readonly hand: number
  /** Page 0: the frame is free. */
  readonly frames: readonly {
    readonly page: number
    readonly pins: number
    readonly isDirty: boolean
    readonly isUsed: boolean
  }[]
  readonly victim?: number
}

/** A place where versions of a key are. */
export interface Shelf {
  readonly kind: 'garbage' | 'run' | 'memory' | 'current' | 'snapshot'
  readonly bytes?: number
  readonly values: readonly number[]
}

export interface View {
  readonly peers?: readonly PeerView[]
  readonly logs?: readonly LogTable[]
  readonly wal?: WalView
  readonly tree?: PageView
  readonly pool?: PoolView
  readonly file?: readonly PageView[]
  readonly shelves?: readonly Shelf[]
  readonly facts: Readonly<Record<string, string | number>>
}

/** The world at a visible change. */
export interface Moment {
  readonly view: View
  readonly messages: readonly MessageView[]
  readonly sentence: string
  readonly nowMs: number
  readonly events: number
  readonly hash: string
}

export interface Offer {
  readonly id: string
  readonly label: string
  readonly refusal: string | undefined
}

export interface Recording {
  /** Those that ran. */
  readonly actions: readonly string[]
  /** Of the last action. The last one has its outcome. */
  readonly moments: readonly Moment[]
  readonly offers: readonly Offer[]
  /** The action to suggest. */
  readonly next: string | undefined
  readonly problem?: string
}

export const pagesOf = (root: PageView): PageView[] => [root, ...root.children.flatMap(pagesOf)]
export const leavesOf = (root: PageView): PageView[] => pagesOf(root).filter(page => page.children.length === 0)
export const levelsOf = ({ children: [first] }: PageView): number => (first === undefined ? 1 : 1 + levelsOf(first))

/**
 * The public types of `harmonydb/local`: those of `types.ts`, less rooms, guests and servers
 * (LOCAL3). They have the same names, so an app that wants a room changes only its import.
 */
import type { CollectionDefinitions, Known, NoNames } from './collection-types.ts'
import type * as main from './types.ts'

export type {
  AbortSignalLike,
  ActionSignal,
  Added,
  AddOp,
  AddOptions,
  AnyOf,
  Bounds,
  CallOptions,
  Check,
  ClusterStatus,
  Collection,
  CollectionDefinition,
  CollectionDefinitions,
  CollectionOptions,
  CollectionReader,
  CollectionReaders,
  Collections,
  CollectionWriter,
  Column,
  Committed,
  Consistency,
  DatabaseEvent,
  DatabaseInfo,
  DecideOptions,
  DeleteOptions,
  Document,
  DocumentDraft,
  DocumentWriteOptions,
  Draft,
  DraftCollection,
  DraftCollections,
  DraftRefusal,
  EncryptionKey,
  Entry,
  ExportOptions,
  ExportStream,
  Health,
  ImportOptions,
  ImportProgress,
  ImportSource,
  Include,
  Included,
  Indexable,
  IndexDefinition,
  Isolation,
  Job,
  Key,
  KeyPart,
  KeySpace,
  ListOptions,
  Live,
  LiveState,
  Member,
  MigrationStep,
  Migrations,
  Mutate,
  Mutator,
  Mutators,
  NoNames,
  Op,
  OpenTransaction,
  Operators,
  OwnBytes,
  Page,
  PastVersion,
  Prepared,
  PreparedTransaction,
  PreparedTransactions,
  PrepareOptions,
  Presence,
  PresenceEntry,
  PresenceState,
  Query,
  Range,
  Reader,
  ReadOptions,
  Referring,
  Row,
  Scan,
  ScanOptions,
  ScheduleOptions,
  Snapshot,
  Space,
  SpaceBatch,
  SpaceRange,
  SpaceStatus,
  Status,
  TextEdit,
  Timer,
  TimerFailure,
  TimerFilter,
  Timers,
  TotalDefinition,
  Transaction,
  TransactionCollection,
  TransactionCollections,
  TransactionOptions,
  WatchAllOptions,
  WatchBatch,
  WatchEvent,
  WatchOptions,
  Where,
  Who,
  WriteOptions,
  WrittenDocument,
} from './types.ts'

/** The state of the database, which is always alone. To share it, import from `harmonydb`. */
export type Cluster = Pick<main.Cluster, 'status' | 'members' | 'subscribe'>

/**
 * An open database: the `db` that `openDatabase` gives you.
 * @typeParam C The type of the option `collections`.
 * @typeParam M The type of each mutator's argument, by name, such as `{ buy: string }`.
 * @typeParam Calls Not used. It keeps `Results` in the place that it has in `harmonydb`.
 * @typeParam Results What each mutator returns, by name, such as `{ buy: number }`.
 */
export interface Database<C = NoNames, M = NoNames, Calls = unknown, Results = unknown>
  extends Omit<main.Database<C, M, Calls, Results>, 'cluster' | 'call'> {
  /** Tells you the state of the database. */
  readonly cluster: Cluster
}

export interface ActionContext<C = NoNames> extends Omit<main.ActionContext<C>, 'db' | 'room'> {
  readonly db: Database<C>
}

/** Acts on the outside world when its timer is due, at least once. If it throws, it runs again. */
export type Action<A = never, C = NoNames> = (args: A, context: ActionContext<C>) => unknown

/** The code that timers run, by the names that `Transaction.schedule` takes. */
export interface TimerCode<C = NoNames> extends Omit<main.TimerCode<C>, 'actions'> {
  /** Background work with side effects, such as sending mail, by name. Each runs at least once. */
  actions?: Readonly<Record<string, Action<never, Known<C>>>> | undefined
}

/** The options of `openDatabase`. Only `name` is required. */
export interface OpenOptions<
  C extends CollectionDefinitions = CollectionDefinitions,
  M = Readonly<Record<string, never>>,
  Results = unknown,
> extends Omit<main.OpenOptions<C, M, Results>, 'cluster' | 'tabs' | 'adopt' | 'leaseReads' | keyof TimerCode>,
    TimerCode<C> {
  /** Browsers: all tabs of this origin use one database. Separate tabs need `harmonydb`. */
  tabs?: 'shared' | undefined
}

/// <reference lib="esnext.disposable" />
import { AbstractLevel, AbstractDatabaseOptions, AbstractSnapshot, AbstractIteratorOptions, AbstractIterator } from 'abstract-level';
import { StandardSchemaV1 } from '@standard-schema/spec';

/**
 * Options and results that calls of keys and of collections have in common. Exported through
 * `types.ts`.
 */
/**
 * How recent a read must be:
 * - `linearizable` (default): sees every write that was acknowledged anywhere before the call.
 * - `bounded`: at most `maxStalenessMs` old.
 * - `local`: the data on this peer, possibly stale. Works without a connection. It sees the writes
 *   of this handle, and never an older state than it has seen before. `session` is the same.
 */
type Consistency = 'linearizable' | 'bounded' | 'session' | 'local';
/** The part of `AbortSignal` that is used. Any `AbortSignal` fits. */
interface AbortSignalLike {
    readonly aborted: boolean;
    readonly reason?: unknown;
    addEventListener(type: 'abort', listener: () => void): void;
    removeEventListener(type: 'abort', listener: () => void): void;
}
interface ReadOptions {
    consistency?: Consistency | undefined;
    /** For `bounded`. Default: 10,000. */
    maxStalenessMs?: number | undefined;
    signal?: AbortSignalLike | undefined;
    /** Default: 10,000. */
    timeoutMs?: number | undefined;
}
interface WriteOptions {
    /**
     * Writes only if the key still has this version, or, with `null`, only if the key is absent.
     * Otherwise the write fails with `CONFLICT`. `undefined` is no condition: after a `getEntry`,
     * pass `entry?.version ?? null`.
     */
    ifVersion?: string | null | undefined;
    /**
     * Makes a write safe to repeat when its outcome is unknown. Writes with the same idempotency key
     * take effect once, even after restarts and from other peers; repeats get the first result, even
     * if they write something else. 1 to 256 characters. The newest 65,536 committed keys are
     * remembered (up to 4 MiB).
     */
    idempotencyKey?: string | undefined;
    /** After it has fired, the write may still be committed: see `HarmonyError.maybeCommitted`. */
    signal?: AbortSignalLike | undefined;
    /** Default: 10,000. */
    timeoutMs?: number | undefined;
}
interface Committed {
    version: string;
}

/** Keys, entries and reads in the public interface. */

/**
 * Keys sort by type first: bytes < string < number < bigint < boolean. Strings sort by code point.
 */
type KeyPart = Uint8Array | string | number | bigint | boolean;
/**
 * A bare part is a tuple of one: `'a'` and `['a']` are the same key. `[]` and NaN are invalid; -0
 * is 0.
 */
type Key = readonly KeyPart[] | KeyPart;
interface Entry<V = unknown> {
    key: readonly KeyPart[];
    value: V;
    /** Compare versions of one database as strings: a later one is greater. */
    version: string;
}
/**
 * `start` is inclusive, `end` exclusive. `prefix` selects every key that begins with these parts,
 * including the prefix itself.
 */
type Range = {
    prefix: Key;
} | {
    start?: Key;
    end?: Key;
} | {
    prefix: Key;
    start?: Key;
    end?: Key;
};
interface ScanOptions extends ReadOptions {
    limit?: number | undefined;
    reverse?: boolean | undefined;
    /**
     * Continues an earlier scan of the same range and direction after its last entry, at the same
     * version. `''` starts from the beginning.
     */
    cursor?: string | undefined;
    keysOnly?: boolean | undefined;
}
/**
 * Reads one consistent state, however long the iteration takes. Reading starts with the iteration,
 * which also reports invalid arguments. `cursor` continues after the last returned entry; it is
 * `''` at the end.
 */
interface Scan<V = unknown> extends AsyncIterable<Entry<V>> {
    /**
     * Returns all remaining entries, up to `limit`. Byte arrays of up to 4 KiB may share one buffer
     * (of at most 2 MiB), like small Buffers in Node.js: copy one before you transfer it to another
     * thread or keep it for long. Iteration, `get`, and `getMany` of a single key return arrays with
     * buffers of their own.
     */
    toArray(): Promise<Entry<V>[]>;
    readonly cursor: string;
}
interface Reader {
    /** Returns the value, or `undefined` if the key is absent. */
    get<V = unknown>(key: Key, options?: ReadOptions): Promise<V | undefined>;
    getEntry<V = unknown>(key: Key, options?: ReadOptions): Promise<Entry<V> | undefined>;
    /**
     * Reads all keys from one consistent state, in order. Small byte arrays may share a buffer: see
     * `Scan.toArray`.
     */
    getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]>;
    scan<V = unknown>(range?: Range, options?: ScanOptions): Scan<V>;
}
type Op = {
    type: 'put';
    key: Key;
    value: unknown;
} | {
    type: 'delete';
    key: Key;
};
interface Check {
    key: Key;
    version: string | null;
}
declare global {
    /** The host's own type. It is declared here for programs that are compiled without its types. */
    interface ReadableStream<R> {
        cancel(reason?: unknown): Promise<void>;
    }
}

/** Additions to numbers, in the public interface. */

/**
 * A decrease that ends below `min`, or an increase that ends above `max`, fails with `BOUND`.
 * Bounds belong to the call, and are not stored with the key.
 */
interface Bounds$1 {
    min?: number | bigint | undefined;
    max?: number | bigint | undefined;
}
interface AddOptions extends WriteOptions, Bounds$1 {
}
/** An addition in a batch. */
interface AddOp extends Bounds$1 {
    type: 'add';
    key: Key;
    delta: number | bigint;
}
interface Added<N extends number | bigint = number> extends Committed {
    /**
     * The sum, which is a bigint if the delta or the stored number is one. It is missing only if the
     * call repeats an earlier one whose sum is no longer known.
     */
    readonly value?: N;
}

/** Exports and imports in the public interface: options, progress, and sources of data. */

/** Bytes with a buffer of their own, as the streams of the host take them. */
type OwnBytes = ReturnType<Uint8ArrayConstructor['of']>;
interface OwnChunks extends AsyncIterableIterator<OwnBytes>, AsyncDisposable {
    [Symbol.asyncIterator](): OwnChunks;
}
/** What Node's types for streams have, and those of the DOM lack. */
interface NodeStream {
    values(options?: {
        preventCancel?: boolean;
    }): OwnChunks;
    [Symbol.asyncIterator](): OwnChunks;
    getReader(never: never): never;
    pipeThrough(never: never): never;
    tee(): never;
}
/** The host's stream, also for Node's functions in a program with the types of the DOM. */
type ExportStream = ReadableStream<OwnBytes> & NodeStream;
interface ExportOptions extends ReadOptions {
    /**
     * - `binary` (default): compact. An import finds any damage, and a file that was cut off.
     * - `jsonl`: text, with a line `{"key":…,"value":…}` for each entry, and one
     *   `{"collection":…,"document":…}` for each document.
     */
    format?: 'binary' | 'jsonl' | undefined;
}
/** `bytes` of the stream were read, and `entries` of the file are stored. */
interface ImportProgress {
    entries: number;
    bytes: number;
}
/** A stream, or a blob such as the file of an `<input>`. */
type ImportSource = ReadableStream<Uint8Array> | AsyncIterable<Uint8Array> | {
    stream(): ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;
};
interface ImportOptions {
    /**
     * Deletes everything that is there, all spaces included, once the whole file has been read and
     * has no damage.
     */
    replace?: boolean | undefined;
    /** Called after each batch. */
    onProgress?: ((progress: ImportProgress) => void) | undefined;
    signal?: AbortSignalLike | undefined;
}

/** What belongs to rooms in the public interface: joining, members, guests and invitations. */

/** A caller, as the rules and the functions of an app see it. */
interface Who {
    /**
     * `visitor:` and 32 hexadecimal digits: the same for all tabs of a browser profile. For a user
     * who has signed in: the name of the login, a colon, and `sub` of the token. `member` for members
     * of the room.
     */
    readonly id: string;
    /** What the token says. Empty for visitors and members. */
    readonly claims: Readonly<Record<string, unknown>>;
    /** The name of the room that a guest is in. */
    readonly room?: string;
}

/** The type of live results. Exported through `types.ts`. */
/**
 * A result that stays up to date. It fits React's `useSyncExternalStore`, and is a Svelte store.
 * All live results of a database always show the same commit.
 */
interface Live<T> {
    /** `undefined` until the first result, and after FORBIDDEN or UNAUTHORIZED. */
    readonly current: T | undefined;
    /** What the last run threw. `undefined` after a run that worked. */
    readonly error: unknown;
    /** Resolves with the first result. The same promise each time, unless the result fails. */
    readonly ready: Promise<T>;
    /**
     * Calls the listener at once with what there is, then after each change, until you call the
     * returned function. Five seconds after its last listener has gone, a result is dropped; using it
     * again starts it again.
     */
    readonly subscribe: (listener: (value: T | undefined) => void) => () => void;
}

/**
 * The locking option of reads in a transaction. Apart from `types.ts`, which exports public names
 * only.
 */
interface LockOption {
    /**
     * Locks what it reads exclusively until the transaction ends, then reads the newest data. Waits
     * for other transactions that hold a lock on it. A scan locks its whole range, even if `limit`
     * ends it earlier.
     */
    forUpdate?: boolean | undefined;
}

/** The references to follow. `Refs` has the type of the documents that each one names. */
type Include<Refs> = {
    readonly [F in keyof Refs]?: boolean | undefined;
};
/** Refuses names that are no references. */
type Including<Refs, I> = {
    include: I & {
        readonly [F in Exclude<keyof I, keyof Refs>]: never;
    };
};
/** What `get` returns, in the place of each id. */
type Followed<V, To> = V extends null | undefined ? V : V extends readonly (infer E)[] ? Followed<E, To>[] : To | undefined;
type FollowedIf<Wanted, V, To> = Wanted extends true ? Followed<V, To> : V;
/** A document with the included documents in the place of their ids. */
type Included<T, Refs, I> = T extends unknown ? {
    [F in keyof T]: F extends keyof I & keyof Refs ? FollowedIf<I[F], T[F], Refs[F]> : T[F];
} : never;

/** The public types of totals: their declaration, and the calls that read them. */

/** @typeParam By The fields that can name a group. @typeParam Sum Those that can be summed. */
interface TotalDefinition<By = string, Sum = string> {
    /** Documents with equal values in these fields are one group. Default: all are one. */
    readonly by?: readonly By[];
    /** A field with safe integers or bigints. Without it, the total counts documents. */
    readonly sum?: Sum;
    /** A write that would take the total of a group below it fails with `BOUND`. */
    readonly min?: number | bigint;
    /** A write that would take the total of a group above it fails with `BOUND`. */
    readonly max?: number | bigint;
}
/** What the compiler knows of a total: the values that name a group, and the type of its sum. */
type TotalType<Values = readonly unknown[], Sum = number | bigint> = {
    readonly values: Values;
    readonly sum: Sum;
};
/** The totals of a `CollectionDefinition`. */
type TotalsIn<Definition> = Definition extends {
    readonly of?: {
        readonly totals?: infer Totals;
    };
} ? Totals : never;
type Group<S, Rest extends readonly unknown[]> = S extends TotalType<infer V extends readonly unknown[], unknown> ? V extends readonly [] ? [values?: readonly [], ...Rest] : [values: Readonly<V>, ...Rest] : never;
type SumOf<S> = S extends TotalType<unknown, infer Sum> ? Sum : never;
interface TotalReader<Totals, Options> {
    /**
     * The total of one group, or 0 if it has no documents. `values` has one value for each field in
     * `by`; `null` stands for a missing one.
     */
    total<N extends keyof Totals & string>(name: N, ...group: Group<Totals[N], [options?: Options]>): Promise<SumOf<Totals[N]>>;
}
interface LiveTotalReader<Totals> {
    /** The total of one group, kept up to date. */
    liveTotal<N extends keyof Totals & string>(name: N, ...group: Group<Totals[N], []>): Live<SumOf<Totals[N]>>;
}
/** A collection without totals has neither method, so its type is the one of 0.2. */
type IfAny<Totals, Methods> = keyof Totals extends never ? unknown : Methods;
type TotalsOf<Definition, Options> = IfAny<TotalsIn<Definition>, TotalReader<TotalsIn<Definition>, Options>>;
type LiveTotalsOf<Definition> = IfAny<TotalsIn<Definition>, LiveTotalReader<TotalsIn<Definition>>>;

/** The public types of collections: definitions, queries, and what `db.collections` has. */

/** A collection as `open` takes it. Create one with `collection`. */
interface CollectionDefinition<T = unknown, New = unknown, Id = unknown, Q = unknown, R = unknown, Totals = unknown> {
    readonly schema: StandardSchemaV1;
    readonly key: string;
    readonly indexes?: Readonly<Record<string, unknown>>;
    readonly references?: R;
    readonly totals?: Readonly<Record<string, TotalDefinition>>;
    readonly version?: number;
    readonly migrate?: (document: Record<string, unknown>, from: number) => unknown;
    /** Exists for the compiler only. */
    readonly of?: {
        readonly document: T;
        readonly insert: New;
        readonly id: Id;
        readonly query: Q;
        readonly totals?: Totals;
    };
}
/** The documents of a definition: `type Todo = Document<typeof todos>`. */
type Document<D> = D extends CollectionDefinition<infer T> ? T : never;
interface CollectionReader<T, Id, Q, Options = ReadOptions, Refs = NoNames> {
    /** With `include`, the documents that its references name are in the place of their ids. */
    get<const I extends Include<Refs>>(id: Id, options: Options & Including<Refs, I>): Promise<Included<T, Refs, I> | undefined>;
    /** Returns the document, or `undefined` if there is none with this id. */
    get(id: Id, options?: Options): Promise<T | undefined>;
    getMany<const I extends Include<Refs>>(ids: readonly Id[], options: Options & Including<Refs, I>): Promise<(Included<T, Refs, I> | undefined)[]>;
    /** Reads all documents from one consistent state, in the order of the ids. */
    getMany(ids: readonly Id[], options?: Options): Promise<(T | undefined)[]>;
    /** With `include`, the documents that references name are in the place of their ids. */
    find<const I extends Include<Refs>>(query: Q & {
        filter?: (document: T) => boolean;
    } & Including<Refs, I>, options?: Options): Promise<Included<T, Refs, I>[]>;
    /**
     * Returns the documents that a query selects, from one consistent state, each once. `filter` runs
     * here, on the documents that the index returns; `limit` counts those that pass it.
     */
    find(query?: Q & {
        filter?: (document: T) => boolean;
    }, options?: Options): Promise<T[]>;
    /** Ignores `include`, so that it takes the query of a list. */
    count(query?: Q & {
        include?: Include<Refs>;
    }, options?: Options): Promise<number>;
}
/** With an `idempotencyKey`, choose the id of an inserted document yourself. */
type DocumentWriteOptions = Omit<WriteOptions, 'ifVersion'>;
interface CollectionWriter<T, New, Id, Written, Options> {
    /** Fails with `EXISTS` if there is a document with this id. */
    insert(document: New, options?: Options): Promise<Written>;
    /** Inserts the document, or replaces the one with its id. */
    put(document: New, options?: Options): Promise<Written>;
    /**
     * Inserts all documents or none, and returns a result for each, in order. If one of them fails,
     * the paths in the error's `issues` begin with its position. The limits are those of a
     * transaction.
     */
    insertMany(documents: readonly New[], options?: Options): Promise<Written[]>;
    /** Like `insertMany`, but replaces the documents with these ids. */
    putMany(documents: readonly New[], options?: Options): Promise<Written[]>;
    /**
     * Changes some fields, or everything with a function, which may run again after a conflict.
     * `undefined` removes an optional field, and leaves one with a default as it is. Fails with
     * `ABSENT` if there is no document with this id.
     */
    update(id: Id, change: Partial<T> | ((document: T) => New), options?: Options): Promise<Written>;
    /** Does nothing if there is no document with this id. */
    delete(id: Id, options?: Options): Promise<void>;
}
interface WrittenDocument<T> extends Committed {
    /** As it was stored, with the defaults of the schema. */
    document: T;
}
interface Collection<T, New, Id, Q, Refs = NoNames> extends CollectionReader<T, Id, Q, ReadOptions, Refs>, CollectionWriter<T, New, Id, WrittenDocument<T>, DocumentWriteOptions> {
    /** With `include`, the result also changes when an included document does. */
    live<const I extends Include<Refs>>(query: Q & Including<Refs, I>): Live<readonly Included<T, Refs, I>[]>;
    /** The documents that a query selects, kept up to date. Equal queries share one result. */
    live(query?: Q): Live<readonly T[]>;
    liveOne<const I extends Include<Refs>>(id: Id, options: Including<Refs, I>): Live<Included<T, Refs, I> | null>;
    /** The document with this id, or `null`. */
    liveOne(id: Id): Live<T | null>;
    /** How many documents a query selects. */
    liveCount(query?: Q & {
        include?: Include<Refs>;
    }): Live<number>;
}
/**
 * Documents inside a transaction. Its reads see what it has written. The commit waits for writes
 * that were not awaited, and fails if one of them does.
 */
interface TransactionCollection<T, New, Id, Q, Refs = NoNames> extends CollectionReader<T, Id, Q, ReadOptions & LockOption, Refs>, CollectionWriter<T, New, Id, T, never> {
}
/** The collections as the function of a live result reads them. */
type CollectionReaders<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, unknown, infer Id, infer Q, infer R> ? CollectionReader<T, Id, Q, ReadOptions, Referred<C, R>> & TotalsOf<C[N], ReadOptions> : never;
};
/** No names: the default of type parameters that map names to something. */
type NoNames = Readonly<Record<never, never>>;
/** The type of the documents that each reference names. */
type Referred<C, R> = {
    readonly [F in keyof R]: R[F] extends keyof C ? Document<C[R[F]]> : unknown;
};
type Collections<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id, infer Q, infer R> ? Collection<T, New, Id, Q, Referred<C, R>> & TotalsOf<C[N], ReadOptions> & LiveTotalsOf<C[N]> : never;
};
type TransactionCollections<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id, infer Q, infer R> ? TransactionCollection<T, New, Id, Q, Referred<C, R>> & TotalsOf<C[N], ReadOptions & LockOption> : never;
};

/** Timers in the public interface: how they are scheduled, listed and reported. */

/** Without `afterMs` and `atMs`, the timer is due at once. */
interface ScheduleOptions {
    /** Milliseconds after `Transaction.nowMs`. */
    afterMs?: number | undefined;
    /** Milliseconds since 1970. */
    atMs?: number | undefined;
    /** 1 to 256 characters. A timer with the same id is replaced. Default: a random one. */
    id?: string | undefined;
}

declare const deadlockPolicies: readonly ['detect', 'wound-wait', 'wait-die'];
type DeadlockPolicy = (typeof deadlockPolicies)[number];

/** Options of transactions, and prepared transactions, in the public interface. */

/**
 * - `serializable` (default): as if transactions ran one at a time, in real-time order.
 * - `snapshot`: reads one consistent state, and conflicts with concurrent writes to the same keys.
 *   Two transactions that read the same data and write different keys may both commit (write skew).
 * - `read-committed`: each read sees the newest committed data, which may change before the commit
 *   (lost update).
 */
type Isolation = 'serializable' | 'snapshot' | 'read-committed';
interface TransactionOptions {
    isolation?: Isolation | undefined;
    /**
     * - `optimistic` (default): locks only what it reads with `forUpdate`, and checks for conflicts
     *   when it commits.
     * - `pessimistic`: locks everything it reads (shared) and writes (exclusive), so it waits for
     *   other locking transactions instead of conflicting with them. Transactions that take no locks
     *   do not wait, and can still cause a conflict.
     */
    locking?: 'optimistic' | 'pessimistic' | undefined;
    /**
     * What to do when transactions wait for each other's locks. Use the same policy throughout a
     * database. Default: `detect`.
     */
    deadlocks?: DeadlockPolicy | undefined;
    /**
     * Makes writes in this transaction fail with `READ_ONLY`. Not needed for speed: a transaction
     * without writes never goes through the log.
     */
    readOnly?: boolean | undefined;
    /** How often to retry after a conflict. Default: 30. */
    retries?: number | undefined;
    /** For all attempts together. Default: 10,000. */
    timeoutMs?: number | undefined;
    /**
     * Transactions with the same idempotency key take effect once. An attempt with an unknown outcome
     * is retried automatically. A repeated call runs its function on data that already has the effect
     * of the first one, so let the function recognise that.
     */
    idempotencyKey?: string | undefined;
    signal?: AbortSignalLike | undefined;
}
interface PrepareOptions {
    /**
     * The name to commit or roll back by, 1 to 256 characters. An id that is in use or was decided
     * recently fails with `EXISTS`. Default: a random id; if you abort the call, only `prepared.list`
     * can tell you which.
     */
    id?: string | undefined;
    /**
     * Rolls the transaction back if it is undecided after this time, or later: a new leader, or a
     * lone peer that restarts, starts counting again. 1 ms to a day. Default: 60,000.
     */
    holdMs?: number | undefined;
}
interface Prepared {
    id: string;
    holdMs: number;
}
interface PreparedTransaction {
    id: string;
    /** How many keys it writes. */
    keys: number;
    /**
     * Milliseconds since 1970 by the clock of the leader at that time, for display. The transaction
     * is rolled back `holdMs` later or after that: see `PrepareOptions.holdMs`.
     */
    preparedAtMs: number;
    holdMs: number;
}
interface CallOptions {
    signal?: AbortSignalLike | undefined;
    /** Default: 10,000. */
    timeoutMs?: number | undefined;
}
type DecideOptions = CallOptions;
/**
 * Prepared transactions of the whole database. The first decision counts, including a rollback by
 * timeout; the newest 4,096 decisions are remembered.
 */
interface PreparedTransactions {
    list(options?: DecideOptions): Promise<PreparedTransaction[]>;
    commit(id: string, options?: DecideOptions): Promise<Committed>;
    rollback(id: string, options?: DecideOptions): Promise<void>;
}

/** Watches in the public interface: their options, and the batches that they deliver. */

/**
 * `since`: a version from an earlier batch or read, of any handle. The watch starts with the first
 * commit after it.
 */
interface WatchOptions {
    since?: string | undefined;
    signal?: AbortSignalLike | undefined;
}
/**
 * What one commit changed in the watched keys: the last write to each key. With `resync: true`,
 * changes up to `version` may be missing because this peer's log no longer has them. Read the data
 * again; later batches continue from `version`.
 */
interface WatchBatch<V = unknown> {
    version: string;
    events: WatchEvent<V>[];
    resync: boolean;
    /** For a transaction that has changed several spaces: the same id in each of them. */
    transaction?: string;
}
type WatchEvent<V = unknown> = {
    type: 'put';
    key: readonly KeyPart[];
    value: V;
    version: string;
}
/** The key may have been absent already. */
 | {
    type: 'delete';
    key: readonly KeyPart[];
    value?: undefined;
    version: string;
};

/**
 * The public types. Names and shapes are a contract with users, who read these comments in their
 * editor.
 */

/** One state of the database, with its documents. It can only be read. */
interface LiveState<C = NoNames> extends Reader {
    readonly collections: CollectionReaders<C>;
}
/**
 * A consistent, read-only view of the database. It expires ten minutes after its last use
 * (`SNAPSHOT_TOO_OLD`). Close it early: until then, data deleted meanwhile still takes disk space.
 */
interface Snapshot<C = NoNames> extends LiveState<C>, AsyncDisposable {
    /** The version of the newest commit in the snapshot. */
    readonly version: string;
    close(): Promise<void>;
}
/** One change of a key. A deletion has no `value`. */
interface PastVersion<V = unknown> {
    version: string;
    value?: V;
}
/**
 * Reads see the transaction's own writes, and a scan those from before it began. Their version is
 * all zeros until the commit.
 */
interface Transaction<C = NoNames> extends Reader {
    /** The guest who has called this mutator. Everywhere else its `id` is `member`. */
    readonly who: Who;
    get<V = unknown>(key: Key, options?: ReadOptions & LockOption): Promise<V | undefined>;
    getEntry<V = unknown>(key: Key, options?: ReadOptions & LockOption): Promise<Entry<V> | undefined>;
    getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions & LockOption): Promise<(V | undefined)[]>;
    scan<V = unknown>(range?: Range, options?: ScanOptions & LockOption): Scan<V>;
    put(key: Key, value: unknown): void;
    delete(key: Key): void;
    /**
     * Adds to the number under a key when the transaction commits. That causes no conflict, unless
     * the transaction also reads the key. A bound refuses the commit with `BOUND`.
     */
    add(key: Key, delta: number | bigint, bounds?: Bounds$1): void;
    /** This peer's time in milliseconds since 1970. It stays the same throughout one attempt. */
    readonly nowMs: number;
    /**
     * Sets a timer for the job or action with this name (`OpenOptions.jobs`), if the transaction
     * commits. Returns the id of the timer.
     */
    schedule(name: string, args?: unknown, options?: ScheduleOptions): string;
    /** Deletes the timer with this id, if there is one. */
    unschedule(id: string): void;
    /**
     * The same transaction in another space. What it does in several spaces is committed together, or
     * not at all.
     */
    in(space: KeySpace): Transaction<C>;
    readonly collections: TransactionCollections<C>;
    abort(reason?: unknown): never;
}
/**
 * A transaction that you end with `commit`, `prepare` or `rollback`. It rolls back when it is
 * disposed of unfinished, or after `timeoutMs`.
 */
interface OpenTransaction<C = NoNames> extends Transaction<C>, AsyncDisposable {
    commit(): Promise<Committed>;
    /**
     * Checks for conflicts like `commit`, then keeps the writes pending until `Database.prepared`
     * commits or rolls them back, on any peer and even after restarts. Until then the writes are
     * invisible, and other writes to the keys it writes or depends on fail with a retryable
     * `CONFLICT`.
     */
    prepare(options?: PrepareOptions): Promise<Prepared>;
    rollback(): Promise<void>;
}
/** What the database itself and each of its spaces have. */
interface KeySpace<C = NoNames> extends Reader {
    put(key: Key, value: unknown, options?: WriteOptions): Promise<Committed>;
    delete(key: Key, options?: WriteOptions): Promise<Committed>;
    /**
     * Adds a safe integer or a bigint to the number under a key, and returns the sum. An absent key
     * is
     * 0. Callers never conflict with each other. Fails with `BOUND` if the sum would cross a bound.
     */
    add(key: Key, delta: number, options?: AddOptions): Promise<Added>;
    add(key: Key, delta: bigint, options?: AddOptions): Promise<Added<bigint>>;
    add(key: Key, delta: number | bigint, options?: AddOptions): Promise<Added<number | bigint>>;
    /** Writes everything or nothing, in order. Fails with `CONFLICT` if a check does not hold. */
    batch(ops: readonly (Op | AddOp)[], options?: WriteOptions & {
        check?: readonly Check[];
    }): Promise<Committed>;
    /**
     * Runs `fn` and commits its writes atomically. After a conflict `fn` runs again, so it should
     * have no side effects. If `fn` throws, nothing is written.
     */
    transaction<T>(fn: (tx: Transaction<C>) => T | Promise<T>, options?: TransactionOptions): Promise<T>;
    /** Starts a transaction that you commit or roll back yourself. It is not retried on conflict. */
    begin(options?: TransactionOptions): Promise<OpenTransaction<C>>;
    /**
     * Yields each commit that changes a range or a list of keys, from now on or after `since`: in
     * order, once each. Slow consumers are never dropped: they read from the log at their own pace.
     * Invalid arguments reject in the iteration.
     */
    watch<V = unknown>(target: Range | readonly Key[], options?: WatchOptions): AsyncIterableIterator<WatchBatch<V>>;
    /**
     * Returns a result that stays up to date. `read` runs now, and again after every commit that
     * changes something that it has read. `key` says which function this is, with all values that it
     * uses: equal keys share one result. Works without a connection.
     */
    live<T>(key: readonly unknown[], read: (state: LiveState<C>) => T | Promise<T>): Live<T>;
    /** Takes a snapshot of the newest state, or of an older one if `consistency` allows it. */
    snapshot(options?: ReadOptions): Promise<Snapshot<C>>;
    /**
     * Reads the database as it was at an earlier version, for example that of a `put`. Needs
     * `OpenOptions.history`. Nothing is retained for the reader: it works, and its cursors continue,
     * until the state is older than `status().history.from`. Then reads fail with `SNAPSHOT_TOO_OLD`.
     */
    at(version: string): Promise<LiveState<C>>;
    /**
     * Yields the changes of a key, the newest first, as far back as they are kept
     * (`OpenOptions.history`).
     */
    history<V = unknown>(key: Key, options?: ReadOptions): AsyncIterableIterator<PastVersion<V>>;
    /**
     * Reads a key synchronously from this peer's memory, with `local` consistency. Returns the entry,
     * `null` if the key is absent, or `undefined` if memory cannot answer right now: use `get` then.
     * In browsers this needs a cross-origin isolated page.
     */
    peek<V = unknown>(key: Key): Entry<V> | null | undefined;
    /**
     * Streams everything as it is now, for `import`. `Database.export` includes all spaces, as
     * they are at one moment; `Space.export` has that space alone. Memory stays small, and others can
     * write meanwhile. Reading the stream fails with `SNAPSHOT_TOO_OLD` if it pauses for ten minutes.
     */
    export(options?: ExportOptions): ExportStream;
    /**
     * Stores an export, in either format, also compressed by gzip. The database must be empty
     * (`EXISTS`), unless you pass `replace`. Until it resolves, only a part of the data is there.
     * After an interruption, import the same file again without `replace`: it continues.
     */
    import(file: ImportSource, options?: ImportOptions): Promise<void>;
    /** Lists, commits and rolls back prepared transactions (see `OpenTransaction.prepare`). */
    readonly prepared: PreparedTransactions;
    /** The collections that `open` was given (`OpenOptions.collections`). */
    readonly collections: Collections<C>;
}

/**
 * `harmonydb/level`: a database or a space as an abstract-level database, for the packages of the
 * Level ecosystem.
 *
 * A key of Level is one part, its bytes, which keep their order. Other keys of the same database
 * are invisible here.
 */

/** What a `Database` and a `Space` have. */
type LevelSource = Pick<KeySpace, 'put' | 'delete' | 'batch' | 'getMany' | 'scan' | 'snapshot'>;
interface HarmonyLevelOptions<K = string, V = string> extends AbstractDatabaseOptions<K, V> {
    /**
     * How recent reads are. Default: `local`, which sees all writes of this handle and asks no
     * other peer.
     */
    consistency?: Consistency;
    /** Put before every key, so that others can use the same database. */
    prefix?: Key;
}
/** The options that abstract-level passes to reads, already complete. */
interface Bounds {
    readonly gt?: Uint8Array;
    readonly gte?: Uint8Array;
    readonly lt?: Uint8Array;
    readonly lte?: Uint8Array;
    readonly reverse?: boolean;
    readonly limit?: number;
}
interface InSnapshot {
    readonly snapshot?: LevelSnapshot;
}
type LevelOp = {
    readonly type: 'put';
    readonly key: Uint8Array;
    readonly value: Uint8Array;
} | {
    readonly type: 'del';
    readonly key: Uint8Array;
};
/** Level's keys as those of the database, and back. */
declare class Keys {
    private readonly prefix;
    constructor(prefix: Key | undefined);
    of(key: Uint8Array): Key;
    /** Keys of others can lie between those of Level, and have further parts. */
    has({ length }: readonly KeyPart[]): boolean;
    /** The first key after it, because no key of Level has a further part. */
    behind(key: Uint8Array): Key;
    range({ gt, gte, lt, lte }: Bounds): Range;
}
declare class HarmonyLevel<K = string, V = string> extends AbstractLevel<Uint8Array, K, V> {
    private readonly opens;
    private readonly isOwn;
    private readonly read;
    private source;
    readonly places: Keys;
    /**
     * @param source A database or a space, which stays open when this is closed. Or a function that
     *   opens a database, which is closed with this one.
     */
    constructor(source: LevelSource | Promise<LevelSource> | (() => LevelSource | Promise<LevelSource>), { consistency, prefix, ...options }?: HarmonyLevelOptions<K, V>);
    /** The database or space. Level calls the methods below only while it is open. */
    private get data();
    _open(): Promise<void>;
    _close(): Promise<void>;
    _put(key: Uint8Array, value: Uint8Array): Promise<void>;
    _del(key: Uint8Array): Promise<void>;
    _batch(ops: readonly LevelOp[]): Promise<void>;
    _get(key: Uint8Array, options: InSnapshot): Promise<Uint8Array | undefined>;
    _getMany(keys: readonly Uint8Array[], { snapshot }: InSnapshot): Promise<(Uint8Array | undefined)[]>;
    _has(key: Uint8Array, options: InSnapshot): Promise<boolean>;
    _hasMany(keys: readonly Uint8Array[], options: InSnapshot): Promise<boolean[]>;
    /** Deletes what is there now, or what the snapshot has, in several writes if there is much. */
    _clear({ snapshot, ...bounds }: Bounds & InSnapshot): Promise<void>;
    _iterator(options: AbstractIteratorOptions<K, V> & Bounds & InSnapshot): LevelIterator<K, V>;
    _snapshot(options: object): LevelSnapshot;
}
/** The class that abstract-level exports takes options, which its types leave out. */
declare const SnapshotBase: new (options: object) => AbstractSnapshot;
declare class LevelSnapshot extends SnapshotBase {
    /** Taken at once, although this resolves later. */
    readonly state: Promise<Snapshot>;
    constructor(options: object, state: Promise<Snapshot>);
    _close(): Promise<void>;
}
declare class LevelIterator<K, V> extends AbstractIterator<HarmonyLevel<K, V>, K, V> {
    private readonly places;
    private readonly bounds;
    private readonly keysOnly;
    private readonly state;
    private readonly isOwn;
    private entries;
    private target;
    constructor(db: HarmonyLevel<K, V>, options: AbstractIteratorOptions<K, V> & Bounds, state: Promise<Snapshot>, isOwn: boolean);
    _next(): Promise<[Uint8Array, Uint8Array | undefined] | undefined>;
    _nextv(size: number): Promise<[Uint8Array, Uint8Array | undefined][]>;
    _seek(target: Uint8Array): void;
    _close(): Promise<void>;
    private begin;
}

export { HarmonyLevel, type HarmonyLevelOptions, type LevelSource };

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
    /** Registers a listener for the abort. */
    addEventListener(type: 'abort', listener: () => void): void;
    /** Removes that listener. */
    removeEventListener(type: 'abort', listener: () => void): void;
}
/** The options that every read takes. */
interface ReadOptions {
    /** How recent the data must be. */
    consistency?: Consistency | undefined;
    /** How old the data may be with `consistency: 'bounded'`, in milliseconds. Default: 10,000. */
    maxStalenessMs?: number | undefined;
    /** An `AbortSignal` that cancels the call. */
    signal?: AbortSignalLike | undefined;
    /** How long the call may take, in milliseconds. Default: 10,000. */
    timeoutMs?: number | undefined;
}
/** The options of a write. */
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
    /** How long the call may take, in milliseconds. Default: 10,000, plus 1,000 for each 64 KiB. */
    timeoutMs?: number | undefined;
}
/** The result of a write. Versions compare as strings, and later ones are greater. */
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
/** A key with its value and its version. */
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
    /** The maximum number of entries. Default: no limit. */
    limit?: number | undefined;
    /** Starts at the end of the range, and reads backwards. */
    reverse?: boolean | undefined;
    /**
     * Continues an earlier scan of the same range and direction after its last entry, at the same
     * version. `''` starts from the beginning.
     */
    cursor?: string | undefined;
    /** Leaves the values out. */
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
/** The calls that read keys, which databases, transactions and snapshots all have. */
interface Reader {
    /**
     * Reads the value of a key. You get `undefined` if the key does not exist.
     * @example
     * ```ts
     * await db.put('theme', 'dark')
     * console.log(await db.get<string>('theme')) // dark
     * ```
     */
    get<V = unknown>(key: Key, options?: ReadOptions): Promise<V | undefined>;
    /**
     * Reads a key together with its version, which you can pass to a write as `ifVersion`. You get
     * `undefined` if the key does not exist.
     */
    getEntry<V = unknown>(key: Key, options?: ReadOptions): Promise<Entry<V> | undefined>;
    /**
     * Reads the values of several keys from one consistent state, in the order of the keys. Small
     * byte arrays may share a buffer: see `Scan.toArray`.
     */
    getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions): Promise<(V | undefined)[]>;
    /**
     * Reads a range of keys in order, from one consistent state. Reading starts when you iterate the
     * result, or call `toArray()`.
     * @example
     * ```ts
     * await db.put(['user', 1], 'Ada')
     * for await (const { key, value } of db.scan({ prefix: 'user' })) {
     *   console.log(key[1], value) // 1 Ada
     * }
     * ```
     */
    scan<V = unknown>(range?: Range, options?: ScanOptions): Scan<V>;
}
/** One write in a `batch`. */
type Op = {
    type: 'put';
    key: Key;
    value: unknown;
} | {
    type: 'delete';
    key: Key;
};
/** A condition of a `batch`: the key has this version or, with `null`, does not exist. */
interface Check {
    key: Key;
    version: string | null;
}
declare global {
    interface ReadableStream<R> {
        /** Stops reading the stream. */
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
/** The options of `db.add`. */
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
    /** Iterates over the chunks of the stream. */
    values(options?: {
        preventCancel?: boolean;
    }): OwnChunks;
    [Symbol.asyncIterator](): OwnChunks;
    /** Exists only so that the compiler accepts the standard form of this call. */
    getReader(never: never): never;
    /** Exists only so that the compiler accepts the standard form of this call. */
    pipeThrough(never: never): never;
    /** Exists only so that the compiler accepts the standard form of this call. */
    tee(): never;
}
/** The host's stream, also for Node's functions in a program with the types of the DOM. */
type ExportStream = ReadableStream<OwnBytes> & NodeStream;
/** The options of `db.export`. */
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
/** The options of `db.import`. */
interface ImportOptions {
    /**
     * Deletes everything that is there, all spaces included, once the whole file has been read and
     * has no damage.
     */
    replace?: boolean | undefined;
    /** Called after each batch. */
    onProgress?: ((progress: ImportProgress) => void) | undefined;
    /** An `AbortSignal` that cancels the call. */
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
 * A live query: a result that updates automatically. It fits React's `useSyncExternalStore`, and is
 * a Svelte store. All live results of a database always show the same commit.
 */
interface Live<T> {
    /**
     * The latest result. It is `undefined` while loading, and after `FORBIDDEN` or `UNAUTHORIZED`.
     */
    readonly current: T | undefined;
    /** What the last run threw. `undefined` after a run that worked. */
    readonly error: unknown;
    /**
     * Resolves with the current result, which includes your drafts so far. It is the same promise
     * until the result changes or fails, or one of your writes waits to be shown.
     */
    readonly ready: Promise<T>;
    /**
     * Calls your listener immediately and after each change, until you call the returned function.
     * Five seconds after its last listener has gone, a result is dropped; using it again starts it
     * again.
     * @example
     * ```ts
     * const unsubscribe = db.collections.tasks.live().subscribe(tasks => {
     *   console.log(tasks ?? 'Loading')
     * })
     * ```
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

/** The public types of operators. Their `~` fields exist only for the compiler. */
/** What `increment` returns. */
interface Increment<N> {
    readonly '~increment': N;
}
/** What `arrayUnion` and `arrayRemove` return. */
interface ArrayOperator<E> {
    readonly '~elements': E;
}
/** What `patch` returns. */
interface Patch<F> {
    readonly '~patch': F;
}
/** Values without fields of their own. A branded string counts as an object. */
type Opaque = string | Date | ArrayBuffer | ArrayBufferView | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | {
    arrayBuffer(): unknown;
};
type OperatorOf<V, Whole = V> = V extends number ? Increment<number> : V extends bigint ? Increment<bigint> : V extends readonly (infer E)[] ? ArrayOperator<E> : V extends Opaque ? never : V extends object ? Patch<Changes<Exclude<Extract<Whole, object>, Opaque | readonly unknown[]>>> : never;
/** An entry of a map can be removed, like an optional field. */
type Removal<T> = string extends keyof T ? undefined : never;
/** The changed fields of an update: a value or an operator for each. */
type Changes<T> = {
    [F in keyof T]?: T[F] | OperatorOf<T[F]> | Removal<T>;
};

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
     * Reads a count or a sum that you have declared in `totals`, for one group. It is 0 if the group
     * has no documents. `values` has one value for each field in `by`; `null` stands for a missing
     * one.
     */
    total<N extends keyof Totals & string>(name: N, ...group: Group<Totals[N], [options?: Options]>): Promise<SumOf<Totals[N]>>;
}
interface LiveTotalReader<Totals> {
    /** Returns a live query of the count or sum of one group. */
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
    /** Turns a document of an older version into one that the schema accepts. */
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
/**
 * A collection without references gets `plain`. With an overload, TypeScript cannot infer the type
 * of a page in a loop that passes the page's cursor back.
 */
interface PageCalls<T, Q, Options, Refs> {
    /** Returns one page, with related documents in the place of the ids that you `include`. */
    page<const I extends Include<Refs>>(query: Q & {
        filter?: (document: T) => boolean;
    } & Including<Refs, I>, options?: Options): Promise<{
        documents: Included<T, Refs, I>[];
        cursor: string | null;
    }>;
    /** Returns one page of documents, and a cursor for the next one, or `null` after the last. */
    page(query?: Q & {
        filter?: (document: T) => boolean;
    }, options?: Options): Promise<{
        documents: T[];
        cursor: string | null;
    }>;
    /** Returns one page of documents, and a cursor for the next one, or `null` after the last. */
    plain(query?: Q & {
        filter?: (document: T) => boolean;
        include?: Readonly<Record<string, never>>;
    }, options?: Options): Promise<{
        documents: T[];
        cursor: string | null;
    }>;
}
/** The calls that read the documents of a collection. */
interface CollectionReader<T, Id, Q, Options = ReadOptions, Refs = NoNames> {
    /**
     * Reads a document by its id, with related documents in the place of the ids that you `include`.
     */
    get<const I extends Include<Refs>>(id: Id, options: Options & Including<Refs, I>): Promise<Included<T, Refs, I> | undefined>;
    /**
     * Reads a document by its id. You get `undefined` if there is none.
     * @example
     * ```ts
     * const task = await db.collections.tasks.get('milk')
     * console.log(task?.title) // Buy milk
     * ```
     */
    get(id: Id, options?: Options): Promise<T | undefined>;
    /** Reads several documents, with related documents in the place of the ids that you `include`. */
    getMany<const I extends Include<Refs>>(ids: readonly Id[], options: Options & Including<Refs, I>): Promise<(Included<T, Refs, I> | undefined)[]>;
    /**
     * Reads several documents from one consistent state, in the order of the ids. A missing one is
     * `undefined`.
     * @example
     * ```ts
     * const [milk, rent] = await db.collections.tasks.getMany(['milk', 'rent'])
     * ```
     */
    getMany(ids: readonly Id[], options?: Options): Promise<(T | undefined)[]>;
    /** Finds documents, with related documents in the place of the ids that you `include`. */
    find<const I extends Include<Refs>>(query: Q & {
        filter?: (document: T) => boolean;
    } & Including<Refs, I>, options?: Options): Promise<Included<T, Refs, I>[]>;
    /**
     * Finds the documents that match a {@link Query}. Without a query, you get all of them. They come
     * from one consistent state, each once. `filter` runs here, on the documents that the index
     * returns; `limit` counts those that pass it.
     * @example
     * ```ts
     * const open = await db.collections.tasks.find({
     *   where: { done: false },
     *   orderBy: { due: 'desc' },
     *   limit: 20,
     * })
     * console.log(open.map(task => task.title)) // [ 'Buy milk' ]
     * ```
     */
    find(query?: Q & {
        filter?: (document: T) => boolean;
    }, options?: Options): Promise<T[]>;
    /**
     * Returns one page of documents, and a cursor for the next one. The cursor is safe in a URL, and
     * is `null` after the last page.
     * @example
     * ```ts
     * const { tasks } = db.collections
     * const first = await tasks.page({ orderBy: 'due', limit: 1 })
     * const second = await tasks.page({ orderBy: 'due', limit: 1, after: first.cursor })
     * console.log(second.documents[0]?.title) // Buy milk
     * ```
     */
    page: PageCalls<T, Q, Options, Refs>[unknown extends T ? 'page' : keyof Refs extends never ? 'plain' : 'page'];
    /** Tells which index a query would use now, and whether it would sort documents in memory. */
    explain(query?: Q & {
        filter?: (document: T) => boolean;
        include?: Include<Refs>;
    }, options?: Options): Promise<{
        index: string | null;
        sorts: boolean;
    }>;
    /**
     * Counts the documents that match a query. It ignores `include`, so you can pass the query of a
     * list.
     * @example
     * ```ts
     * console.log(await db.collections.tasks.count({ where: { done: false } })) // 1
     * ```
     */
    count(query?: Q & {
        include?: Include<Refs>;
    }, options?: Options): Promise<number>;
}
/** With an `idempotencyKey`, choose the id of an inserted document yourself. */
type DocumentWriteOptions = Omit<WriteOptions, 'ifVersion'>;
/** The calls that write the documents of a collection. */
interface CollectionWriter<T, New, Id, Written, Options> {
    /**
     * Adds a new document, after checking it against your schema. Fails with `EXISTS` if there is a
     * document with this id.
     * @example
     * ```ts
     * await db.collections.tasks.insert({ id: 'tea', title: 'Buy tea' })
     * ```
     */
    insert(document: New, options?: Options): Promise<Written>;
    /**
     * Inserts a document, or replaces the one with its id (an upsert).
     * @example
     * ```ts
     * await db.collections.tasks.put({ id: 'milk', title: 'Buy oat milk' })
     * ```
     */
    put(document: New, options?: Options): Promise<Written>;
    /**
     * Inserts all documents or none, and returns a result for each, in order. If one of them fails,
     * the paths in the error's `issues` begin with its position. The limits are those of a
     * transaction.
     * @example
     * ```ts
     * await db.collections.tasks.insertMany([{ title: 'Buy tea' }, { title: 'Call Ada' }])
     * ```
     */
    insertMany(documents: readonly New[], options?: Options): Promise<Written[]>;
    /**
     * Inserts or replaces several documents: all of them, or none. Results, errors and limits are
     * those of `insertMany`.
     */
    putMany(documents: readonly New[], options?: Options): Promise<Written[]>;
    /**
     * Changes some fields of a document, and keeps the others. You can also pass a function that
     * returns the whole new document; it may run again after a conflict.
     *
     * `undefined` removes an optional field, and leaves one with a default as it is. Fails with
     * `ABSENT` if there is no document with this id. A field may have an operator: `increment`,
     * `arrayUnion`, `arrayRemove` or `patch`.
     * @example
     * ```ts
     * await db.collections.tasks.update('milk', { done: true })
     * await db.collections.tasks.update('milk', task => ({ ...task, done: !task.done }))
     * ```
     */
    update(id: Id, change: Partial<T> | Changes<T> | ((document: T) => New), options?: Options): Promise<Written>;
    /**
     * Deletes a document. Does nothing if there is no document with this id.
     * @example
     * ```ts
     * await db.collections.tasks.delete('milk')
     * ```
     */
    delete(id: Id, options?: Options): Promise<void>;
}
/** The options of `updateMany` and `deleteMany`. */
interface QueryWriteOptions extends DocumentWriteOptions {
    /**
     * False: works in batches at any size. After an error or an abort, earlier batches stay.
     * `timeoutMs` is then for each batch. Default: true.
     */
    atomic?: boolean | undefined;
    /** Called after each commit, with the number of documents so far. */
    onProgress?: ((progress: {
        count: number;
    }) => void) | undefined;
}
interface QueryWriter<T, New, Q, Options> {
    /**
     * Updates the documents that `find` would return: all of them, or none. `{}` selects all. An
     * `undefined` condition is refused, and so is a field that the schema lacks.
     * @example
     * ```ts
     * const { tasks } = db.collections
     * const { count } = await tasks.updateMany({ where: { done: false } }, { done: true })
     * console.log(count) // 1
     * ```
     */
    updateMany(query: Q & {
        filter?: (document: T) => boolean;
    }, change: Partial<T> | Changes<T> | ((document: T) => New), options?: Options): Promise<{
        count: number;
    }>;
    /**
     * Deletes the documents that match a query, which is checked as in `updateMany`. Fails with
     * `TOO_LARGE` if they do not fit into one transaction, unless you pass `atomic: false`.
     * @example
     * ```ts
     * await db.collections.tasks.deleteMany({ where: { done: true } })
     * ```
     */
    deleteMany(query: Q & {
        filter?: (document: T) => boolean;
    }, options?: Options): Promise<{
        count: number;
    }>;
}
/** The result of `insert`, `put` and `update`. */
interface WrittenDocument<T> extends Committed {
    /** As it was stored, with the defaults of the schema. */
    document: T;
}
/**
 * The documents of one collection, such as `db.collections.tasks`. Select them with a
 * {@link Query}. For writes that work offline, use `db.draft`.
 */
interface Collection<T, New, Id, Q, Refs = NoNames> extends CollectionReader<T, Id, Q, ReadOptions, Refs>, CollectionWriter<T, New, Id, WrittenDocument<T>, DocumentWriteOptions>, QueryWriter<T, New, Q, QueryWriteOptions> {
    /** Returns a live query with related documents. It also updates when an included one changes. */
    live<const I extends Include<Refs>>(query: Q & Including<Refs, I>): Live<readonly Included<T, Refs, I>[]>;
    /**
     * Returns a live query: a list of the matching documents that updates automatically. Pass it to
     * `useLive`, or `subscribe` to it. Equal queries share one result.
     * @example
     * ```ts
     * const open = db.collections.tasks.live({ where: { done: false }, orderBy: 'due' })
     * const unsubscribe = open.subscribe(tasks => console.log(tasks))
     * ```
     */
    live(query?: Q): Live<readonly T[]>;
    /** Returns a live query of one document, with the related documents that you `include`. */
    liveOne<const I extends Include<Refs>>(id: Id, options: Including<Refs, I>): Live<Included<T, Refs, I> | null>;
    /**
     * Returns a live query of one document. Its result is `null` if there is none with this id.
     * @example
     * ```ts
     * const task = await db.collections.tasks.liveOne('milk').ready
     * console.log(task?.title) // Buy milk
     * ```
     */
    liveOne(id: Id): Live<T | null>;
    /** Returns a live query of the number of matching documents. */
    liveCount(query?: Q & {
        include?: Include<Refs>;
    }): Live<number>;
}
/**
 * Documents inside a transaction. Its reads see what it has written. The commit waits for writes
 * that were not awaited, and fails if one of them does.
 */
interface TransactionCollection<T, New, Id, Q, Refs = NoNames> extends CollectionReader<T, Id, Q, ReadOptions & LockOption, Refs>, CollectionWriter<T, New, Id, T, never>, QueryWriter<T, New, Q, never> {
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
/** The options of `db.transaction` and `db.begin`. */
interface TransactionOptions {
    /** The isolation level. Default: `serializable`. */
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
    /** An `AbortSignal` that cancels the call. */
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
    /** An `AbortSignal` that cancels the call. */
    signal?: AbortSignalLike | undefined;
    /** How long the call may take, in milliseconds. Default: 10,000. */
    timeoutMs?: number | undefined;
}
type DecideOptions = CallOptions;
/**
 * Prepared transactions of the whole database. The first decision counts, including a rollback by
 * timeout; the newest 4,096 decisions are remembered.
 */
interface PreparedTransactions {
    /** Lists the prepared transactions that still wait for a decision. */
    list(options?: DecideOptions): Promise<PreparedTransaction[]>;
    /** Commits a prepared transaction, which makes its writes visible. */
    commit(id: string, options?: DecideOptions): Promise<Committed>;
    /** Rolls a prepared transaction back, and discards its writes. */
    rollback(id: string, options?: DecideOptions): Promise<void>;
}

/** Watches in the public interface: their options, and the batches that they deliver. */

/** The options of `db.watch`. */
interface WatchOptions {
    /**
     * A version from an earlier batch or read, of any handle. The watch starts with the first commit
     * after it.
     */
    since?: string | undefined;
    /** An `AbortSignal` that ends the watch. */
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
    /** Releases the snapshot, and the disk space that it holds. */
    close(): Promise<void>;
}
/** One change of a key. A deletion has no `value`. */
interface PastVersion<V = unknown> {
    version: string;
    value?: V;
}
/**
 * The `tx` of a transaction, a mutator or a job. Its writes are committed together, or not at all.
 * Reads see the transaction's own writes, and a scan those from before it began. Their version is
 * all zeros until the commit.
 */
interface Transaction<C = NoNames> extends Reader {
    /** The user who has called this function on a host. Everywhere else its `id` is `member`. */
    readonly who: Who;
    /** Reads the value of a key. You get `undefined` if the key does not exist. */
    get<V = unknown>(key: Key, options?: ReadOptions & LockOption): Promise<V | undefined>;
    /** Reads a key together with its version. You get `undefined` if the key does not exist. */
    getEntry<V = unknown>(key: Key, options?: ReadOptions & LockOption): Promise<Entry<V> | undefined>;
    /** Reads the values of several keys, in the order of the keys. */
    getMany<V = unknown>(keys: readonly Key[], options?: ReadOptions & LockOption): Promise<(V | undefined)[]>;
    /** Reads a range of keys in order. */
    scan<V = unknown>(range?: Range, options?: ScanOptions & LockOption): Scan<V>;
    /** Stores a value under a key when the transaction commits. */
    put(key: Key, value: unknown): void;
    /** Deletes a key when the transaction commits. */
    delete(key: Key): void;
    /**
     * Adds to the number under a key when the transaction commits. That causes no conflict, unless
     * the transaction also reads the key. A bound refuses the commit with `BOUND`.
     */
    add(key: Key, delta: number | bigint, bounds?: Bounds$1): void;
    /** This peer's time in milliseconds since 1970. It stays the same throughout one attempt. */
    readonly nowMs: number;
    /**
     * Schedules a background job or an action, and returns the id of its timer. The name is one of
     * the options `jobs` and `actions`. The timer is set only if the transaction commits.
     * @example
     * ```ts
     * await db.transaction(tx => {
     *   tx.schedule('remind', { task: 'milk' }, { afterMs: 3_600_000 })
     * })
     * ```
     */
    schedule(name: string, args?: unknown, options?: ScheduleOptions): string;
    /** Cancels the timer with this id, if there is one. */
    unschedule(id: string): void;
    /**
     * Returns the same transaction for another space. What it does in several spaces is committed
     * together, or not at all.
     */
    in(space: KeySpace): Transaction<C>;
    /**
     * Reads and writes documents in this transaction: each name is a {@link TransactionCollection}.
     */
    readonly collections: TransactionCollections<C>;
    /** Cancels the transaction by throwing, so that nothing is written. */
    abort(reason?: unknown): never;
}
/**
 * A transaction that you end with `commit`, `prepare` or `rollback`. It rolls back when it is
 * disposed of unfinished, or after `timeoutMs`.
 */
interface OpenTransaction<C = NoNames> extends Transaction<C>, AsyncDisposable {
    /** Saves all writes of the transaction. After a `CONFLICT`, begin a new one and try again. */
    commit(): Promise<Committed>;
    /**
     * Runs the first phase of a two-phase commit. Checks for conflicts like `commit`, then keeps the
     * writes pending until `Database.prepared` commits or rolls them back, on any peer and even after
     * restarts. Until then the writes are invisible, and other writes to the keys it writes or
     * depends on fail with a retryable `CONFLICT`.
     */
    prepare(options?: PrepareOptions): Promise<Prepared>;
    /** Ends the transaction, and discards its writes. */
    rollback(): Promise<void>;
}
/** What the database itself and each of its spaces have. */
interface KeySpace<C = NoNames> extends Reader {
    /**
     * Stores a value under a key, replacing any value that is there. It resolves once the write is on
     * disk: in a shared database, on the disks of a majority of the voters.
     * @example
     * ```ts
     * await db.put(['user', 1], { name: 'Ada', joined: new Date() })
     * ```
     */
    put(key: Key, value: unknown, options?: WriteOptions): Promise<Committed>;
    /**
     * Deletes a key and its value. It is no error if the key does not exist.
     * @example
     * ```ts
     * await db.delete(['user', 1])
     * ```
     */
    delete(key: Key, options?: WriteOptions): Promise<Committed>;
    /**
     * Increments the number under a key atomically, and returns the sum as `value`. Pass a safe
     * integer, which may be negative. A missing key counts as zero. Callers never conflict with each
     * other. Fails with `BOUND` if the sum would cross `min` or `max`.
     * @example
     * ```ts
     * await db.put('stock', 3)
     * const { value } = await db.add('stock', -1, { min: 0 })
     * console.log(value) // 2
     * ```
     */
    add(key: Key, delta: number, options?: AddOptions): Promise<Added>;
    /** Increments the number under a key by a bigint, and returns the sum as a bigint. */
    add(key: Key, delta: bigint, options?: AddOptions): Promise<Added<bigint>>;
    /** Increments the number under a key by a safe integer or a bigint, and returns the sum. */
    add(key: Key, delta: number | bigint, options?: AddOptions): Promise<Added<number | bigint>>;
    /**
     * Writes several keys atomically: all of them in order, or none. Fails with `CONFLICT` if a check
     * does not hold.
     * @example
     * ```ts
     * await db.batch([
     *   { type: 'put', key: ['order', 1], value: 'lamp' },
     *   { type: 'delete', key: 'cart' },
     * ])
     * ```
     */
    batch(ops: readonly (Op | AddOp)[], options?: WriteOptions & {
        check?: readonly Check[];
    }): Promise<Committed>;
    /**
     * Runs your function as a transaction, and commits all its writes or none. After a conflict `fn`
     * runs again, so it should have no side effects. If `fn` throws, nothing is written.
     * @example
     * ```ts
     * await db.transaction(async tx => {
     *   const task = await tx.collections.tasks.update('milk', { done: true })
     *   tx.put('lastDone', task.title)
     * })
     * ```
     */
    transaction<T>(fn: (tx: Transaction<C>) => T | Promise<T>, options?: TransactionOptions): Promise<T>;
    /** Starts a transaction that you commit or roll back yourself. It is not retried on conflict. */
    begin(options?: TransactionOptions): Promise<OpenTransaction<C>>;
    /**
     * Streams the changes to a range or a list of keys. You get each commit once and in order, from
     * now on or after the version `since`. Slow consumers are never dropped: they read from the log
     * at their own pace. Invalid arguments reject in the iteration.
     * @example
     * ```ts
     * const { version } = await db.put(['user', 1], 'Ada')
     * await db.put(['user', 2], 'Bob')
     * for await (const { events } of db.watch({ prefix: 'user' }, { since: version })) {
     *   console.log(events[0]?.value) // Bob
     *   break
     * }
     * ```
     */
    watch<V = unknown>(target: Range | readonly Key[], options?: WatchOptions): AsyncIterableIterator<WatchBatch<V>>;
    /**
     * Turns a function that reads into a live query, whose result updates automatically. `read` runs
     * now, and again after every commit that changes something that it has read. `key` says which
     * function this is, with all values that it uses: equal keys share one result. Works without a
     * connection.
     * @example
     * ```ts
     * const progress = db.live(['progress'], async ({ collections: { tasks } }) => ({
     *   done: await tasks.count({ where: { done: true } }),
     *   all: await tasks.count(),
     * }))
     * console.log(await progress.ready) // { done: 1, all: 2 }
     * ```
     */
    live<T>(key: readonly unknown[], read: (state: LiveState<C>) => T | Promise<T>): Live<T>;
    /**
     * Takes a read-only snapshot, which later writes do not change. It has the newest state, or an
     * older one if `consistency` allows it. Close it when you are done.
     */
    snapshot(options?: ReadOptions): Promise<Snapshot<C>>;
    /**
     * Reads the database as it was at an earlier version, for example that of a `put`. Needs
     * `OpenOptions.history`. Nothing is retained for the reader: it works, and its cursors continue,
     * until the state is older than `status().history.from`. Then reads fail with `SNAPSHOT_TOO_OLD`.
     */
    at(version: string): Promise<LiveState<C>>;
    /**
     * Lists the past values of a key, the newest first. It goes as far back as the option `history`
     * keeps them.
     */
    history<V = unknown>(key: Key, options?: ReadOptions): AsyncIterableIterator<PastVersion<V>>;
    /**
     * Reads a key synchronously from memory, with `local` consistency. Returns the entry, or `null`
     * if the key does not exist. You get `undefined` if the key is not cached, or during a write: use
     * `get` then. In browsers this needs a cross-origin isolated page.
     */
    peek<V = unknown>(key: Key): Entry<V> | null | undefined;
    /**
     * Streams a backup of all data, which you can restore with `import`. `Database.export` includes
     * all spaces, as they are at one moment; `Space.export` has that space alone. Memory stays small,
     * and others can write meanwhile. Reading the stream fails with `SNAPSHOT_TOO_OLD` if it pauses
     * for ten minutes.
     * @example
     * ```ts
     * const backup = await new Response(db.export()).blob()
     * await db.import(backup, { replace: true })
     * ```
     */
    export(options?: ExportOptions): ExportStream;
    /**
     * Restores a backup from `export`, in either format, also compressed by gzip. The database must
     * be empty (`EXISTS`), unless you pass `replace`. With it, the import is all or nothing. Without
     * it, import the same file again after an interruption: it continues.
     */
    import(file: ImportSource, options?: ImportOptions): Promise<void>;
    /** Lists, commits and rolls back prepared transactions (see `OpenTransaction.prepare`). */
    readonly prepared: PreparedTransactions;
    /**
     * Reads and writes your documents. It has a {@link Collection} for each name in the option
     * `collections`.
     * @example
     * ```ts
     * const { tasks } = db.collections
     * console.log(await tasks.count()) // 2
     * ```
     */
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
/**
 * A database with the interface of abstract-level, for the packages of the Level ecosystem.
 * @example
 * ```ts
 * import { HarmonyLevel } from 'harmonydb/level'
 *
 * const level = new HarmonyLevel(db, { prefix: 'level' })
 * await level.put('theme', 'dark')
 * console.log(await level.get('theme')) // dark
 * ```
 */
declare class HarmonyLevel<K = string, V = string> extends AbstractLevel<Uint8Array, K, V> {
    private readonly opens;
    private readonly isOwn;
    private readonly read;
    private source;
    readonly places: Keys;
    /**
     * Wraps a database or a space as a Level database.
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

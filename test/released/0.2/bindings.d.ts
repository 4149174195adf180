/// <reference lib="esnext.disposable" />
import { StandardSchemaV1 } from '@standard-schema/spec';

/**
 * Options and results that calls of keys and of collections have in common. Exported through
 * `types.ts`.
 */
/**
 * How recent a read must be:
 * - `linearizable` (default): sees every write that was acknowledged anywhere before the call.
 * - `bounded`: at most `maxStalenessMs` old.
 * - `session`: sees the writes of this handle, and never an older state than it has seen before.
 * - `local`: the data on this peer, possibly stale. Works without a connection.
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

/** What belongs to rooms in the public interface: joining, members, guests and invitations. */

/**
 * A way for the peers of a room to find each other. BroadcastChannel (tabs) and WebSocket URLs are
 * built in.
 */
interface Signaling {
    connect(room: string, self: string, on: (from: string, message: unknown) => void): Promise<{
        send(to: string | '*', message: unknown): void;
        close(): void;
    }>;
}
/** The part of `RTCConfiguration` that both WebRTC implementations understand. */
interface IceConfiguration {
    iceServers?: {
        urls: string | string[];
        username?: string;
        credential?: string;
    }[];
    iceTransportPolicy?: 'all' | 'relay';
}
interface JoinOptions {
    room: string;
    /**
     * Shared by all members of the room: at least 128 random bits (`generateSecret`), or a pass
     * phrase, which is stretched. It never leaves the peer.
     */
    secret: string;
    /**
     * `ws://` or `wss://` addresses, or your own implementation, which replaces all others. Tabs of
     * one origin also find each other without a server. `[]`: no servers (see `Cluster.adopt`).
     */
    signaling?: string | string[] | Signaling | undefined;
    rtc?: IceConfiguration | undefined;
    /**
     * Node peers that reach each other directly use encrypted TCP, which costs them less than WebRTC.
     * `false` keeps this peer on WebRTC. Browsers always use it.
     */
    tcp?: boolean | undefined;
    /**
     * `server`: this peer is there to stay. While a room has servers, only they vote, so visitors can
     * close their browsers at any time. `harmonydb serve` is one. `voter` prefers this peer where
     * everyone votes; `learner` never votes. Default: `auto`.
     */
    role?: 'auto' | 'server' | 'voter' | 'learner' | undefined;
    /**
     * Sets which peers may vote in the room: `servers` (if there are any) or `everyone`. Default: the
     * room keeps its rule, and a new room has `servers`.
     */
    voters?: 'servers' | 'everyone' | undefined;
    /**
     * Whether this peer may create the room. `auto` (default): only after it has found no other
     * members. `false`: join an existing room only.
     */
    bootstrap?: 'auto' | boolean | undefined;
    /**
     * What to do if both this peer and the room have data. `fail` (default): `ROOM_CONFLICT`.
     * `discard-local`: this peer's data is deleted.
     */
    onConflict?: 'fail' | 'discard-local' | undefined;
    /** Ends a join that is still waiting. The peer then leaves the room. */
    signal?: AbortSignalLike | undefined;
    /** Default: as long as there is progress, and 30 to 60 seconds without. */
    timeoutMs?: number | undefined;
}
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
}
interface GuestInvitation {
    /**
     * The name of the user. The rules see `invite:` and this name as `who.id`. Default: a new one for
     * each invitation.
     */
    sub?: string | undefined;
    /** For the rules, as `who.claims`. Plain JSON, which the user can read. */
    claims?: Readonly<Record<string, unknown>> | undefined;
    /** Default: one day. */
    expiresInMs?: number | undefined;
}
/** A guest with a connection to this peer. */
interface ConnectedGuest extends Who {
    /** How many connections it has: one for each tab. */
    connections: number;
}
/** This handle is a guest (`GuestOptions`). */
interface GuestStatus {
    /** What the rules call this guest: `visitor:` and 32 hexadecimal digits. */
    id: string;
    /** The peer that answers it. */
    host: string;
    /** The version of the rules there. */
    rules: number;
}
type Health = 'solo' | 'ok' | 'electing' | 'no-quorum' | 'left';
interface ClusterStatus {
    health: Health;
    /** This peer's id. */
    self: string;
    clusterId: string;
    room: string | undefined;
    role: 'leader' | 'follower' | 'candidate' | 'learner';
    /** Which peers may vote in this room. `servers`: only those, while there are any. */
    voters: 'servers' | 'everyone';
    leader: string | undefined;
    term: number;
    commitIndex: number;
    appliedIndex: number;
    lastIndex: number;
    /** Committed entries that this peer has yet to apply. */
    lag: number;
    /** Only for guests. */
    guest?: GuestStatus;
}
interface Member {
    id: string;
    role: 'voter' | 'learner';
    state: 'self' | 'connected' | 'connecting' | 'unreachable';
    kind: 'tab' | 'node' | 'unknown';
    /** It joined with `role: 'server'`. False if this peer was never linked to it. */
    server: boolean;
    /**
     * The room cannot write without this member. Losing a tab counts as losing its whole browser.
     */
    essential: boolean;
    leader: boolean;
    self: boolean;
    /**
     * What carries the messages to this member. `browser`: both are tabs of one browser. Undefined
     * without a link.
     */
    link?: 'webrtc' | 'tcp' | 'browser' | undefined;
    rttMs: number | undefined;
    /** The last log entry known to be on this member. Only the leader knows it. */
    matchIndex: number | undefined;
}
/** What `Cluster.recover` could not keep. */
interface Recovered {
    /** The names of spaces whose data only the lost peers had. They do not exist any more. */
    lostSpaces: readonly (readonly KeyPart[])[];
}
interface Cluster {
    /** Joins a room, or creates it. Resolves once this peer is a member and has caught up. */
    join(options: JoinOptions): Promise<void>;
    leave(): Promise<void>;
    /**
     * Connects to the peer with this id over your own connection: an `RTCPeerConnection` (in Node.js
     * that of `@roamhq/wrtc`), a `Peer` of simple-peer, or a `PeerConnection` of node-datachannel.
     * Call it on both sides, before or after `join`, once for each connection.
     */
    adopt(id: string, connection: unknown): Promise<void>;
    status(): ClusterStatus;
    members(): Member[];
    /**
     * Calls the listener now and after every change, until you call the returned function. It also
     * reports members that join, leave, connect or disconnect. A closed tab stays connected while
     * another tab of its browser keeps its vote.
     */
    subscribe(listener: (status: ClusterStatus, members: Member[]) => void): () => void;
    /**
     * Gives a member a vote, replacing another voter if there are no free seats. Works on any peer.
     */
    promote(id: string): Promise<void>;
    /** Removes a member, including one that is gone for good. Works on any peer. */
    remove(id: string): Promise<void>;
    /** Changes which peers may vote in this room, while it runs. Every member can call it. */
    setVoters(voters: 'servers' | 'everyone'): Promise<void>;
    transferLeadership(to?: string): Promise<void>;
    /** Returns a token with which a guest signs in (`GuestOptions.token`). */
    invite(guest?: GuestInvitation): Promise<string>;
    /** The guests whom this peer serves (`harmonydb serve --rules`), in the order of their ids. */
    guests(): ConnectedGuest[];
    /**
     * Blocks a guest, and closes its connections. Takes the id that the rules see. A user with a
     * login can come back with a new token.
     */
    revoke(id: string): Promise<void>;
    /**
     * Use this only after a majority of the voters is lost for good. Starts a new cluster from this
     * peer's data; data that only the lost peers had is gone, and unacknowledged writes may appear.
     * Other survivors then join it with new, empty directories. If the old majority returns, it
     * remains a separate cluster.
     */
    recover(options: {
        confirmDataLoss: true;
    }): Promise<Recovered>;
    /** Programs of the first release expect no result. */
    recover(options: {
        confirmDataLoss: true;
    }): Promise<void>;
    /** Disconnects this peer from all others, or reconnects it, for demonstrations and tests. */
    partition(cut: boolean): void;
}

/** The type of live results. Exported through `types.ts`. */
/**
 * A result that stays up to date. It fits React's `useSyncExternalStore`, and is a Svelte store.
 * All live results of a database always show the same commit.
 */
interface Live<T> {
    /** `undefined` until the first result. */
    readonly current: T | undefined;
    /** What the last run threw. `undefined` after a run that worked. */
    readonly error: unknown;
    /** Resolves with the first result. The same promise each time. */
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

/** The public types of collections: definitions, queries, and what `db.collections` has. */

/** A collection as `open` takes it. Create one with `collection`. */
interface CollectionDefinition<T = unknown, New = unknown, Id = unknown, Q = unknown, R = unknown> {
    readonly schema: StandardSchemaV1;
    readonly key: string;
    readonly indexes?: Readonly<Record<string, unknown>>;
    readonly references?: R;
    readonly version?: number;
    readonly migrate?: (document: Record<string, unknown>, from: number) => unknown;
    /** Exists for the compiler only. */
    readonly of?: {
        readonly document: T;
        readonly insert: New;
        readonly id: Id;
        readonly query: Q;
    };
}
interface CollectionReader<T, Id, Q, Options = ReadOptions> {
    /** Returns the document, or `undefined` if there is none with this id. */
    get(id: Id, options?: Options): Promise<T | undefined>;
    /** Reads all documents from one consistent state, in the order of the ids. */
    getMany(ids: readonly Id[], options?: Options): Promise<(T | undefined)[]>;
    /**
     * Returns the documents that a query selects, from one consistent state, each once. `filter` runs
     * here, on the documents that the index returns; `limit` counts those that pass it.
     */
    find(query?: Q & {
        filter?: (document: T) => boolean;
    }, options?: Options): Promise<T[]>;
    count(query?: Q, options?: Options): Promise<number>;
}
/** With an `idempotencyKey`, choose the id of an inserted document yourself. */
type DocumentWriteOptions = Omit<WriteOptions, 'ifVersion'>;
interface CollectionWriter<T, New, Id, Written, Options> {
    /** Fails with `EXISTS` if there is a document with this id. */
    insert(document: New, options?: Options): Promise<Written>;
    /** Inserts the document, or replaces the one with its id. */
    put(document: New, options?: Options): Promise<Written>;
    /**
     * Changes some fields, or everything with a function, which may run again after a conflict. Fails
     * with `ABSENT` if there is no document with this id.
     */
    update(id: Id, change: Partial<T> | ((document: T) => New), options?: Options): Promise<Written>;
    /** Does nothing if there is no document with this id. */
    delete(id: Id, options?: Options): Promise<void>;
}
interface WrittenDocument<T> extends Committed {
    /** As it was stored, with the defaults of the schema. */
    document: T;
}
interface Collection<T, New, Id, Q> extends CollectionReader<T, Id, Q>, CollectionWriter<T, New, Id, WrittenDocument<T>, DocumentWriteOptions> {
    /** The documents that a query selects, kept up to date. Equal queries share one result. */
    live(query?: Q): Live<readonly T[]>;
    /** The document with this id, or `null`. */
    liveOne(id: Id): Live<T | null>;
    /** How many documents a query selects. */
    liveCount(query?: Q): Live<number>;
}
/**
 * Documents inside a transaction. Its reads see what it has written. The commit waits for writes
 * that were not awaited, and fails if one of them does.
 */
interface TransactionCollection<T, New, Id, Q> extends CollectionReader<T, Id, Q, ReadOptions & LockOption>, CollectionWriter<T, New, Id, T, never> {
}
/** The collections as the function of a live result reads them. */
type CollectionReaders<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, unknown, infer Id, infer Q> ? CollectionReader<T, Id, Q> : never;
};
/** No names: the default of type parameters that map names to something. */
type NoNames = Readonly<Record<never, never>>;
type Collections<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id, infer Q> ? Collection<T, New, Id, Q> : never;
};
type TransactionCollections<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id, infer Q> ? TransactionCollection<T, New, Id, Q> : never;
};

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
    /** Writes everything or nothing, in order. Fails with `CONFLICT` if a check does not hold. */
    batch(ops: readonly Op[], options?: WriteOptions & {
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

/** The state of the cluster as a value with listeners, which components can subscribe to. */

interface ClusterView extends ClusterStatus {
    readonly members: readonly Member[];
}

/** One key as a live result, for the components of all libraries. */

/** The database, or one of its spaces. */
type LiveSource = Pick<KeySpace, 'live'>;

export type { Cluster as C, Key as K, Live as L, ClusterView as a, LiveSource as b };

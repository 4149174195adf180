/// <reference lib="esnext.disposable" />
import { StandardSchemaV1 } from '@standard-schema/spec';

/**
 * The one error type that users see. It is recognised by a brand, not by `instanceof`, which fails
 * across a worker boundary and between two copies of the package in one program.
 */
declare const errorCodes: readonly ['CONFLICT', 'DEADLOCK', 'NO_QUORUM', 'COMMIT_UNKNOWN', 'TIMEOUT', 'ABORTED', 'READ_ONLY', 'SNAPSHOT_TOO_OLD', 'QUOTA', 'STORAGE_LOST', 'CORRUPT', 'LOCKED', 'VALIDATION', 'UNIQUE', 'EXISTS', 'ABSENT', 'TOO_LARGE', 'INVALID_KEY', 'INVALID_VALUE', 'NOT_MEMBER', 'ROOM_CONFLICT', 'UNAUTHORIZED', 'VERSION_MISMATCH', 'REFERENCED', 'REFUSED', 'FORBIDDEN', 'CLOSED'];
type ErrorCode = (typeof errorCodes)[number];
/** What is wrong with a part of a document, in the form that Standard Schema gives it. */
interface Issue {
    readonly message: string;
    /** Names of fields and positions in arrays, from the outside in. Empty: the whole document. */
    readonly path: readonly (string | number)[];
}
interface ErrorDetails {
    /** Can the same call succeed if it is made again unchanged? Default: by the code. */
    readonly retryable?: boolean;
    /** Can the write have been committed nevertheless? Default: only for COMMIT_UNKNOWN. */
    readonly maybeCommitted?: boolean;
    readonly cause?: unknown;
    readonly issues?: readonly Issue[] | undefined;
}
/**
 * Every failure that a user can meet: a `code`, what is known of its effect, and a message that
 * says what to do next.
 */
declare class HarmonyError$1 extends Error {
    readonly name = "HarmonyError";
    readonly code: ErrorCode;
    readonly retryable: boolean;
    readonly maybeCommitted: boolean;
    /** For documents of collections: which fields are wrong, taken or missing. Otherwise empty. */
    readonly issues: readonly Issue[];
    constructor(code: ErrorCode, message: string, details?: ErrorDetails);
    /** For logs: without this, `JSON.stringify` leaves out the message. */
    toJSON(): object;
}
/** True for a HarmonyError of any copy of the package, with this `code` if one is given. */
declare function isHarmonyError(error: unknown, code?: ErrorCode): error is HarmonyError$1;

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

/** The documents that come out of a schema, and those that may go in. */
type Output<S extends StandardSchemaV1> = StandardSchemaV1.InferOutput<S>;
type Input<S extends StandardSchemaV1> = StandardSchemaV1.InferInput<S>;
/**
 * What a column of an index can hold. Values sort by type first: missing (`null`, `undefined` or
 * absent) < bytes < string < number and Date < bigint < boolean.
 */
type Indexable = string | number | bigint | boolean | Date | Uint8Array | null | undefined;
type FieldNames<T> = T extends unknown ? keyof T & string : never;
type Field<T, F> = T extends unknown ? (F extends keyof T ? T[F] : undefined) : never;
/** An array has an entry for each of its elements. */
type Element<V> = V extends Uint8Array ? V : V extends readonly (infer E)[] ? E : V;
/** The fields of a document that an index can have as columns. */
type Column<T> = {
    [F in FieldNames<T>]: Element<Field<T, F>> extends Indexable ? F : never;
}[FieldNames<T>];
type IdColumn<T> = {
    [F in FieldNames<T>]: Field<T, F> extends string | number | bigint | Uint8Array ? F : never;
}[FieldNames<T>];
type IndexDefinition<T> = readonly [Column<T>, ...Column<T>[]] | {
    readonly on: readonly [Column<T>, ...Column<T>[]];
    /**
     * No two documents in the cluster have the same values in these columns. Documents without a
     * value in one of them never collide.
     */
    readonly unique?: boolean;
};
/** The argument of `collection`. */
interface CollectionOptions<S extends StandardSchemaV1, K, I, R> {
    /**
     * Any schema with the Standard Schema interface (zod, valibot, arktype). Documents are validated
     * before they are written, never when they are read.
     */
    readonly schema: S;
    /** The field with the id. */
    readonly key: K;
    /** Lists of columns by name. Queries name the index that they use. */
    readonly indexes?: I;
    /**
     * Columns with ids of documents in other collections, which have to exist and cannot be deleted
     * (`ABSENT`, `REFERENCED`).
     */
    readonly references?: R;
    /**
     * Raise it when code that knows the former schema cannot read the new documents. Older code then
     * gets `VERSION_MISMATCH`. Default: 1.
     */
    readonly version?: number;
    /**
     * Turns a document of an older version into one that the schema accepts. You can declare the type
     * of the old documents: `migrate: (old: { id: string }) => …`.
     */
    migrate?(document: Record<string, unknown>, from: number): Input<S>;
}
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
/** An update validates the whole document again, so a schema has to accept its own output. */
type TakesItsOutput<S extends StandardSchemaV1> = Output<S> extends Input<S> ? unknown : {
    readonly schema: 'this schema must also accept what it puts out: a document is validated again when it is updated';
};
type DefineCollection = <S extends StandardSchemaV1, const K extends IdColumn<Output<S>>, const I extends Readonly<Record<string, IndexDefinition<Output<S>>>> = NoNames, const R extends {
    readonly [F in Column<Output<S>>]?: string;
} = NoNames>(definition: CollectionOptions<S, K, I, R> & TakesItsOutput<S>) => CollectionDefinition<Output<S>, Input<S>, Field<Output<S>, K>, Query<Output<S>, Field<Output<S>, K>, I>, R>;
/** The documents of a definition: `type Todo = Document<typeof todos>`. */
type Document<D> = D extends CollectionDefinition<infer T> ? T : never;
type Columns<D> = D extends {
    readonly on: infer O;
} ? O : D;
/** `null` stands for a missing value, whatever the schema calls it. */
type Sought<V> = undefined extends V ? V | null : V;
type Values<T, C> = C extends readonly [infer H, ...infer R] ? [Sought<Element<Field<T, H>>>, ...Values<T, R>] : [];
interface Between<V> {
    gt?: V;
    gte?: V;
    lt?: V;
    lte?: V;
    startsWith?: Extract<V, string>;
}
interface NoRange {
    gt?: never;
    gte?: never;
    lt?: never;
    lte?: never;
    startsWith?: never;
}
/** Values for the first columns, and at most one range on the next. */
type Places<V extends readonly unknown[], Equal extends readonly unknown[] = []> = V extends readonly [
    infer H,
    ...infer R
] ? (Equal extends readonly [] ? {
    eq?: readonly [];
} & Between<H> : {
    eq: Equal;
} & Between<H>) | Places<R, readonly [...Equal, H]> : {
    eq: Equal;
} & NoRange;
interface Page<T> {
    reverse?: boolean | undefined;
    /** Default: no limit. */
    limit?: number | undefined;
    /** The last document that is shown already. The result continues after it. */
    after?: T | undefined;
}
/**
 * Selects documents by an index, in its order: `eq` has values for the first columns, and a range
 * (`gt`, `gte`, `lt`, `lte`, `startsWith`) may follow on the next one. A range never matches a
 * missing value; `eq: [null]` does. Without `index`, a query runs over the ids.
 */
type Query<T, Id, I> = Page<T> & (({
    index?: undefined;
    eq?: never;
} & Between<Id>) | {
    [N in keyof I & string]: {
        index: N;
    } & Places<Values<T, Columns<I[N]>>>;
}[keyof I & string]);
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
type CollectionDefinitions = Readonly<Record<string, CollectionDefinition>>;
/** References name a collection that is opened, too, and whose ids have the column's type. */
type Referring<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, unknown, unknown, unknown, infer R> ? {
        readonly references?: {
            readonly [F in keyof R]: Target<C, R[F], NonNullable<Element<Field<T, F>>>>;
        };
    } : never;
};
type Target<C, To, V> = To extends keyof C ? C[To] extends CollectionDefinition<unknown, unknown, infer Id> ? V extends Id ? To : never : never : keyof C;
type Collections<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id, infer Q> ? Collection<T, New, Id, Q> : never;
};
type TransactionCollections<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id, infer Q> ? TransactionCollection<T, New, Id, Q> : never;
};

/** `collection`: declares the documents and indexes of a collection. */

/**
 * Declares a collection for `open({ collections })`. Returns its argument: only the compiler learns
 * something here, the types of documents, ids and queries. `open` checks the values.
 */
declare const collection: DefineCollection;

declare const deadlockPolicies: readonly ['detect', 'wound-wait', 'wait-die'];
type DeadlockPolicy = (typeof deadlockPolicies)[number];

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
/** Opens the database as a guest: it reads what the rules of a host allow. */
interface GuestOptions {
    /**
     * The address that `harmonydb serve --rules` prints: `wss://shop.example/guest#hg1_…`. Nothing in
     * it is secret.
     */
    guest: string;
    /**
     * Returns a token of your login, or one of `cluster.invite`. It is called for each connection,
     * so return a fresh one. Without it, the guest is a visitor without a name.
     */
    token?: (() => string | Promise<string>) | undefined;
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

/** The public type of drafts. Exported through `types.ts`. */

/** A call of a mutator. It is kept on this device until it is committed or dismissed. */
interface Draft {
    readonly id: string;
    readonly mutator: string;
    readonly args: unknown;
    readonly state: 'kept' | 'sending' | 'committed' | 'refused';
    /** Why it was refused: the message of what the mutator threw. */
    readonly reason: string | undefined;
    /** Resolves once the draft is on this device's disk. */
    readonly kept: Promise<void>;
    /**
     * Resolves once the draft is committed. Rejects with `REFUSED`, and what the mutator threw as its
     * cause, or with `CLOSED`: then it is sent after the next start.
     */
    readonly committed: Promise<Committed>;
    /** Removes a refused draft from `Database.drafts`. */
    readonly dismiss: () => Promise<void>;
    /**
     * Takes back a draft that waits to be sent: it will not take effect. Fails with `CONFLICT` if it
     * was sent already.
     */
    readonly withdraw: () => Promise<void>;
}

/** What a database reports of itself: its status and its events. */

interface Status {
    storage: {
        /** `memory`, `opfs`, `indexeddb`, or the path of the directory. */
        kind: string;
        logBytes: number;
        keys: number;
        /** Size of keys and values. */
        bytes: number;
        pageBytes: number;
        /** Size of the data file. */
        fileBytes: number;
        /** The part of the data file in use. The rest is reused. */
        usedBytes: number;
        /** Completed checkpoints. Opening the database replays the log from the last one. */
        checkpoints: number;
        durability: 'strict' | 'relaxed';
    };
    /**
     * The page cache. `bytesMax` is `OpenOptions.cacheBytes` rounded to whole pages; `dirtyBytes` are
     * not in the data file yet.
     */
    cache: {
        bytesMax: number;
        bytes: number;
        dirtyBytes: number;
        hits: number;
        misses: number;
        evictions: number;
        writeBacks: number;
        /**
         * Bloom filters of pages outside the cache. Not part of `bytes`; at most an eighth of
         * `bytesMax`.
         */
        filterBytes: number;
        /** Page reads that a Bloom filter avoided, and those it should have avoided. */
        readsSpared: number;
        falsePositives: number;
    };
    /**
     * Reader threads (`OpenOptions.readers`). They decline a read, and leave it to the main thread,
     * if a page is not in memory or a write interferes.
     */
    readers: {
        threads: number;
        answered: number;
        declined: number;
    };
    /** Writer threads (`OpenOptions.writers`), and the changes they applied. */
    writers: {
        threads: number;
        changes: number;
    };
    /**
     * Old states retained for snapshots, transactions and scans, and the disk space they take: up to
     * the size of the data for each, and up to four times that (or 256 MiB) for all. `givenUp` counts
     * those evicted while in use; reading them fails with `SNAPSHOT_TOO_OLD`.
     */
    snapshots: {
        held: number;
        bytes: number;
        givenUp: number;
    };
    /**
     * Past versions (`OpenOptions.history`): the oldest state that `at` can read on this peer, and
     * their size. Undefined if none are kept.
     */
    history: {
        from: string;
        bytes: number;
    } | undefined;
    /**
     * Transactions of this handle. `committed` includes prepared ones; `aborted` counts every failed
     * attempt; `retried` counts attempts after the first.
     */
    transactions: {
        active: number;
        committed: number;
        aborted: number;
        retried: number;
    };
    /**
     * The replicated log holds entries `firstIndex` to `lastIndex`; older ones are only in the data
     * file. `receivedBytes` shows the progress of a snapshot that this peer is receiving, and is
     * otherwise undefined.
     */
    log: {
        firstIndex: number;
        lastIndex: number;
        cachedBytes: number;
        syncs: number;
        records: number;
        receivedBytes: number | undefined;
    };
    /** Ids of peers from closed tabs that this tab keeps running (`OpenOptions.adopt`). */
    adopted: readonly string[];
    queues: {
        pendingWrites: number;
        pendingReads: number;
        bytes: number;
        bytesMax: number;
    };
    /**
     * Locks of all transactions of the cluster, if this peer is the leader: `spans` held or
     * requested, `waiting` requests, and totals since it became leader.
     */
    locks: {
        spans: number;
        waiting: number;
        granted: number;
        waited: number;
        deadlocks: number;
        wounds: number;
        deaths: number;
    };
    /**
     * Undecided prepared transactions of the whole database, as far as this peer knows. The limit is
     * 1,024 transactions with 65,536 keys, 1,024 ranges and 32 MiB.
     */
    prepared: {
        transactions: number;
        keys: number;
        bytes: number;
    };
    frames: {
        sent: number;
        received: number;
        bytesSent: number;
        bytesReceived: number;
        bytesInFlight: number;
    };
    /** The spaces that exist (`Database.space`). The numbers above include them. */
    spaces: readonly SpaceStatus[];
}
interface SpaceStatus {
    name: readonly KeyPart[];
    health: 'ok' | 'electing' | 'no-quorum';
    leader: string | undefined;
    appliedIndex: number;
    keys: number;
    /** Size of keys and values. */
    bytes: number;
}
type DatabaseEvent = {
    type: 'opened';
    storage: string;
}
/** The data moved here from another kind of browser storage. */
 | {
    type: 'moved';
    from: string;
    to: string;
}
/** What recovery found and repaired, for example an incomplete write at the end of the log. */
 | {
    type: 'repaired';
    message: string;
}
/**
 * The peer has paused and will resume by itself; `repaired` reports when. Watches and snapshots
 * end. `QUOTA`: the disk is full. Until there is space, only `local` reads work. `CORRUPT`: its
 * files are damaged, but other peers have the data. It keeps the damaged files and rejoins as a
 * new member.
 */
 | {
    type: 'paused';
    code: 'QUOTA' | 'CORRUPT';
    message: string;
}
/** This peer was too far behind and received a snapshot, up to log entry `index`. */
 | {
    type: 'snapshot';
    index: number;
}
/**
 * The snapshot from the leader was damaged. This peer keeps its data and asks again after 30
 * seconds, or asks another leader.
 */
 | {
    type: 'snapshotRefused';
    message: string;
}
/**
 * Browsers: this tab now runs the peer of a closed tab, so that its vote is not lost
 * (`OpenOptions.adopt`).
 */
 | {
    type: 'adopted';
    id: string;
}
/**
 * This tab has stopped running an adopted peer, and why: its tab is back, or its vote is no
 * longer needed.
 */
 | {
    type: 'returned';
    id: string;
    message: string;
} | {
    type: 'role';
    role: ClusterStatus['role'];
    term: number;
} | {
    type: 'health';
    health: Health;
} | {
    type: 'member';
    id: string;
    change: 'joined' | 'left' | 'promoted' | 'demoted' | 'connected' | 'disconnected';
} | {
    type: 'link';
    id: string;
    message: string;
}
/**
 * A new `unique` index could not be completed: these two documents have the same values. Change
 * one of them. The next `open` tries again.
 */
 | {
    type: 'duplicate';
    collection: string;
    index: string;
    ids: readonly [unknown, unknown];
}
/**
 * Newer code has changed the schema of this collection, so calls fail with `VERSION_MISMATCH`.
 * Ask the user to reload.
 */
 | {
    type: 'outdated';
    collection: string;
} | {
    type: 'signaling';
    state: 'open' | 'down';
    message: string;
} | {
    type: 'error';
    error: HarmonyError$1;
};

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
/** A range of a space. Default: of the database itself. */
type SpaceRange = Range & {
    readonly space?: KeySpace;
};
/**
 * `since`: a version for each range, in the same order: `versions` of an earlier batch.
 * `whole`: delivers all watched parts of a transaction together.
 */
interface WatchAllOptions {
    since?: readonly string[] | undefined;
    whole?: boolean | undefined;
    signal?: AbortSignalLike | undefined;
}
/** What one commit changed in the watched ranges of one space. `version` is that of this space. */
interface SpaceBatch<V = unknown> extends WatchBatch<V> {
    /** The object that the range named, or the database. */
    space: KeySpace;
    /** Pass them as `since` to continue after this batch, or after those that came with it. */
    versions: readonly string[];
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
/**
 * A part of the database with a log and a leader of its own, so that it works while another part is
 * busy. It exists from its first write until `drop`.
 */
interface Space<C = NoNames> extends KeySpace<C> {
    readonly name: readonly KeyPart[];
    /**
     * Deletes the space and everything in it. Does nothing if it does not exist. A later write
     * creates a new, empty space with this name.
     */
    drop(options?: CallOptions): Promise<void>;
}
interface Database<C = NoNames, M = NoNames> extends KeySpace<C>, AsyncDisposable {
    /**
     * The space with this name, a key of up to 1,000 bytes. Its first write creates it; until then,
     * reads find nothing. There can be 64 spaces. Use one only for data that needs a log of its own:
     * see `docs/spaces.md`.
     */
    space(name: Key): Space<C>;
    /** All spaces that exist, in the order of their names. */
    spaces(options?: CallOptions): Promise<Space<C>[]>;
    /**
     * Watches ranges in several spaces, each as `watch` does. Between spaces there is no order. With
     * `whole`, it yields lists: one commit, or all watched parts of a transaction.
     */
    watchAll<V = unknown>(ranges: readonly SpaceRange[], options: WatchAllOptions & {
        whole: true;
    }): AsyncIterableIterator<SpaceBatch<V>[]>;
    watchAll<V = unknown>(ranges: readonly SpaceRange[], options?: WatchAllOptions & {
        whole?: false;
    }): AsyncIterableIterator<SpaceBatch<V>>;
    readonly cluster: Cluster;
    /**
     * Calls a mutator now or, without a quorum, as soon as there is one. The call survives restarts
     * and takes effect once. Needs `OpenOptions.mutators`.
     */
    readonly mutate: Mutate<M>;
    /** The drafts of this device: undecided and refused ones, in order. */
    readonly drafts: Live<readonly Draft[]>;
    /**
     * The draft that a document in a live result comes from, if it is not committed yet: for example
     * to draw it dashed.
     */
    draftOf(document: unknown): Draft | undefined;
    status(): Status;
    /**
     * Returns the disk space of deleted data to the operating system. Without it, the database reuses
     * that space itself. Reads and writes continue meanwhile. The result counts the data file, not
     * the log.
     */
    compact(): Promise<{
        bytesBefore: number;
        bytesAfter: number;
    }>;
    close(): Promise<void>;
}
/**
 * A named function that changes the database: see `OpenOptions.mutators`. It reads and writes only
 * through `tx`, and may run several times. What it throws refuses the draft. For guests, the host
 * runs the function of the same name in its rules (`Rules.calls`).
 */
type Mutator<A = never, C = NoNames> = (tx: Transaction<C>, args: A) => unknown;
/** @typeParam M The type of each mutator's argument, by name. */
type Mutators<M, C = NoNames> = {
    readonly [Name in keyof M]: Mutator<M[Name], C>;
};
type Mutate<M> = {
    readonly [Name in keyof M]: (...args: Arguments<M[Name]>) => Draft;
};
type Arguments<A> = unknown extends A ? [] : [args: A];
/**
 * A `CryptoKey` of WebCrypto, as far as it is looked at. Not every project has the type of that
 * name.
 */
interface EncryptionKey {
    readonly algorithm: {
        readonly name: string;
    };
    readonly usages: readonly string[];
}
interface OpenOptions<C extends CollectionDefinitions = CollectionDefinitions, M = Readonly<Record<string, never>>> {
    name: string;
    /** Documents with a schema and indexes, by name: `db.collections.NAME`. */
    collections?: (C & Referring<C>) | undefined;
    /**
     * Browsers: `auto` uses the origin private file system where it works, otherwise IndexedDB.
     * Existing data moves to the storage you choose. Node.js: `auto` uses the directory
     * `<name>.harmony`; `{ dir }` names another. `memory`: nothing is stored.
     */
    storage?: 'auto' | 'opfs' | 'indexeddb' | 'memory' | {
        dir: string;
    } | undefined;
    /**
     * Browsers: where the database runs. `auto`: in a dedicated worker. `false`: on this thread. A
     * function: in the worker that it returns, for bundlers and strict content security policies.
     */
    worker?: 'auto' | false | (() => unknown) | undefined;
    /**
     * The most memory for the page cache in bytes, at least 1 MiB. The data may be much larger.
     * Default in Node.js: an eighth of the memory of the machine or container, from 64 MiB to 1 GiB.
     * Browsers: 32 to 256 MiB.
     */
    cacheBytes?: number | undefined;
    /** Shown by `status`. This version syncs every write before acknowledging it, in both modes. */
    durability?: 'strict' | 'relaxed' | undefined;
    /**
     * Browsers: keeps the peers of closed or crashed tabs of this browser profile running in this tab
     * while it is in their room. A tab that reopens gets its storage back. Default: true.
     */
    adopt?: boolean | undefined;
    /**
     * Browsers: asks for persistent storage, which the browser does not evict when space runs out.
     * Default: true, except in Firefox, which would show a permission prompt. There, call
     * `navigator.storage.persist()` when your users will expect it.
     */
    persist?: boolean | undefined;
    /**
     * Node.js: threads for large `getMany` calls and long scans of cached data, 0 to 16. Default: 0.
     * They share the page cache; each takes a few more megabytes.
     */
    readers?: number | undefined;
    /**
     * Node.js: threads that help with batches of 4,000 or more changes, 0 to 16. Default: 0. Worth
     * trying if such batches are frequent and cores are idle. If one crashes during a batch, the
     * database stops with `STORAGE_LOST`; open it again. They do not help in a database with
     * `history`.
     */
    writers?: number | undefined;
    /**
     * Keeps past versions on this peer, for `at` and `history`, in up to `bytes` of disk space
     * (default: 256 MiB, at least 1 MiB). The oldest are deleted first. Opening a database without
     * this option deletes them all.
     */
    history?: {
        readonly bytes?: number | undefined;
    } | undefined;
    /**
     * Lets the leader answer linearizable reads without asking the other voters, for a fraction of a
     * second after hearing from them. Correct as long as no voter's clock runs more than `driftMax`
     * times as fast as the leader's (1 to 4, default 2). Default: false, which trusts no clock.
     */
    leaseReads?: boolean | {
        readonly driftMax?: number | undefined;
    } | undefined;
    /**
     * Encrypts what this peer stores. A `CryptoKey` for HKDF, made from 32 random bytes or more:
     * `crypto.subtle.importKey('raw', secret, 'HKDF', false, ['deriveBits'])`. The database opens
     * only with the same key again. Other members of a room do not need it.
     */
    encryptionKey?: EncryptionKey | undefined;
    /** Joins a room, or reads from one as a guest. */
    cluster?: JoinOptions | GuestOptions | undefined;
    /**
     * Functions for `Database.mutate`, by name. A name keeps its meaning as long as any device may
     * have drafts with it. With mutators, a new peer waits for its room (`cluster`) instead of
     * creating one, unless `bootstrap` is `true`.
     */
    mutators?: Mutators<M, C> | undefined;
    /** Called for each event, the first ones before `open` resolves. */
    onEvent?: ((event: DatabaseEvent) => void) | undefined;
}

/** Limits that applications can import. A page that only reads them loads nothing else. */
/** For an encoded key. */
declare const keyBytesMax = 2048;
/** For an encoded value. */
declare const valueBytesMax: number;
/** For the keys of one `getMany`. */
declare const getManyKeysMax = 10000;
/**
 * For the operations of a batch or transaction, and for the keys and ranges that a transaction
 * reads.
 */
declare const batchOpsMax = 10000;
/** For the encoded keys and values of a batch or transaction. The largest single write fits. */
declare const batchBytesMax: number;

/** All of them are positive numbers. Behind a reverse proxy all guests share one address. */
interface GuestLimits {
    /** Requests of one guest, on average and in a burst. */
    readonly requestsPerSecond: number;
    readonly requestsBurst: number;
    /** Size of a message of a guest. */
    readonly messageBytes: number;
    /** What is sent to one guest, on average and in a burst. */
    readonly bytesPerSecond: number;
    readonly bytesBurst: number;
    /** Writes of one guest, on average and in a burst. */
    readonly writesPerSecond: number;
    readonly writesBurst: number;
    /** Size of a value that a guest writes. */
    readonly valueBytes: number;
    readonly bytesPerDay: number;
    readonly watches: number;
    /** Snapshots that one guest holds at a time, and for how long. */
    readonly snapshots: number;
    readonly snapshotMs: number;
    /** Reads of a rule, and its time. */
    readonly ruleReads: number;
    readonly ruleMs: number;
    readonly links: number;
    readonly linksPerAddress: number;
    readonly handshakesPerSecond: number;
    /** Memory for the messages of all guests. */
    readonly memoryBytes: number;
    /** Writes of all guests at a time. */
    readonly writesInFlight: number;
    /** How long guests may keep the event loop busy before members have their turn. */
    readonly turnMs: number;
}

/** The rules of an app for its guests, as `rules.js` exports them. */

/** An operation that a guest asks for. */
interface Change {
    readonly type: 'put' | 'delete';
    /** For a document: its id. */
    readonly key: readonly KeyPart[];
    /** `undefined` for a deletion. A document is valid. */
    readonly value: unknown;
    /** The document before the write, if there is one. Only for documents. */
    readonly before?: unknown;
    /** The name of the document's collection. Only for documents. */
    readonly collection?: string;
    /** All operations of the same write. */
    readonly all: readonly Omit<Change, 'all'>[];
}
/** Reads the state before the write. */
interface RuleRead extends Reader {
    /** The value after the write. */
    after<V = unknown>(key: Key): Promise<V | undefined>;
}
interface WriteRule {
    /** Of all rules whose prefix a key has, the one with the longest prefix decides. */
    readonly prefix?: Key;
    /** In place of `prefix`: the rule decides about the documents of this collection. */
    readonly collection?: string;
    /**
     * Returns `true` to allow the change, or the reason against it. What it reads must still be so
     * when the write takes effect; otherwise it runs again.
     */
    readonly allow: (who: Who, change: Change, read: RuleRead) => unknown;
}
/**
 * Documents that a guest may read, by collection: `true` for all of them, or the first values of an
 * index, such as `{ orders: { byOwner: [who.id] } }`.
 */
type ReadScope = Readonly<Record<string, true | Readonly<Record<string, readonly unknown[]>>>>;
type Readable = readonly (Key | ReadScope)[] | ReadScope;
/** A login server whose tokens (JWT) are accepted. */
interface Login {
    /** `iss` of its tokens. */
    readonly issuer: string;
    /** `aud` of its tokens. */
    readonly audience: string;
    /** The address of its keys (JWKS), or the keys. */
    readonly jwks: string | {
        readonly keys: readonly object[];
    };
}
interface Rules {
    /** A positive whole number. Increase it with each change of the rules. */
    readonly version: number;
    /**
     * Returns the key prefixes that this guest may read, at most 256, and documents (`ReadScope`).
     * Everything else is closed. What it reads with `read` is watched: when that changes, it runs
     * again.
     */
    readonly read?: (who: Who, read: Reader) => Readable | Promise<Readable>;
    /** By name. What no rule allows is forbidden. */
    readonly write?: Readonly<Record<string, WriteRule>>;
    /** The collections of the app that guests use, or the functions in `calls`. */
    readonly collections?: CollectionDefinitions;
    /**
     * Functions that guests may call, by name: the `mutators` of the page. The host runs each as a
     * transaction, in which `tx.who` is the caller. It may read and write everything, so it has to
     * check what the caller may do. What it throws is told to the caller.
     */
    readonly calls?: object;
    /** By name, which begins the ids of their users. */
    readonly logins?: Readonly<Record<string, Login>>;
    /**
     * For tokens of other kinds, in the place of `logins`. Their users are called `token:` and `sub`.
     */
    readonly authenticate?: (token: string) => Promise<{
        readonly sub: string;
        readonly claims?: Readonly<Record<string, unknown>>;
        readonly expiresMs: number;
    }>;
    readonly guests?: {
        readonly limits?: Partial<GuestLimits>;
    };
}
/** @typeParam M The type of each function's argument, by name. */
type TypedRules<C extends CollectionDefinitions, M> = Omit<Rules, 'collections' | 'calls'> & {
    readonly collections?: C & Referring<C>;
    readonly calls?: Mutators<M, C>;
};
/**
 * Checks the rules that `harmonydb serve --rules FILE` loads, and types them.
 * @throws VALIDATION
 */
declare const defineRules: <const C extends CollectionDefinitions = NoNames, M = NoNames>(rules: TypedRules<C, M>) => Rules;

/**
 * The signalling server introduces the peers of a room to each other; afterwards they do not need
 * it. Wire: `network/signal-wire.ts`.
 *
 * It holds no secrets and authenticates no one: any client that knows a room's name can listen and
 * send in it, from any web page (the Origin header is ignored). Peers prove to each other over
 * their channel that they know the room's secret, bound to both certificates, so neither a stranger
 * nor this server can join or intercept. The server has to stay available:
 * - A frame has at most 64 KiB, and Node limits the head of a request.
 * - The numbers of connections and rooms are limited, and so are the connections of a room and of
 *   an address.
 * - A client is disconnected if it sends frames above its rate, has 1 MiB of unread backlog, or
 *   misses two pings.
 * - No input makes it throw: every socket has an error listener, and every frame goes through a
 *   total decoder.
 *
 * An id may be connected several times, because a peer may reconnect before its old socket has
 * timed out. Each connection gets what is sent to the id.
 */

interface SignalingLimits {
    /** Connections in total; further ones get HTTP 503. Default 10,000. */
    readonly connectionsMax?: number;
    /** Connections in one room; further ones are closed with 4409. Default 256. */
    readonly connectionsPerRoomMax?: number;
    /**
     * Connections from one address, or one /64 network in IPv6; further ones get HTTP 429. Default
     * 1,024. Many tabs may share an address, and all clients behind a reverse proxy do: then raise it
     * to `connectionsMax`.
     */
    readonly connectionsPerAddressMax?: number;
    /**
     * Frames that one connection may send in a burst, and per second on average. Defaults 2,000 and
     * 200.
     */
    readonly framesBurstMax?: number;
    readonly framesPerSecondMax?: number;
    /** Unread bytes that may wait for one connection. Default 1 MiB. */
    readonly backlogBytesMax?: number;
}
interface SignalingOptions extends SignalingLimits {
    /** The path to serve. Default '/signal'. */
    readonly path?: string;
    /** Default 15,000; tests take less. */
    readonly heartbeatIntervalMs?: number;
}
interface SignalingStats {
    readonly connections: number;
    readonly rooms: number;
    readonly framesRelayed: number;
    /** Connections that were refused or closed by the server: malformed, too slow, over a limit. */
    readonly refused: number;
}
interface SignalingServerOptions extends SignalingOptions {
    /** 0 takes any free port. */
    readonly port: number;
    /** Default '127.0.0.1'; '::' or '0.0.0.0' for all interfaces. */
    readonly host?: string;
}
interface SignalingServer {
    readonly port: number;
    /** The address for clients: ws://host:port. */
    readonly url: string;
    stats(): SignalingStats;
    close(): Promise<void>;
}

interface Verdict {
    /** For a document: its id. */
    readonly key: readonly KeyPart[];
    readonly collection?: string;
    readonly allowed: boolean;
    /** The rule that has decided. Undefined: there is none for this key. */
    readonly rule: string | undefined;
    /** Why it is not allowed. */
    readonly reason: string | undefined;
    /** The keys and ranges that the rule has read. */
    readonly reads: readonly (Key | Range)[];
}

/** `testRules`: tries out the rules for guests on a database in memory, in the tests of an app. */

interface RulesTest {
    /** The id that the rules see, or also the claims of its token. */
    readonly who: string | Who;
    /** What there is before the write. */
    readonly state?: Iterable<readonly [key: Key, value: unknown]>;
    readonly write: Op | readonly Op[];
}
interface RulesResult {
    readonly allowed: boolean;
    /** Of the first operation that is refused: the rule, and its reason. */
    readonly rule: string | undefined;
    readonly reason: string | undefined;
    /** One for each operation. */
    readonly verdicts: readonly Verdict[];
}
/** @throws What a rule throws. */
declare function testRules(rules: Rules, { who, state, write }: RulesTest): Promise<RulesResult>;

/**
 * `open` in Node: assembles a peer from a directory (or memory), native WebRTC and WebSocket
 * signalling, in this process.
 *
 * The two native packages are optional dependencies, loaded on first use: a database in memory
 * without a room needs neither, and a browser project that cannot install them still installs
 * HarmonyDB. Without one of them, the feature that needs it fails with VALIDATION and names the
 * package to install.
 *
 * An open database does not keep the process running; pending calls and a room do
 * (`keep-alive.ts`).
 *
 * Caveat: WebRTC works only on the main thread. In `worker_threads` a database cannot join a room.
 */

/**
 * Opens the database of this name in this process. By default it is durable, in `./<name>.harmony`,
 * and in no room.
 * @throws HarmonyError LOCKED (another process has the directory open), CORRUPT, VERSION_MISMATCH,
 *   QUOTA, STORAGE_LOST, VALIDATION, UNAUTHORIZED (an encrypted database, and not its key).
 */
declare function open<const C extends CollectionDefinitions = NoNames, M = NoNames>(nameOrOptions: string | OpenOptions<C, M>): Promise<Database<C, M>>;

/**
 * What `import 'harmonydb'` provides in Node: the public API and this platform's `open`. Importing
 * it loads no native module.
 */

/**
 * Starts a stand-alone signalling server. `GET /` returns its statistics, for health checks.
 * @throws HarmonyError LOCKED if the port is in use, VALIDATION if the address cannot be used.
 */
declare function startSignalingServer(options: SignalingServerOptions): Promise<SignalingServer>;
/** A new secret for a room: 130 random bits as text. Share it only with those who may join. */
declare const generateSecret: () => string;
/**
 * The type of thrown errors. Recognise them with `isHarmonyError`: `instanceof` fails across
 * workers and copies of the package.
 */
type HarmonyError = HarmonyError$1;

export { type AbortSignalLike, type CallOptions, type Change, type Check, type Cluster, type ClusterStatus, type Collection, type CollectionDefinition, type CollectionDefinitions, type CollectionOptions, type CollectionReader, type CollectionReaders, type CollectionWriter, type Collections, type Column, type Committed, type ConnectedGuest, type Consistency, type Database, type DatabaseEvent, type DecideOptions, type Document, type DocumentWriteOptions, type Draft, type EncryptionKey, type Entry, type ErrorCode, type ExportOptions, type ExportStream, type GuestInvitation, type GuestLimits, type GuestOptions, type GuestStatus, type HarmonyError, type Health, type IceConfiguration, type ImportOptions, type ImportProgress, type ImportSource, type IndexDefinition, type Indexable, type Isolation, type Issue, type JoinOptions, type Key, type KeyPart, type KeySpace, type Live, type LiveState, type Login, type Member, type Mutate, type Mutator, type Mutators, type NoNames, type Op, type OpenOptions, type OpenTransaction, type OwnBytes, type Page, type PastVersion, type PrepareOptions, type Prepared, type PreparedTransaction, type PreparedTransactions, type Query, type Range, type ReadOptions, type Reader, type Recovered, type Referring, type RuleRead, type Rules, type RulesResult, type RulesTest, type Scan, type ScanOptions, type Signaling, type SignalingLimits, type SignalingServer, type SignalingServerOptions, type SignalingStats, type Snapshot, type Space, type SpaceBatch, type SpaceRange, type SpaceStatus, type Status, type Transaction, type TransactionCollection, type TransactionCollections, type TransactionOptions, type WatchAllOptions, type WatchBatch, type WatchEvent, type WatchOptions, type Who, type WriteOptions, type WriteRule, type WrittenDocument, batchBytesMax, batchOpsMax, collection, defineRules, generateSecret, getManyKeysMax, isHarmonyError, keyBytesMax, open, startSignalingServer, testRules, valueBytesMax };

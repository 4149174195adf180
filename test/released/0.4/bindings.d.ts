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
interface Bounds {
    min?: number | bigint | undefined;
    max?: number | bigint | undefined;
}
interface AddOptions extends WriteOptions, Bounds {
}
/** An addition in a batch. */
interface AddOp extends Bounds {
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

/** What `cluster.diagnose()` and `harmonydb doctor` report. */
/** In the order in which a connection passes them. */
type DiagnosisStep = 'address' | 'tls' | 'upgrade' | 'relay' | 'members' | 'secret' | 'version' | 'link' | 'udp' | 'candidates';
interface DiagnosisCheck {
    readonly step: DiagnosisStep;
    /** `warning`: the room works, but by a worse way than it could. */
    readonly result: 'ok' | 'warning' | 'failed';
    /** The address of a server, or the id of a peer. Absent if it is about this peer. */
    readonly subject?: string;
    /** What was seen. */
    readonly message: string;
    /** What to change. Absent if the result is `ok`. */
    readonly advice?: string;
}
interface Diagnosis {
    /** No check has failed. */
    readonly ok: boolean;
    readonly checks: readonly DiagnosisCheck[];
}

/**
 * The one error type that users see. It is recognised by a brand, not by `instanceof`, which fails
 * across a worker boundary and between two copies of the package in one program.
 */

declare const errorCodes: readonly ['CONFLICT', 'DEADLOCK', 'NO_QUORUM', 'COMMIT_UNKNOWN', 'TIMEOUT', 'ABORTED', 'READ_ONLY', 'SNAPSHOT_TOO_OLD', 'QUOTA', 'STORAGE_LOST', 'CORRUPT', 'LOCKED', 'VALIDATION', 'UNIQUE', 'EXISTS', 'ABSENT', 'TOO_LARGE', 'INVALID_KEY', 'INVALID_VALUE', 'NOT_MEMBER', 'ROOM_CONFLICT', 'UNAUTHORIZED', 'VERSION_MISMATCH', 'REFERENCED', 'REFUSED', 'FORBIDDEN', 'CLOSED', 'BOUND'];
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
    /**
     * Why the app has refused this, in its own words: the text that a rule has returned, or a call
     * has thrown. For a draft, it is `Draft.reason`. Show `error.reason ?? error.message`.
     */
    readonly reason?: string;
    constructor(code: ErrorCode, message: string, details?: ErrorDetails);
    /** For logs: without this, `JSON.stringify` leaves out the message. */
    toJSON(): object;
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
/**
 * Nostr relays of your choice, by their `wss://` addresses: short for addresses that start with
 * `nostr+`. They only introduce peers, which then need WebRTC.
 */
interface NostrRelays {
    nostr: string | string[];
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
     * `ws://` or `wss://` addresses, Nostr relays (`nostr+wss://`), or your own implementation, which
     * replaces all others. Tabs of one origin also find each other without a server. `[]`: no servers
     * (see `Cluster.adopt`).
     */
    signaling?: string | string[] | NostrRelays | Signaling | undefined;
    rtc?: IceConfiguration | undefined;
    /**
     * Node peers that reach each other directly use encrypted TCP, which costs them less than WebRTC.
     * `false` keeps this peer on WebRTC: its links use neither TCP nor the signalling server.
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
    /** As `OpenOptions.levelMax`, while this peer is in the room. The lower one counts. */
    levelMax?: number | undefined;
    /**
     * Whether this peer may create the room. `auto` (default): only after it has found no other
     * members. `false`: join an existing room only.
     */
    bootstrap?: 'auto' | boolean | undefined;
    /**
     * What to do if both this peer and the room have data. `fail` (default): `ROOM_CONFLICT`.
     * `discard-local`: this peer's data is deleted. `merge`: what the room lacks is added to it, and
     * what differs becomes a conflict (`Cluster.conflicts`).
     */
    onConflict?: 'fail' | 'discard-local' | 'merge' | undefined;
    /** Ends a join that is still waiting. The peer then leaves the room. */
    signal?: AbortSignalLike | undefined;
    /** Default: as long as there is progress, and 30 to 60 seconds without. */
    timeoutMs?: number | undefined;
}
/** The options of a join by link. The store remembers `rtc`, `tcp` and `role` with the link. */
type LinkOptions = Pick<JoinOptions, 'rtc' | 'tcp' | 'role' | 'onConflict' | 'signal' | 'timeoutMs'>;
interface LinkJoinOptions extends LinkOptions {
    /** From `Cluster.share`. A URL that has the link as its fragment will do, too. */
    link: string;
}
interface ShareOptions extends Pick<JoinOptions, 'rtc' | 'tcp' | 'role'> {
    /**
     * Where the devices find each other: the addresses that `signaling` takes. They become part of
     * the link. In a page it can be a path, such as `/signal`. Needed unless this peer is in a room
     * already.
     */
    via?: Exclude<JoinOptions['signaling'], Signaling>;
    /**
     * The signalling server keeps the encrypted log, so that any one device can commit. This call
     * needs no network for that: see `ClusterStatus.witness`. Default: the room stays as it is.
     */
    witness?: boolean | undefined;
}
/** An entry or a document of this peer that a merge has not added to the room. */
interface MergeConflict {
    /** The name of its space. Undefined: the database itself. */
    space: readonly KeyPart[] | undefined;
    /** Only for an entry. */
    key?: readonly KeyPart[];
    /** Only for a document, as is `id`. */
    collection?: string;
    id?: unknown;
    /** Only for a timer, which a member with a login cannot bring along: its id. */
    timer?: string;
    /** The value or the document, as this peer had it. */
    value: unknown;
    /**
     * `EXISTS`: the room has another one under this key or id. Otherwise the code with which the room
     * has refused it, such as `UNIQUE`.
     */
    code: ErrorCode;
    message: string;
    /** Deletes the conflict from this device. */
    dismiss(): Promise<void>;
}
/** The result of a join with `onConflict: 'merge'`. */
interface Merged {
    /** The first 1,000 conflicts that are not dismissed, or fewer if they take more than 16 MiB. */
    conflicts: MergeConflict[];
    /** `Cluster.conflicts` lists more than these. */
    hasMore: boolean;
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
    /** The name of the room that a guest is in. */
    readonly room?: string;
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
/** What the rule `access` makes of a user. A member has a copy of the room. `false`: no access. */
type Access = 'member' | 'guest' | false;
type Health = 'solo' | 'ok' | 'electing' | 'no-quorum' | 'left';
interface ClusterStatus {
    health: Health;
    /**
     * The voters that this peer cannot reach, while `health` is `no-quorum`. Otherwise undefined, as
     * it is for the users of a host. Empty if the cause is another, such as a full disk.
     *
     * `lastSeenMs` is a time like `Date.now()`, since which this peer has not seen the voter. For a
     * voter that it has not seen since the database was opened, it is the time of that opening.
     */
    waitingFor?: readonly {
        readonly id: string;
        readonly lastSeenMs: number;
    }[];
    /** What the rules of a host make of this user. Undefined for a peer. */
    access?: Access;
    /** This peer's id. */
    self: string;
    clusterId: string;
    room: string | undefined;
    role: 'leader' | 'follower' | 'candidate' | 'learner';
    /** Which peers may vote in this room. `servers`: only those, while there are any. */
    voters: 'servers' | 'everyone';
    /**
     * Which formats the room uses. Only versions of HarmonyDB that support this level can be members,
     * or open the store. It never falls. Undefined for a guest.
     */
    level?: number;
    /**
     * Only in a room with a witness. `ok`: it has all data, so this device may go. `lost`: it lacks
     * commits that this device has.
     */
    witness?: 'joining' | 'ok' | 'unreachable' | 'full' | 'refused' | 'lost';
    leader: string | undefined;
    term: number;
    commitIndex: number;
    appliedIndex: number;
    lastIndex: number;
    /** Committed entries that this peer has yet to apply. */
    lag: number;
    /**
     * Only during a merge, when reads may lack a part of this peer's former data. `waiting`: they are
     * put aside until it is a member.
     */
    merge?: 'waiting' | 'adding';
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
     * What carries the messages to this member. `browser`: both are tabs of one browser. `relay`: the
     * signalling server passes them on. `websocket`: one of the two is that server. Undefined without
     * a link, and until the link's first attempt at WebRTC has ended.
     */
    link?: 'webrtc' | 'tcp' | 'browser' | 'relay' | 'websocket' | undefined;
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
    /**
     * Returns the link with which other devices join this database. Outside a room, it creates one
     * with the data that are here. The link contains the secret: its holder may read and write all.
     */
    share(options?: ShareOptions): Promise<string>;
    /** Joins, adds this peer's data to those of the room, and returns what could not be added. */
    join(link: string, options: LinkOptions & {
        onConflict: 'merge';
    }): Promise<Merged>;
    join(options: (JoinOptions | LinkJoinOptions) & {
        onConflict: 'merge';
    }): Promise<Merged>;
    /**
     * Joins the room of a link, and never creates one. The database remembers the link, and returns
     * to the room whenever it is opened, until `leave`.
     */
    join(link: string, options?: LinkOptions): Promise<void>;
    join(options: LinkJoinOptions): Promise<void>;
    /** Joins a room, or creates it. Resolves once this peer is a member and has caught up. */
    join(options: JoinOptions): Promise<void>;
    /** Leaves the room, and forgets its link. The data stay here. */
    leave(): Promise<void>;
    /** Lists what merges have left on this device, until it is dismissed. */
    conflicts(): AsyncIterableIterator<MergeConflict, undefined, undefined>;
    /**
     * Connects to the peer with this id over your own connection: an `RTCPeerConnection` (in Node.js
     * that of `@roamhq/wrtc`), a `Peer` of simple-peer, or a `PeerConnection` of node-datachannel.
     * Call it on both sides, before or after `join`, once for each connection.
     */
    adopt(id: string, connection: unknown): Promise<void>;
    status(): ClusterStatus;
    members(): Member[];
    /**
     * Tests each step of connecting, and says which one fails and what to change. It is about the
     * latest `join`, also one that has failed or still waits. It takes a few seconds at most where
     * the servers answer, and changes nothing.
     */
    diagnose(): Promise<Diagnosis>;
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
    /**
     * Moves the votes of the room to the witness of its signalling server, or back to its devices.
     * Resolves when that is complete. The link stays the same.
     */
    setWitness(witness: boolean): Promise<void>;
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
     * Other survivors then join it with `onConflict: 'merge'`. If the old majority returns, it
     * remains a separate cluster.
     */
    recover(options: {
        confirmDataLoss: true;
    }): Promise<Recovered>;
    /** Programs of release 0.1 expect no result. */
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

/** The public types of drafts. Exported through `types.ts`. */

/** Why a draft is refused. */
interface DraftRefusal {
    /** That of the database's error, such as `BOUND`. `REFUSED` if the mutator threw its own. */
    readonly code: ErrorCode;
    readonly reason: string;
}
/** A call of a mutator. It is kept on this device until it is committed or dismissed. */
interface Draft<Returned = {
    result?: unknown;
}> {
    readonly id: string;
    readonly mutator: string;
    readonly args: unknown;
    readonly state: 'kept' | 'sending' | 'committed' | 'refused';
    /** Why it was refused: the message of what the mutator threw, or the text of a write rule. */
    readonly reason: string | undefined;
    /** Why it was refused, as `DraftRefusal.code`. `ABORTED` if it was withdrawn. */
    readonly code: ErrorCode | undefined;
    /**
     * Set while a waiting draft fails on the data of this device, so that live results do not show
     * it. It is sent all the same, and may be committed, unless it is withdrawn.
     */
    readonly wouldBeRefused: DraftRefusal | undefined;
    /** Resolves once the draft is on this device's disk. */
    readonly kept: Promise<void>;
    /**
     * Resolves once the draft is committed. Rejects with `REFUSED`, and the error that refused it as
     * its cause, or with `CLOSED`: then it is sent after the next start. If a host has run the draft,
     * `result` is what its function has returned.
     */
    readonly committed: Promise<Committed & Returned>;
    /** Removes a refused draft from `Database.drafts`. */
    readonly dismiss: () => Promise<void>;
    /**
     * Takes back a draft that waits to be sent: it will not take effect. Fails with `CONFLICT` if it
     * was sent already.
     */
    readonly withdraw: () => Promise<void>;
}

/** The types of presence. Exported through `types.ts`. */

/** The type of a state, unless you name one. */
type PresenceState = Readonly<Record<string, unknown>>;
/** One tab, or one open database of a Node process. */
interface PresenceEntry<S = PresenceState> {
    /** The tab's `Presence.id`. A user with two tabs has two entries. */
    readonly id: string;
    /**
     * The user, as the host knows it: no tab can choose it. `claims` has only what the rule
     * `presence` shows. The `id` is `member` for all who know the room's secret.
     */
    readonly who: Pick<Who, 'id' | 'claims'>;
    readonly state: S;
}
/** Which tabs are here, and passing messages between them. Nothing of it is stored. */
interface Presence {
    /** Names this tab until the database is closed. */
    readonly id: string;
    /**
     * Replaces this tab's state, a value of at most 8 KiB. `null` takes the tab off the list. Call it
     * as often as you like: only the newest state is sent.
     * @throws INVALID_VALUE, TOO_LARGE, FORBIDDEN (the rules have no presence for guests), CLOSED
     */
    set(state: unknown): void;
    /** All tabs that have a state, also this one, in the order of their ids. */
    live<S = PresenceState>(): Live<readonly PresenceEntry<S>[]>;
    /**
     * Sends a message to all other tabs that are connected now. It arrives at most once.
     * @throws As `set`; VALIDATION; TIMEOUT above 50 messages a second.
     */
    send(name: string, data?: unknown): void;
    /** Calls the listener for each message with this name, until you call the returned function. */
    on<D = unknown, S = PresenceState>(name: string, listener: (data: D, from: PresenceEntry<S | undefined>) => void): () => void;
}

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
/** A try of a job or an action has failed on this peer. */
interface TimerFailure {
    type: 'timerFailed';
    id: string;
    name: string;
    tries: number;
    /** It was the last try. The timer is kept as failed. */
    isFinal: boolean;
    message: string;
    /** What was thrown. */
    cause: unknown;
}

/** What a database reports of itself: its status and its events. */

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
}
/**
 * Shared tabs: this storage slot has other data, from a time when each tab had a database of its
 * own. It stays as it is, and `tabs: 'separate'` opens it.
 */
 | {
    type: 'otherData';
    slot: number;
    message: string;
} | {
    type: 'role';
    role: ClusterStatus['role'];
    term: number;
} | {
    type: 'health';
    health: Health;
}
/**
 * The room has lacked these voters, and with them its quorum, for 30 seconds. Ask the user to
 * turn those devices on, or offer `Cluster.recover`. It comes once for each outage.
 */
 | {
    type: 'quorumMissing';
    waitingFor: NonNullable<ClusterStatus['waitingFor']>;
    message: string;
}
/**
 * This peer has left, or was deleted, as the only voter, and no member could take its vote.
 * The others take no writes until it joins again, or one of them calls `Cluster.recover`.
 */
 | {
    type: 'quorumLost';
    message: string;
}
/** The rule `access` says something else of this user now. With `false`, drafts are refused. */
 | {
    type: 'access';
    access: Access;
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
}
/**
 * Two versions of HarmonyDB cannot work together. `side` says which one is old. `self`: ask the
 * user to reload, or update this program. `other`: a reload does not help here. `peer` is the
 * id of the other side, and undefined for another tab.
 */
 | {
    type: 'peerOutdated';
    side: 'self' | 'other';
    peer: string | undefined;
    message: string;
}
/**
 * Browsers: a tab that shares nothing has this database open, so `openDatabase` and all calls
 * wait. Ask the user to close or reload that tab.
 */
 | {
    type: 'blocked';
    message: string;
}
/** `deleteDatabase` has ended this database. Its calls fail with `CLOSED`. */
 | {
    type: 'deleted';
    message: string;
}
/**
 * The room's history was replaced, for example by a restore. Data that were shown may be gone,
 * and versions from before mean nothing now. Live results follow, and watches report `resync`.
 */
 | {
    type: 'replaced';
    message: string;
}
/** A draft of this device was refused. It stays in `Database.drafts` until it is dismissed. */
 | {
    type: 'refused';
    draft: Draft;
} | TimerFailure | {
    type: 'signaling';
    state: 'open' | 'down';
    message: string;
} | {
    type: 'error';
    error: HarmonyError$1;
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
     * Adds to the number under a key when the transaction commits. That causes no conflict, unless
     * the transaction also reads the key. A bound refuses the commit with `BOUND`.
     */
    add(key: Key, delta: number | bigint, bounds?: Bounds): void;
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

/** The state of the cluster as a value with listeners, which components can subscribe to. */

interface ClusterView extends ClusterStatus {
    readonly members: readonly Member[];
}
/** What a view reads. */
type ViewedCluster = Pick<Cluster, 'status' | 'members' | 'subscribe'>;

/** One key as a live result, for the components of all libraries. */

/** The database, or one of its spaces. */
type LiveSource = Pick<KeySpace, 'live'>;
/** In place of a live result, it skips the query: `useLive(id && people.liveOne(id))`. */
type Skipped = undefined | null | false | '' | 0 | 0n;

/** A database that is open as long as a component shows it, as a value with listeners. */

type HarmonyError = Extract<DatabaseEvent, {
    type: 'error';
}>['error'];
/** Calls `openDatabase`, and passes `onEvent` on to it. */
type Opener<D> = (onEvent: (event: DatabaseEvent) => void) => Promise<D>;
/** What `useDatabase` returns. `db` is there only while it can be used. */
type Opening<D> = {
    readonly state: 'opening';
    readonly db?: undefined;
} | {
    readonly state: 'open';
    readonly db: D;
}
/** After a retryable error, it keeps trying. */
 | {
    readonly state: 'failed';
    readonly db?: undefined;
    readonly error: HarmonyError;
    readonly reopen: () => void;
}
/** Newer code has changed a schema, or needs a newer HarmonyDB. Ask the user to reload. */
 | {
    readonly state: 'outdated';
    readonly db?: undefined;
}
/** By `deleteDatabase`, in any tab. `reopen` begins with an empty database. */
 | {
    readonly state: 'deleted';
    readonly db?: undefined;
    readonly reopen: () => void;
};
interface Closable {
    close(): Promise<void>;
}

/** Presence, for the components of all libraries. */

interface PresenceSource {
    readonly presence: Presence;
}

export type { ClusterView as C, Key as K, Live as L, Opener as O, PresenceState as P, Skipped as S, ViewedCluster as V, Closable as a, Opening as b, PresenceSource as c, PresenceEntry as d, LiveSource as e };

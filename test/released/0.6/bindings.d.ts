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
interface Bounds {
    min?: number | bigint | undefined;
    max?: number | bigint | undefined;
}
/** The options of `db.add`. */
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
    /** Whether the same call can succeed if you retry it unchanged. */
    readonly retryable: boolean;
    /** Whether the write may have been committed despite the error. */
    readonly maybeCommitted: boolean;
    /** For documents of collections: which fields are wrong, taken or missing. Otherwise empty. */
    readonly issues: readonly Issue[];
    /**
     * Why the app has refused this, in its own words: the text that a rule has returned, or a call
     * has thrown. For a draft, it is `Draft.reason`. Show `error.reason ?? error.message`.
     */
    readonly reason?: string;
    constructor(code: ErrorCode, message: string, details?: ErrorDetails);
    /** Returns the error as plain data, so that `JSON.stringify` includes the message. */
    toJSON(): object;
}

/** What belongs to rooms in the public interface: joining, members, guests and invitations. */

/**
 * A way for the peers of a room to find each other. BroadcastChannel (tabs) and WebSocket URLs are
 * built in.
 */
interface Signaling {
    /**
     * Connects this peer to your signalling channel. Call `on` for each message that arrives for it.
     */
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
/** The options of `db.cluster.join`, for a room that you name yourself. */
interface JoinOptions {
    /** The name of the room, which is the same for all its members. */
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
    /** STUN and TURN servers for WebRTC. */
    rtc?: IceConfiguration | undefined;
    /**
     * Node peers that reach each other directly use encrypted TCP, which costs them less than WebRTC.
     * `false` keeps this peer on WebRTC: its links use neither TCP nor the signalling server.
     */
    tcp?: boolean | undefined;
    /**
     * By default, links between devices carry compressed changes. So does the log on a witness that
     * `share` has created together with its room. `true` also switches an existing room to that log:
     * it gets level 4, which release 0.4 cannot read. `false`: this device compresses nothing.
     */
    compress?: boolean | undefined;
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
/** The options of a join by link. The store remembers `rtc`, `tcp`, `compress` and `role`. */
type LinkOptions = Pick<JoinOptions, 'rtc' | 'tcp' | 'compress' | 'role' | 'onConflict' | 'signal' | 'timeoutMs'>;
interface LinkJoinOptions extends LinkOptions {
    /** From `Cluster.share`. A URL that has the link as its fragment will do, too. */
    link: string;
}
/** The options of `db.cluster.share`. */
interface ShareOptions extends Pick<JoinOptions, 'rtc' | 'tcp' | 'compress' | 'role'> {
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
/** The options of `db.cluster.move`. */
interface MoveOptions {
    /** As `ShareOptions.via`. Default: the addresses of the old link. */
    via?: ShareOptions['via'];
    /**
     * Moves also if this device cannot seal the old room, with the data that it has. The other
     * devices may then go on there with the lost one, until they get the new link.
     */
    force?: boolean | undefined;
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
    /** The value or the document, as this peer had it. Undefined: this peer had deleted it. */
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
/** The state of this device's connection to its room, from `db.cluster.status()`. */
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
     * commits that this device has. `moved`, also without a witness: the room has a new link.
     */
    witness?: 'joining' | 'ok' | 'unreachable' | 'full' | 'refused' | 'lost' | 'moved';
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
    /**
     * The bytes of a large write or of a first sync that is under way, for a progress bar. `total`
     * may be an estimate. Undefined while there is none.
     */
    transfers?: {
        up?: {
            done: number;
            total: number;
        };
        down?: {
            done: number;
            total: number;
        };
    };
    /** Only for guests. */
    guest?: GuestStatus;
}
/** A device or process with a copy of the database, from `db.cluster.members()`. */
interface Member {
    id: string;
    role: 'voter' | 'learner';
    state: 'self' | 'connected' | 'connecting' | 'unreachable';
    kind: 'tab' | 'node' | 'unknown';
    /** True if the member joined with `role: 'server'`. False if this peer was never linked to it. */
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
/**
 * Sharing and syncing: `db.cluster`. A room is a shared database, and its members are the devices
 * and processes that have a copy.
 */
interface Cluster {
    /**
     * Shares this database, and returns the link with which other devices join it. Outside a room, it
     * creates one with the data that are here. The link contains the secret: its holder may read and
     * write all. It fails with `ROOM_CONFLICT` if another device has moved the room.
     * @example
     * ```tsx
     * const link = await db.cluster.share({ via: '/signal', witness: true })
     * const invitation = `${location.origin}/#${link}`
     * ```
     */
    share(options?: ShareOptions): Promise<string>;
    /**
     * Replaces the link of the shared database, for example after you lose a device, and returns the
     * new one. The old link then reads nothing new and writes nothing. Other devices `join` the new
     * one, and keep their data and drafts.
     */
    move(options?: MoveOptions): Promise<string>;
    /**
     * Joins a shared database by its link, and merges this device's data into it. Returns what could
     * not be added.
     */
    join(link: string, options: LinkOptions & {
        onConflict: 'merge';
    }): Promise<Merged>;
    /**
     * Joins a shared database, and merges this device's data into it. Returns what could not be
     * added.
     */
    join(options: (JoinOptions | LinkJoinOptions) & {
        onConflict: 'merge';
    }): Promise<Merged>;
    /**
     * Joins a shared database by the link from `share`, and starts syncing. It never creates a room.
     * The database remembers the link, and returns to the room whenever it is opened, until `leave`.
     * @example
     * ```tsx
     * await db.cluster.join(location.href) // the link is the fragment of this URL
     * ```
     */
    join(link: string, options?: LinkOptions): Promise<void>;
    /** Joins a shared database by the `link` in the options, and starts syncing. */
    join(options: LinkJoinOptions): Promise<void>;
    /**
     * Joins a shared database by its name and secret, or creates it. Resolves once this peer is a
     * member and has caught up.
     */
    join(options: JoinOptions): Promise<void>;
    /** Stops syncing: leaves the room, and forgets its link. The data stays on this device. */
    leave(): Promise<void>;
    /**
     * Lists the documents and entries that a merge could not add. They stay on this device until you
     * dismiss them.
     */
    conflicts(): AsyncIterableIterator<MergeConflict, undefined, undefined>;
    /**
     * Connects to the peer with this id over your own connection: an `RTCPeerConnection` (in Node.js
     * that of `@roamhq/wrtc`), a `Peer` of simple-peer, or a `PeerConnection` of node-datachannel.
     * Call it on both sides, before or after `join`, once for each connection.
     */
    adopt(id: string, connection: unknown): Promise<void>;
    /**
     * Returns the current state of the connection, such as `health` and the progress of a sync.
     * @example
     * ```ts
     * console.log(db.cluster.status().health) // solo
     * ```
     */
    status(): ClusterStatus;
    /** Lists the devices and processes that share this database, and whether they are connected. */
    members(): Member[];
    /**
     * Tests each step of connecting, and says which one fails and what to change. It is about the
     * latest `join`, also one that has failed or still waits. It takes a few seconds at most where
     * the servers answer, and changes nothing.
     */
    diagnose(): Promise<Diagnosis>;
    /**
     * Calls your listener with the state of the connection, now and after every change. Call the
     * returned function to stop. It also reports members that join, leave, connect or disconnect. A
     * closed tab stays connected while another tab of its browser keeps its vote.
     * @example
     * ```ts
     * const unsubscribe = db.cluster.subscribe(({ health }) => {
     *   if (health === 'no-quorum') console.warn('You are offline')
     * })
     * ```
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
     * Turns the witness, an end-to-end encrypted sync server, on or off for this room. Moves the
     * votes of the room to the witness of its signalling server, or back to its devices. Resolves
     * when that is complete. The link stays the same.
     */
    setWitness(witness: boolean): Promise<void>;
    /** Makes another voter the leader: the member with this id, if you name one. */
    transferLeadership(to?: string): Promise<void>;
    /** Returns a token with which a guest signs in (`GuestOptions.token`). */
    invite(guest?: GuestInvitation): Promise<string>;
    /** Lists the guests that are connected to this peer (`harmonydb serve --rules`), sorted by id. */
    guests(): ConnectedGuest[];
    /**
     * Blocks a guest, and closes its connections. Takes the id that the rules see. A user with a
     * login can come back with a new token.
     */
    revoke(id: string): Promise<void>;
    /**
     * Makes the database writable again after a majority of the voters is lost for good. Use it only
     * then. Starts a new cluster from this peer's data; data that only the lost peers had is gone,
     * and unacknowledged writes may appear. Other survivors then join it with `onConflict: 'merge'`.
     * If the old majority returns, it remains a separate cluster.
     */
    recover(options: {
        confirmDataLoss: true;
    }): Promise<Recovered>;
    /**
     * Makes the database writable again. This form fits code for release 0.1, which expects no
     * result.
     */
    recover(options: {
        confirmDataLoss: true;
    }): Promise<void>;
    /** Disconnects this peer from all others, or reconnects it, for demonstrations and tests. */
    partition(cut: boolean): void;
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

/** The public types of drafts. Exported through `types.ts`. */

/** Why a draft is refused. */
interface DraftRefusal {
    /** That of the database's error, such as `BOUND`. `REFUSED` if the mutator threw its own. */
    readonly code: ErrorCode;
    readonly reason: string;
}
/**
 * An optimistic write, from `db.draft` or `db.mutate`. It is kept on this device until it is
 * committed or dismissed.
 */
interface Draft<Returned = {
    result?: unknown;
}> {
    readonly id: string;
    readonly mutator: string;
    readonly args: unknown;
    /** `kept` and `sending` mean that the write is pending. The other two states are final. */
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
     * Cancels a pending write, so that it will not take effect. Fails with `CONFLICT` if it was sent
     * already.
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
/** Who is online, and messages between their tabs: `db.presence`. Nothing of it is stored. */
interface Presence {
    /** Names this tab until the database is closed. */
    readonly id: string;
    /**
     * Shows this tab to the others with a state, such as a name or a cursor. The value replaces the
     * previous one, and has at most 8 KiB. `null` takes the tab off the list. Call it as often as you
     * like: only the newest state is sent.
     * @throws INVALID_VALUE, TOO_LARGE, FORBIDDEN (the rules have no presence for guests), CLOSED
     * @example
     * ```ts
     * db.presence.set({ name: 'Ada', cursor: [120, 48] })
     * ```
     */
    set(state: unknown): void;
    /**
     * Returns a live query of who is online. It has all tabs with a state, also this one, in the
     * order of their ids.
     */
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

/** What the option `onEvent` receives. Tell the events apart by their `type`. */
type DatabaseEvent = 
/** The database is open. `storage` says where its data is. */
{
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
}
/** This peer's role has changed. */
 | {
    type: 'role';
    role: ClusterStatus['role'];
    term: number;
}
/** The health of the cluster has changed. */
 | {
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
/** Another device has called `Cluster.move`. Drafts wait: ask the user for the new link. */
 | {
    type: 'roomMoved';
    message: string;
}
/** The rule `access` says something else of this user now. With `false`, drafts are refused. */
 | {
    type: 'access';
    access: Access;
}
/** A member, its vote or its connection has changed. */
 | {
    type: 'member';
    id: string;
    change: 'joined' | 'left' | 'promoted' | 'demoted' | 'connected' | 'disconnected';
}
/** A connection to another peer has failed. */
 | {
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
}
/** `timerFailed`: a try of a job or an action has failed on this peer. */
 | TimerFailure
/** A signalling server is up or down. */
 | {
    type: 'signaling';
    state: 'open' | 'down';
    message: string;
}
/**
 * Something has failed outside of any call. `STORAGE_LOST` and `CORRUPT` end the peer, unless
 * they are about the witness.
 */
 | {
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
    add(key: Key, delta: number | bigint, bounds?: Bounds): void;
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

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
/**
 * Tells whether an error comes from HarmonyDB, and has this `code` if you name one. Unlike
 * `instanceof`, it works across workers and copies of the package.
 * @example
 * ```ts
 * import { isHarmonyError } from 'harmonydb'
 *
 * try {
 *   await db.collections.tasks.insert({ id: 'milk', title: 'Buy milk' })
 * } catch (error) {
 *   console.log(isHarmonyError(error, 'EXISTS')) // true
 * }
 * ```
 */
declare function isHarmonyError(error: unknown, code?: ErrorCode): error is HarmonyError$1;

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
/** Opens the database as a guest: it reads what the rules of a host allow. */
interface GuestOptions {
    /**
     * The address that `harmonydb serve --rules` prints: `wss://shop.example/guest#hg1_…`. Nothing in
     * it is secret.
     */
    guest: string;
    /**
     * Returns a token of your login, or one of `cluster.invite`. It is called for each connection,
     * so return a fresh one. Without it, or if it returns `null`, the guest is a visitor without a
     * name.
     */
    token?: (() => string | null | undefined | Promise<string | null | undefined>) | null | undefined;
    /** As `HostedOptions.compress`. */
    compress?: boolean | undefined;
    /** As `HostedOptions.onConflict`. */
    onConflict?: 'fail' | 'discard-local' | 'merge' | undefined;
}
/** Opens a room of a host (`harmonydb/host`). Its rules say what this user is there. */
interface HostedOptions {
    /**
     * Where the host is attached: `https://app.example/db`, or in a page a path such as `/db`.
     * `http:` works on this machine only.
     */
    host: string;
    /** The name of the room. */
    room: string;
    /** As `GuestOptions.token`, or the token itself, which serves until it expires. */
    token?: string | GuestOptions['token'];
    /** Creates the room if it does not exist, and if the rule `create` allows it. */
    create?: boolean | undefined;
    /**
     * `false`: a member sends and gets its data without compression and deltas, whose lengths depend
     * on the content. Default: `true`.
     */
    compress?: boolean | undefined;
    /**
     * For a member whose device has data of its own under this name. `fail` (the default) refuses
     * with `ROOM_CONFLICT`. `discard-local` deletes them. `merge` adds them to the room as far as the
     * rules allow, and keeps the others as conflicts (`Cluster.conflicts`).
     */
    onConflict?: 'fail' | 'discard-local' | 'merge' | undefined;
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
interface Member$1 {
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
    members(): Member$1[];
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
    subscribe(listener: (status: ClusterStatus, members: Member$1[]) => void): () => void;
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
/**
 * The type of an operand. Where the call stands at a field, it is what that field expects, so that
 * the compiler completes names and refuses unknown ones.
 */
type Operand<Expected, Given> = [Expected] extends [never] ? Given : Expected;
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

/** The public types of queries: ranges of an index, `where` and `include`. */
/**
 * What a column of an index can hold. Values sort by type first: missing (`null`, `undefined` or
 * absent) < bytes < string < number and Date < bigint < boolean.
 */
type Indexable = string | number | bigint | boolean | Date | Uint8Array | null | undefined;
type FieldNames<T> = T extends unknown ? keyof T & string : never;
type Field<T, F> = T extends unknown ? (F extends keyof T ? T[F] : undefined) : never;
/** An array has an entry for each of its elements. */
type Element<V> = V extends Uint8Array ? V : V extends readonly (infer E)[] ? E : V;
/** Matches each of several values. Create one with `anyOf`. */
interface AnyOf<V> {
    readonly anyOf: readonly V[];
}
type OfWords = {
    readonly words: readonly unknown[];
};
/** The columns that a range can use. A search without `eq` needs none, like a whole-index query. */
type Columns<D> = D extends OfWords ? D extends {
    readonly on: readonly [unknown, ...unknown[]];
} ? undefined : readonly [] : D extends {
    readonly on: infer O;
} ? O : D;
/** `null` stands for a missing value, whatever the schema calls it. */
type Sought<V> = undefined extends V ? V | null : V;
type Value<T, F> = Sought<Element<Field<T, F>>>;
/** A bound that is `undefined` is left out. */
interface Between<V> {
    gt?: V | undefined;
    gte?: V | undefined;
    lt?: V | undefined;
    lte?: V | undefined;
    startsWith?: Extract<V, string> | undefined;
}
interface NoRange {
    gt?: never;
    gte?: never;
    lt?: never;
    lte?: never;
    startsWith?: never;
}
/** The indexes that begin with these columns. A query that uses no others fits each of them. */
type Beginning<I, First extends readonly unknown[]> = {
    [N in keyof I & string]: Columns<I[N]> extends readonly [...First, ...unknown[]] ? N : never;
}[keyof I & string];
type Equals<Equal> = Equal extends readonly [] ? {
    eq?: readonly [];
} : {
    eq: Equal;
};
/** Values for the first columns, and at most one range on the next. */
type Places<T, I, Rest, First extends readonly unknown[] = [], Equal extends readonly unknown[] = readonly []> = Rest extends readonly [infer H, ...infer R] ? ({
    index: Beginning<I, [...First, H]>;
} & Equals<Equal> & Between<Value<T, H>>) | ({
    index: Beginning<I, [...First, H]>;
    eq: readonly [...Equal, Choice<Value<T, H>>];
} & NoRange) | Places<T, I, R, [...First, H], readonly [...Equal, Choice<Value<T, H>>]> : never;
type Choice<V> = V | AnyOf<V>;
type ByIndex<T, I> = {
    [N in keyof I & string]: Places<T, I, Columns<I[N]>>;
}[keyof I & string];
type Searched<D> = D extends {
    readonly on: infer O extends readonly unknown[];
} ? O : readonly [];
type Choices<T, C> = {
    readonly [At in keyof C]: Choice<Value<T, C[At]>>;
};
type ByWords<T, I> = {
    [N in keyof I & string]: I[N] extends OfWords ? {
        index: N;
        /** Each word here must begin a word of the document. Without words, all documents match. */
        match?: string | null | undefined;
    } & Equals<Choices<T, Searched<I[N]>>> & NoRange : never;
}[keyof I & string];
/**
 * The comparisons that a field can have in `where`. One value of the field has to meet all of
 * these. One that is `undefined` is left out.
 */
interface Operators<V> {
    /** Equal to this value. */
    eq?: V | null | undefined;
    /** Equal to one of these values. */
    anyOf?: readonly (V | null | undefined)[] | undefined;
    /** Greater than this value. */
    gt?: NonNullable<V> | undefined;
    /** Greater than or equal to this value. */
    gte?: NonNullable<V> | undefined;
    /** Less than this value. */
    lt?: NonNullable<V> | undefined;
    /** Less than or equal to this value. */
    lte?: NonNullable<V> | undefined;
    /** A string that begins with this text. */
    startsWith?: ([Extract<V, string>] extends [never] ? never : string) | undefined;
}
/** An object has no order, so a condition can only ask whether it is missing. */
type Compared<V> = unknown extends V ? Indexable : Extract<Member<V>, Indexable>;
/** Unlike an index, a condition also looks into a Set. */
type Member<V> = V extends ReadonlySet<infer E> ? E : Element<V>;
type Test<V> = V | null | undefined | (Operators<V> & {
    not?: V | null | undefined | Operators<V>;
});
/** What a path can lead into. */
type Nested<V> = Exclude<Member<V>, Indexable | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | ArrayBuffer | ArrayBufferView | {
    arrayBuffer(): unknown;
}>;
type Paths<T, Left extends readonly unknown[]> = Left extends readonly [unknown, ...infer Fewer] ? FieldNames<T> extends infer F extends string ? F extends unknown ? F | (unknown extends Field<T, F> ? `${F}.${string}` : `${F}.${Paths<Nested<Field<T, F>>, Fewer>}`) : never : never : never;
type At<T, P> = unknown extends T ? unknown : P extends FieldNames<T> ? Field<T, P> : P extends `${infer F}.${infer Rest}` ? At<unknown extends Field<T, F> ? unknown : Nested<Field<T, F>>, Rest> : never;
/**
 * Conditions that a document has to meet, by field: a value, `anyOf`, or operators. `null` matches
 * a missing value, and `undefined` is no condition. A list matches if one of its elements does. A
 * name with dots leads to a nested field. `or` lists conditions of which one has to hold.
 * @example
 * ```ts
 * await db.collections.tasks.find({
 *   where: { done: false, or: [{ tags: 'urgent' }, { due: { lt: new Date() } }] },
 * })
 * ```
 */
type Where<T> = {
    readonly [P in Path<T> | 'or']?: (P extends Path<T> ? Test<Compared<At<T, P>>> : undefined) | ('or' extends P ? readonly Where<T>[] : never);
};
type Path<T> = Paths<T, [1, 2, 3, 4]>;
type SortField<T> = Path<T> | {
    readonly [P in Path<T>]?: 'asc' | 'desc' | undefined;
};
/** The options of a query that filter and sort. */
interface Selecting<T> {
    /** Keeps only the documents that meet these conditions. */
    where?: Where<T> | undefined;
    /**
     * Sorts by these fields, and then by id. Missing values count as the smallest.
     * @example
     * ```ts
     * await db.collections.tasks.find({ orderBy: [{ due: 'desc' }, 'title'] })
     * ```
     */
    orderBy?: SortField<T> | readonly SortField<T>[] | undefined;
    /**
     * Sorts the texts in `orderBy` without case and accents, so "apples" comes before "Tea". It knows
     * no language, and reads every match.
     */
    alphabetical?: boolean | undefined;
}
/** The options of a query that choose a part of its result. */
interface Page<T> {
    /** Returns the documents in the opposite order. */
    reverse?: boolean | undefined;
    /** Skips this many documents. They are still read, so `after` is quicker for late pages. */
    offset?: number | undefined;
    /** The maximum number of documents. Default: no limit. */
    limit?: number | undefined;
    /** The result continues after this document, or after this cursor from `page`. */
    after?: T | string | null | undefined;
}
/** A document in which these references may have been followed. */
type AnyRow<T, R> = [R] extends [never] ? T : T | {
    [F in keyof T]: F extends R ? unknown : T[F];
};
/**
 * Selects documents with `where`, and sorts them with `orderBy`. An index that fits is used
 * automatically. {@link Where} has the conditions, {@link Selecting} the order, and {@link Page}
 * `limit` and `after`.
 *
 * You can also name an `index`, and get its order: `eq` has values for the first columns, and a
 * range (`gt`, `gte`, `lt`, `lte`, `startsWith`) may follow on the next one. A range never matches
 * a missing value; `eq: [null]` does. Without `index`, a range selects ids.
 */
type Query<T, Id, I, References = never> = Page<AnyRow<T, References>> & Selecting<T> & (({
    index?: undefined;
    eq?: never;
} & Between<Id>) | ({
    index?: Beginning<I, []> | undefined;
    eq?: never;
} & NoRange) | ByIndex<T, I> | ByWords<T, I>);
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

/** The fields of a document that a total can sum. */
type Summable<T> = T extends unknown ? {
    [F in keyof T & string]: NonNullable<T[F]> extends number | bigint ? F : never;
}[keyof T & string] : never;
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
/** An empty array counts as missing. */
type Empty<V> = V extends readonly unknown[] ? null : never;
type Values<T, By> = {
    -readonly [At in keyof By]: Value<T, By[At]> | Empty<Field<T, By[At]>>;
};
/** The totals that are declared as `D` for documents `T`. */
type TotalTypes<T, D> = {
    readonly [N in keyof D]: TotalType<D[N] extends {
        readonly by: infer By;
    } ? Values<T, By> : [], D[N] extends {
        readonly sum: infer F;
    } ? Widened<NonNullable<Field<T, F>>> : number>;
};
type Widened<V> = V extends bigint ? bigint : number;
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

/** The documents that come out of a schema, and those that may go in. */
type Output<S extends StandardSchemaV1> = StandardSchemaV1.InferOutput<S>;
type Input<S extends StandardSchemaV1> = StandardSchemaV1.InferInput<S>;
/** The index signature of a loose object would absorb the names of its fields. */
type Declared<T> = {
    [F in keyof T as string extends F ? never : F]: T[F];
};
type ColumnsWith<T, V> = {
    [F in FieldNames<T>]: Element<Field<T, F>> extends V ? F : never;
}[FieldNames<T>];
type IdsOf<T> = {
    [F in FieldNames<T>]: Field<T, F> extends string | number | bigint | Uint8Array ? F : never;
}[FieldNames<T>];
type Words = string | null | undefined;
/** The fields of a document that an index can have as columns. */
type Column<T> = ColumnsWith<T, Indexable> | ColumnsWith<Declared<T>, Indexable>;
type TextField<T> = ColumnsWith<T, Words> | ColumnsWith<Declared<T>, Words>;
type IdColumn<T> = IdsOf<T> | IdsOf<Declared<T>>;
/** An index of a collection: a list of fields, or an object for a unique or a full-text index. */
type IndexDefinition<T> = readonly [Column<T>, ...Column<T>[]] | {
    readonly on: readonly [Column<T>, ...Column<T>[]];
    /**
     * No two documents in the cluster have the same values in these columns. Documents without a
     * value in one of them never collide.
     */
    readonly unique?: boolean;
    /** Strings are ordered and compared without case. Accents count. */
    readonly fold?: boolean;
    readonly words?: never;
} | {
    /** `match` finds documents by the beginnings of the words in these fields. */
    readonly words: readonly [TextField<T>, ...TextField<T>[]];
    /** A search is within the documents with the values that `eq` has for these columns. */
    readonly on?: readonly Column<T>[];
    /** For the columns in `on`. Words never have case or accents. */
    readonly fold?: boolean;
    readonly unique?: never;
};
/** The argument of `collection`. */
interface CollectionOptions<S extends StandardSchemaV1, K, I, R, D = NoNames> {
    /**
     * Any schema with the Standard Schema interface (zod, valibot, arktype). Documents are validated
     * before they are written, never when they are read.
     */
    readonly schema: S;
    /** The field with the id. */
    readonly key: K;
    /** Lists of columns by name. Queries use an index that fits automatically. */
    readonly indexes?: I;
    /**
     * Columns with ids of documents in other collections, which have to exist and cannot be deleted
     * (`ABSENT`, `REFERENCED`).
     */
    readonly references?: R;
    /** Counts and sums of groups of documents, by name. Each write keeps them up to date. */
    readonly totals?: D;
    /**
     * Raise it when code that knows the former schema cannot read the new documents. Older code then
     * gets `VERSION_MISMATCH`. Default: 1.
     */
    readonly version?: number;
    /**
     * Turns a document of an older version into one that the schema accepts. You can declare the type
     * of the old documents: `migrate: (old: { id: string }) => …`.
     */
    migrate?(document: Record<string, unknown>, from: number): Input<S> | Promise<Input<S>>;
}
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
/** An update validates the whole document again, so a schema has to accept its own output. */
type TakesItsOutput<S extends StandardSchemaV1> = Output<S> extends Input<S> ? unknown : {
    readonly schema: 'this schema must also accept what it puts out: a document is validated again when it is updated';
};
type DefineCollection = <S extends StandardSchemaV1, const K extends IdColumn<Output<S>>, const I extends Readonly<Record<string, IndexDefinition<Output<S>>>> = NoNames, const R extends {
    readonly [F in Column<Output<S>>]?: string;
} = NoNames, const D extends Readonly<Record<string, TotalDefinition<Column<Output<S>>, Summable<Output<S> | Declared<Output<S>>>>>> = NoNames>(definition: CollectionOptions<S, K, I, R, D> & TakesItsOutput<S>) => CollectionDefinition<Output<S>, Input<S>, Field<Output<S>, K>, Query<Output<S>, Field<Output<S>, K>, I, keyof R>, R, TotalTypes<Output<S>, D>>;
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
type CollectionDefinitions = Readonly<Record<string, CollectionDefinition>>;
/** References name a collection that is opened, too, and whose ids have the column's type. */
type Referring<C> = {
    readonly [N in keyof C]: string extends N ? unknown : C[N] extends CollectionDefinition<infer T, unknown, unknown, unknown, infer R> ? {
        readonly references?: {
            readonly [F in keyof R]: Target<C, R[F], NonNullable<Element<Field<T, F>>>>;
        };
    } : never;
};
type Target<C, To, V> = To extends keyof C ? C[To] extends CollectionDefinition<unknown, unknown, infer Id> ? V extends Id ? To : never : never : keyof C;
/** The type of the documents that each reference names. */
type Referred<C, R> = {
    readonly [F in keyof R]: R[F] extends keyof C ? Document<C[R[F]]> : unknown;
};
type ReferredBy<C, D> = D extends {
    readonly references?: infer R;
} ? Referred<C, R> : never;
/**
 * A row of a query with `include`: `Row<typeof collections, 'tasks', { owner: true }>`.
 * @typeParam C All collections, as `open` takes them.
 */
type Row<C, N extends keyof C, I extends Include<ReferredBy<C, C[N]>>> = Included<Document<C[N]>, ReferredBy<C, C[N]>, I>;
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
/** A draft of a whole document. */
interface DocumentDraft<T> extends Draft {
    /** As it will be stored, with the defaults of the schema, such as a random id. */
    readonly document: T;
}
/**
 * The optimistic writes of one collection, such as `db.draft.tasks`. Each returns immediately,
 * works offline, and throws `VALIDATION` for what the schema refuses.
 */
interface DraftCollection<T, New, Id> {
    /**
     * Adds a new document optimistically. The draft is refused if there is a document with this id.
     * @example
     * ```ts
     * const { document } = db.draft.tasks.insert({ title: 'Buy tea' })
     * console.log(document.done) // false
     * ```
     */
    insert(document: New): DocumentDraft<T>;
    /** Inserts a document optimistically, or replaces the one with its id. */
    put(document: New): DocumentDraft<T>;
    /**
     * Changes some fields optimistically, and keeps what others have written to the rest. The draft
     * is refused if the document is gone by then. An operator, such as `increment(1)`, works on the
     * value that the field has at the commit.
     * @example
     * ```ts
     * db.draft.tasks.update('milk', { done: true })
     * ```
     */
    update(id: Id, change: Partial<T> | Changes<T>): Draft;
    /**
     * Deletes a document optimistically. Does nothing if there is no document with this id.
     * @example
     * ```ts
     * db.draft.tasks.delete('milk')
     * ```
     */
    delete(id: Id): Draft;
}
type DraftCollections<C> = {
    readonly [N in keyof C]: C[N] extends CollectionDefinition<infer T, infer New, infer Id> ? DraftCollection<T, New, Id> : never;
};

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

/**
 * The types of `db.call` and `db.mutate`, which come from the rules. Exported through `types.ts`.
 */

/** The options of a function of `db.call`. */
type DirectCallOptions = Pick<WriteOptions, 'idempotencyKey' | 'signal' | 'timeoutMs'>;
type Unchecked = any;
/** `db.call` of a database that was opened without the type of the rules. */
type UntypedCalls = Readonly<Record<string, (args?: Unchecked, options?: DirectCallOptions) => Promise<Unchecked>>>;
/** What `defineRules` returns, as far as a page needs it. */
interface TypeOfRules {
    readonly version: number;
    readonly calls?: object;
    readonly collections?: CollectionDefinitions;
}
type Given<T> = [NonNullable<T>] extends [never] ? NoNames : NonNullable<T>;
type FunctionsOf<R extends TypeOfRules> = Given<R['calls']>;
type CollectionsOf<R extends TypeOfRules> = Given<R['collections']>;
type RunOf<F> = F extends {
    readonly run: infer Run;
} ? Run : F;
/** What a caller passes: the input of the schema, or else what the function takes. */
type ArgsOf<F> = F extends {
    readonly args: infer S extends StandardSchemaV1;
} ? StandardSchemaV1.InferInput<S> : RunOf<F> extends (tx: never, args: infer A) => unknown ? A : never;
type ResultOf<F> = RunOf<F> extends (...given: never) => infer R ? Awaited<R> : never;
type Passed<A, Rest extends unknown[]> = undefined extends A ? [args?: A, ...Rest] : [args: A, ...Rest];
/** `db.call`, from `typeof rules`. */
type CallsOf<R extends TypeOfRules, F = FunctionsOf<R>> = {
    readonly [Name in keyof F]: (...given: Passed<ArgsOf<F[Name]>, [options?: DirectCallOptions]>) => Promise<ResultOf<F[Name]>>;
};
/** `db.mutate`, from `typeof rules`. */
type DraftsOf<R extends TypeOfRules, F = FunctionsOf<R>> = {
    readonly [Name in keyof F]: (...given: Passed<ArgsOf<F[Name]>, []>) => Draft<{
        result: ResultOf<F[Name]>;
    }>;
};
/** The argument of each call, by name. */
type ArgumentsOf<R extends TypeOfRules, F = FunctionsOf<R>> = {
    readonly [Name in keyof F]: ArgsOf<F[Name]>;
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
/** A job or an action that was scheduled, and is not done yet. */
interface Timer {
    readonly id: string;
    /** Of its job or action. */
    readonly name: string;
    readonly args: unknown;
    /** When it is due, in milliseconds since 1970. After a failed try: when the next one is. */
    readonly atMs: number;
    /** `running`: a peer has begun this action. `failed`: it stays until `retry` or `delete`. */
    readonly state: 'waiting' | 'running' | 'failed';
    /** How many tries have failed, or are running. */
    readonly tries: number;
    /** Why the last try has failed. */
    readonly error: string | undefined;
}
interface TimerFilter {
    state?: Timer['state'] | undefined;
    name?: string | undefined;
    limit?: number | undefined;
}
/** The timers of the database. Reads are linearizable. Guests get `FORBIDDEN`. */
interface Timers {
    /** Lists the scheduled and the failed jobs and actions, the earliest first. */
    list(filter?: TimerFilter): Promise<Timer[]>;
    /** Reads the timer with this id. You get `undefined` if there is none. */
    get(id: string): Promise<Timer | undefined>;
    /**
     * Makes a timer due now. A failed one gets ten more tries.
     * @returns False if there is no such timer, or if it is running.
     */
    retry(id: string): Promise<boolean>;
    /**
     * Cancels a scheduled job or action, or removes a failed one.
     * @returns False if there is no such timer. An action that has begun goes on.
     */
    delete(id: string): Promise<boolean>;
    /**
     * Keeps all peers from starting jobs and actions, until you call `resume`. Timers can still be
     * scheduled.
     */
    pause(): Promise<void>;
    /** Lets jobs and actions run again after `pause`. */
    resume(): Promise<void>;
    /** Tells whether jobs and actions are paused. */
    isPaused(): Promise<boolean>;
}
/** The `AbortSignal` of the host, where the program has its type. So `fetch` takes it. */
type ActionSignal = typeof globalThis extends {
    AbortSignal: {
        prototype: infer Signal;
    };
} ? Signal : AbortSignalLike;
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

/** Sizes and counters, from `db.status()`. */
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
        /** The option of that name, which has no effect; `relaxed` in memory. */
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
     * their size. Undefined if none are kept. A store of 0.2 has no `bytesMax` until
     * it is given one, and keeps all.
     */
    history: {
        from: string;
        bytes: number;
        bytesMax?: number;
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
    /** Calls that are waiting. */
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
    /** Network traffic. */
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
/** A range of a space. Default: of the database itself. */
type SpaceRange = Range & {
    readonly space?: KeySpace;
};
/** The options of `db.watchAll`. */
interface WatchAllOptions {
    /** A version for each range, in the same order: `versions` of an earlier batch. */
    since?: readonly string[] | undefined;
    /** Delivers all watched parts of a transaction together. */
    whole?: boolean | undefined;
    /** An `AbortSignal` that ends the watch. */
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
/** An open database: the `db` that `openDatabase` gives you. */
interface Database<C = NoNames, M = NoNames, Calls = UntypedCalls> extends KeySpace<C>, AsyncDisposable {
    /**
     * Returns a space: a part of the database with a replicated log of its own. Most apps need none,
     * and separate their data by collections or key prefixes.
     *
     * The name is a key of up to 1,000 bytes. The first write creates the space; until then, reads
     * find nothing. There can be 64 spaces.
     */
    space(name: Key): Space<C>;
    /** Lists all spaces, sorted by name. */
    spaces(options?: CallOptions): Promise<Space<C>[]>;
    /**
     * Streams the changes in several spaces, and keeps transactions together. Each list has one
     * commit, or all watched parts of a transaction.
     */
    watchAll<V = unknown>(ranges: readonly SpaceRange[], options: WatchAllOptions & {
        whole: true;
    }): AsyncIterableIterator<SpaceBatch<V>[]>;
    /**
     * Streams the changes in several spaces, each as `watch` does. Between spaces there is no order.
     */
    watchAll<V = unknown>(ranges: readonly SpaceRange[], options?: WatchAllOptions & {
        whole?: false;
    }): AsyncIterableIterator<SpaceBatch<V>>;
    /** Shares the database with other devices, and tells you the state of the connection. */
    readonly cluster: Cluster;
    /** Tells you who is online, and passes messages between their tabs. Nothing of it is stored. */
    readonly presence: Presence;
    /** Lists, retries and cancels the background jobs and actions that `tx.schedule` has set. */
    readonly timers: Timers;
    /**
     * Calls one of your `mutators` as an optimistic write, which also works offline. The call
     * survives restarts, is committed as soon as that is possible, and takes effect once. Needs the
     * option `mutators`, except in a room of a host.
     * @example
     * ```ts
     * import { openDatabase, type Transaction } from 'harmonydb'
     *
     * const buy = (tx: Transaction, item: string) => tx.add(['sold', item], 1)
     * const db = await openDatabase({ name: 'shop', mutators: { buy } })
     * await db.mutate.buy('lamp').committed
     * console.log(await db.get(['sold', 'lamp'])) // 1
     * ```
     */
    readonly mutate: Mutate<M>;
    /**
     * Writes documents optimistically, also while you are offline. Live queries show the change
     * immediately. It is stored on this device as a draft (a pending write), and committed
     * automatically as soon as that is possible.
     *
     * It has a {@link DraftCollection} for each collection. Needs the option `offline` or `mutators`,
     * except in a room of a host.
     * @example
     * ```ts
     * const draft = db.draft.tasks.update('milk', { done: true })
     * await draft.committed // only if you need to know that it is final
     * ```
     */
    readonly draft: DraftCollections<C>;
    /**
     * Calls a server function, one of the `calls` in your rules, and resolves with its result. It
     * runs now or never: without a connection it fails with `TIMEOUT`. Only for guests of a host.
     */
    readonly call: Calls;
    /**
     * Lists the pending and the refused writes of this device, in order, as a live query.
     * @example
     * ```ts
     * const unsubscribe = db.drafts.subscribe((drafts = []) => {
     *   const refused = drafts.filter(draft => draft.state === 'refused')
     *   for (const draft of refused) console.warn(draft.reason)
     * })
     * ```
     */
    readonly drafts: Live<readonly Draft[]>;
    /**
     * Returns the pending write behind a document of a live query, or `undefined` if the document is
     * committed. Use it to mark rows that are not synced yet.
     */
    draftOf(document: unknown): Draft | undefined;
    /**
     * Returns the sizes and counters of this device's copy, summed over all spaces. For the state of
     * the connection, use `db.cluster.status()`.
     */
    status(): Status;
    /**
     * Shrinks the data file now, and returns the disk space of deleted data to the operating system.
     * Without it, the database reuses that space itself. Reads and writes continue meanwhile. The
     * result counts the data file, not the log.
     */
    compact(): Promise<{
        bytesBefore: number;
        bytesAfter: number;
    }>;
    /**
     * Closes the database. Calls that are under way fail with `CLOSED`. It lets other members take
     * over, and writes a checkpoint for a quick next start. If your program ends without it, no
     * acknowledged write is lost. `await using` calls it for you.
     */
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
 * Runs in a transaction when its timer is due, and takes effect once. It may run several times, so
 * it reads and writes only through `tx`. If it throws, it is tried again later.
 */
type Job<A = never, C = NoNames> = (tx: Transaction<C>, args: A) => unknown;
/** Acts on the outside world when its timer is due, at least once. If it throws, it runs again. */
type Action<A = never, C = NoNames> = (args: A, context: ActionContext<C>) => unknown;
interface ActionContext<C = NoNames> {
    /** The same in each try, and new with each `schedule`. Pass it on as an idempotency key. */
    readonly id: string;
    /** Fires when the database closes, and after ten minutes. */
    readonly signal: ActionSignal;
    /** 1 in the first try. */
    readonly tries: number;
    readonly db: Database<C>;
    /** The name of the room, if the database is in one. */
    readonly room: string | undefined;
}
/** `NoInfer`, also for compilers that lack it: `collections` alone say what `C` is. */
type Known$1<C> = [C][C extends unknown ? 0 : never];
/** The code that timers run, by the names that `Transaction.schedule` takes. */
interface TimerCode<C = NoNames> {
    /**
     * Background jobs by name: transactions that `tx.schedule` runs later. A timer whose name this
     * code lacks waits for a peer that has it.
     */
    jobs?: Readonly<Record<string, Job<never, Known$1<C>>>> | undefined;
    /** Background work with side effects, such as sending mail, by name. Each runs at least once. */
    actions?: Readonly<Record<string, Action<never, Known$1<C>>>> | undefined;
}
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
/** The options of `openDatabase`. Only `name` is required. */
interface OpenOptions<C extends CollectionDefinitions = CollectionDefinitions, M = Readonly<Record<string, never>>> extends TimerCode<C> {
    /** The name of the database, 1 to 512 characters. It is never taken as a path. */
    name: string;
    /** Documents with a schema and indexes, by name: `db.collections.NAME`. */
    collections?: (C & Referring<C>) | undefined;
    /**
     * Where the data is stored. Default: `auto`. Browsers: `auto` uses the origin private file system
     * where it works, otherwise IndexedDB. Existing data moves to the storage you choose. Node.js:
     * `auto` uses the directory `<name>.harmony`; `{ dir }` names another. `memory`: nothing is
     * stored.
     */
    storage?: 'auto' | 'opfs' | 'indexeddb' | 'memory' | {
        dir: string;
    } | undefined;
    /**
     * Browsers. `shared`: all tabs of this origin use one database, stored once and with one vote.
     * `separate`: each tab is a peer with data of its own. Default: `shared` for `openDatabase`,
     * `separate` for `open`. Node.js ignores it.
     */
    tabs?: 'shared' | 'separate' | undefined;
    /**
     * Browsers: where the database runs. `auto`: in a dedicated worker. `false`: on this thread. A
     * function: in the worker that it returns, for bundlers and strict content security policies. A
     * `URL` of the file `harmonydb/worker`: as `auto`, but the browser can keep the compiled code.
     */
    worker?: 'auto' | false | {
        readonly href: string;
    } | (() => unknown) | undefined;
    /**
     * The most memory for the page cache in bytes, at least 1 MiB. The data may be much larger.
     * Default in Node.js: an eighth of the memory of the machine or container, from 64 MiB to 1 GiB.
     * Browsers: 32 to 256 MiB.
     */
    cacheBytes?: number | undefined;
    /**
     * Has no effect: every write is synced before it is acknowledged. `status` repeats the value.
     * Default: `strict`.
     */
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
     * (default: 256 MiB, at least 1 MiB). The oldest are deleted first. `false` deletes them all.
     * Without this option, the database keeps the setting that it was last opened with.
     */
    history?: false | {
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
     * Holds the room's level (`ClusterStatus.level`) down during a rollout, so that a rollback stays
     * possible. Calls of this peer that need a higher level fail with `VERSION_MISMATCH`. While it
     * votes, so do those of all peers. Default: the level rises when a feature needs it.
     */
    levelMax?: number | undefined;
    /**
     * Encrypts what this peer stores. A `CryptoKey` for HKDF, made from 32 random bytes or more:
     * `crypto.subtle.importKey('raw', secret, 'HKDF', false, ['deriveBits'])`. The database opens
     * only with the same key again. Other members of a room do not need it.
     */
    encryptionKey?: EncryptionKey | undefined;
    /**
     * Connects to a room (a shared database) right after opening. Pass a link from `cluster.share`,
     * the options of `cluster.join`, `{ host, room, token }` for a room on your server, or
     * `{ guest, token }` to read from a peer as a guest.
     */
    cluster?: string | LinkJoinOptions | JoinOptions | GuestOptions | HostedOptions | undefined;
    /**
     * Functions for `Database.mutate`, by name. A name keeps its meaning as long as any device may
     * have drafts with it. With mutators, a new peer waits for its room (`cluster`) instead of
     * creating one, unless `bootstrap` is `true`.
     */
    mutators?: Mutators<M, C> | undefined;
    /**
     * Keeps your app working while it cannot reach a majority of the voters. `db.draft` takes its
     * writes, and reads that name no `consistency` use the data of this device meanwhile. A new peer
     * waits for its room, as with `mutators`. Default: false.
     */
    offline?: boolean | undefined;
    /** Called for each event, the first ones before `open` resolves. */
    onEvent?: ((event: DatabaseEvent) => void) | undefined;
}
/** A database whose calls and collections are those of the rules: `DatabaseOf<typeof rules>`. */
type DatabaseOf<R extends TypeOfRules> = TypeOfRules extends R ? Database<CollectionDefinitions, unknown> : Database<CollectionsOf<R>, NoNames, CallsOf<R>> & {
    readonly mutate: DraftsOf<R>;
};
/** The options of `openDatabase<typeof rules>`. */
interface OpenOptionsOf<R extends TypeOfRules> extends Omit<OpenOptions, 'collections' | 'mutators'> {
    cluster: GuestOptions | HostedOptions;
    /** Those of the rules. `db.collections` needs them. */
    collections?: CollectionsOf<R> | undefined;
    /** Previews: what live results show of a draft until the host has run it. Each is optional. */
    mutators?: Partial<Mutators<ArgumentsOf<R>, CollectionsOf<R>>> | undefined;
}
/**
 * The arguments of `openDatabase<R>`. Without a type argument no call has so many, so the compiler
 * reports the errors of the ordinary signature alone. `Parameters<typeof open>` gets the ordinary
 * argument, too.
 */
type OpenedWith<R extends TypeOfRules> = [R] extends [never] ? [never, never] : TypeOfRules extends R ? [nameOrOptions: string | OpenOptions<CollectionDefinitions, unknown>] : [options: OpenOptionsOf<NoInfer<R>>];
/** Names a database for `deleteDatabase`, as for `open`, whose other options are ignored. */
type DeleteOptions = Pick<OpenOptions, 'name' | 'storage'>;
/** Node.js: `storage: { dir }` lists the database in that directory and those in its subfolders. */
type ListOptions = Pick<OpenOptions, 'storage'>;
/** A stored database, from `listDatabases`. */
interface DatabaseInfo {
    readonly name: string;
    /** The size of everything that it stores, drafts and past versions included. */
    readonly bytes: number;
    /** Node.js: the absolute path of its directory. */
    readonly dir?: string;
    /** Browsers: the storage of a separate tab, whose data are not those that the tabs share. */
    readonly slot?: number;
}

/** `collection`: declares the documents and indexes of a collection. */

/**
 * Defines a collection: a table of documents with a schema and indexes. Pass the result to
 * `openDatabase`, which checks it. TypeScript infers the types of your documents and queries from
 * it. {@link CollectionOptions} lists the options.
 * @example
 * ```ts
 * import { collection, openDatabase } from 'harmonydb'
 * import { z } from 'zod'
 *
 * const notes = collection({
 *   schema: z.object({ id: z.string(), text: z.string(), created: z.date() }),
 *   key: 'id',
 *   indexes: { byDate: ['created'] },
 * })
 * const db = await openDatabase({ name: 'notes', collections: { notes } })
 * ```
 */
declare const collection: DefineCollection;

/**
 * The operators of `update`, as an app creates them. A page loads this file before `open`, so it
 * imports no code, and `update` checks the operands (`schema/operators.ts`).
 */

type Elements<Expected, Given extends unknown[]> = [Expected] extends [never] ? Given : Expected[];
/**
 * Adds to a number in `update`. A missing field counts as 0, and a bigint takes a bigint.
 * @example
 * ```ts
 * import { increment } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { likes: increment(1) })
 * ```
 */
declare function increment(amount: number): Increment<number>;
/** Adds to a bigint in `update`. A missing field counts as 0. */
declare function increment(amount: bigint): Increment<bigint>;
/**
 * Appends the elements that an array lacks, in `update`. Elements are compared by content. A
 * missing field counts as `[]`.
 * @example
 * ```ts
 * import { arrayUnion } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { tags: arrayUnion('home', 'urgent') })
 * ```
 */
declare const arrayUnion: <Expected = never, E extends unknown[] = never>(...elements: Elements<NoInfer<Expected>, E>) => ArrayOperator<Operand<Expected, NoInfer<E[number]>>>;
/**
 * Removes all elements that equal one of these, in `update`. A missing field counts as `[]`.
 * @example
 * ```ts
 * import { arrayRemove } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { tags: arrayRemove('urgent') })
 * ```
 */
declare const arrayRemove: <Expected = never, E extends unknown[] = never>(...elements: Elements<NoInfer<Expected>, E>) => ArrayOperator<Operand<Expected, NoInfer<E[number]>>>;
/**
 * Changes some fields of a nested object in `update`, and keeps the others. They may have operators
 * again. A missing field counts as `{}`.
 * @example
 * ```ts
 * import { patch } from 'harmonydb'
 *
 * db.draft.tasks.update('milk', { place: patch({ city: 'Rome' }) })
 * ```
 */
declare const patch: <Expected = never, F extends object = never>(fields: Operand<NoInfer<Expected>, F>) => Patch<Operand<Expected, NoInfer<F>>>;

/** `anyOf`: several values for a column of `eq`, or for a field of `where`. */

/**
 * Matches any of these values in a query, like `IN` in SQL. Returns plain data.
 * @throws VALIDATION
 * @example
 * ```ts
 * import { anyOf } from 'harmonydb'
 *
 * await db.collections.tasks.find({ where: { tags: anyOf(['home', 'garden']) } })
 * ```
 */
declare function anyOf<const V>(values: readonly V[] | ReadonlySet<V>): AnyOf<V>;

/** Limits that applications can import. A page that only reads them loads nothing else. */
/** The maximum size of an encoded key, in bytes. */
declare const keyBytesMax = 2048;
/** The maximum size of an encoded value, in bytes. */
declare const valueBytesMax: number;
/** The maximum number of keys in one `getMany`. */
declare const getManyKeysMax = 10000;
/**
 * The maximum number of operations in a batch or transaction, and of the keys and ranges that a
 * transaction reads.
 */
declare const batchOpsMax = 10000;
/**
 * The maximum size of the encoded keys and values of a batch or transaction. The largest single
 * write fits.
 */
declare const batchBytesMax: number;

/** What guests may cost a host (`Rules.guests.limits`). */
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
    /** How long rules, functions and schemas may compute for one guest, on average and in a burst. */
    readonly busyMsPerSecond: number;
    readonly busyMsBurst: number;
    readonly links: number;
    readonly linksPerAddress: number;
    readonly handshakesPerSecond: number;
    /** Memory for the messages of all guests. */
    readonly memoryBytes: number;
    /** Writes of all guests at a time. */
    readonly writesInFlight: number;
    /** How long guests may keep the event loop busy before peers have their turn. */
    readonly turnMs: number;
}
declare const memberDefaults: {
    requestsPerSecond: number;
    requestsBurst: number;
    messageBytes: number;
    bytesPerSecond: number;
    bytesBurst: number;
    writesPerSecond: number;
    writesBurst: number;
    valueBytes: number;
    bytesPerDay: number;
    watches: number;
    snapshots: number;
    busyMsPerSecond: number;
    busyMsBurst: number;
};
/** What one member may cost (`Rules.members.limits`). The other limits are those of the host. */
type MemberLimits = Pick<GuestLimits, keyof typeof memberDefaults>;

/** The rules of an app for its guests, as `rules.js` exports them. */

/** A guest, as the rules see it. */
interface WhoInRoom extends Who {
    readonly room: string;
}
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
    /** All operations of the same write. A rule that reads this must add them to what it counts. */
    readonly all: readonly Omit<Change, 'all'>[];
}
/** What a rule reads: one state, with the collections of the rules. */
interface RuleState extends Reader {
    readonly collections: Readonly<Record<string, RuleCollection>>;
}
type RuleCollection = CollectionReader<Readonly<Record<string, unknown>>, KeyPart, object> & {
    total(name: string, values?: readonly unknown[]): Promise<number | bigint>;
};
/** Reads the state before the write. */
interface RuleRead extends RuleState {
    /** Reads the value that a key would have after the write. */
    after<V = unknown>(key: Key): Promise<V | undefined>;
}
/** Decides who may write the documents of a collection, or the keys with a prefix. */
interface WriteRule {
    /** Of all rules whose prefix a key has, the one with the longest prefix decides. */
    readonly prefix?: Key;
    /** In place of `prefix`: the rule decides about the documents of this collection. */
    readonly collection?: string;
    /**
     * Refuses new `references` to documents that the guest may not read: `true` in all fields, or in
     * those that are named. Only with `collection`.
     */
    readonly readableReferences?: boolean | readonly string[];
    /**
     * Returns `true` to allow the change, or the reason against it. What it reads must still be so
     * when the write takes effect; otherwise it runs again. With an async schema, it also runs again
     * after its first look at a sent document, when that has been validated.
     */
    readonly allow: (who: Who, change: Change, read: RuleRead) => unknown;
}
/**
 * Documents that a guest may read, by collection: `true` for all of them, or the first values of an
 * index, such as `{ orders: { byOwner: [who.id] } }`. `totals` opens totals without their
 * documents: `{ bookings: { totals: { taken: true } } }`, or with the first values of their groups.
 */
type ReadScope = Readonly<Record<string, true | Readonly<Record<string, readonly unknown[] | OpenTotals>>>>;
type OpenTotals = Readonly<Record<string, boolean | readonly unknown[]>>;
type Readable$1 = readonly (Key | ReadScope)[] | ReadScope;
/** What the rule `presence` returns. `{ claims }` is `true`, and shows these claims to all tabs. */
type PresenceVerdict = boolean | undefined | {
    readonly claims: Readonly<Record<string, unknown>>;
};
type PresenceDecider<W, R> = (who: W, read: R, access: 'member' | 'guest') => PresenceVerdict | Promise<PresenceVerdict>;
/** A login server whose tokens (JWT) are accepted. */
interface Login {
    /** `iss` of its tokens. */
    readonly issuer: string;
    /** `aud` of its tokens, or `azp` or `client_id` of those that have no `aud`. */
    readonly audience: string;
    /**
     * The clients whose tokens are accepted, beside `audience`. A token that names another client in
     * `azp`, `client_id`, `cid` or `appid` is refused. Default: any client, if `aud` fits.
     */
    readonly authorizedParties?: readonly string[];
    /** The address of its keys (JWKS), or the keys. */
    readonly jwks: string | {
        readonly keys: readonly object[];
    };
}
/** The permissions and server functions of an app: the argument of `defineRules`. */
interface Rules {
    /** A positive whole number. Increase it with each change of the rules. */
    readonly version: number;
    /**
     * Says what a user is in this room. A `member` has a copy of all data, whatever `read`
     * says. `false` refuses everything. What it reads is watched, as for `read`. Default: `guest`.
     */
    readonly access?: (who: Who, read: RuleState) => Access | Promise<Access>;
    /**
     * Returns the key prefixes that this guest may read, at most 256, and documents (`ReadScope`).
     * Everything else is unauthorized. What it reads with `read` is watched: when that changes, it
     * runs again.
     */
    readonly read?: (who: Who, read: RuleState) => Readable$1 | Promise<Readable$1>;
    /**
     * By name. What no rule covers is forbidden to guests, and left to `members.write` for members.
     */
    readonly write?: Readonly<Record<string, WriteRule>>;
    /**
     * Says whether this user takes part in `db.presence`. Without it, or if it returns `undefined`,
     * members do and guests do not. Others see `who.id`, and only the claims that it returns. What it
     * reads is watched, as for `read`.
     */
    readonly presence?: boolean | PresenceDecider<Who, RuleState>;
    /** The collections of the app that guests use, or the functions in `calls`. */
    readonly collections?: CollectionDefinitions;
    /**
     * What guests may call by `db.call`, `db.mutate` or HTTP, by name: a function, or
     * `{ args, run }` with a schema for its argument. The host runs each as a transaction, in which
     * `tx.who` is the caller. It may read and write everything, so it has to check what the caller
     * may do. What it returns or throws is told to the caller.
     */
    readonly calls?: object;
    /** Transactions that `tx.schedule` runs later, by name. Each takes effect once. */
    readonly jobs?: TimerCode<NoNames>['jobs'];
    /** As `jobs`, but for the outside world: they run outside of a transaction, at least once. */
    readonly actions?: TimerCode<NoNames>['actions'];
    /** By name, which begins the ids of their users. */
    readonly logins?: Readonly<Record<string, Login>>;
    /**
     * Verifies login tokens with your own code, in the place of `logins`. Their users are called
     * `token:` and `sub`. It throws to refuse a token. After a network error, or one with
     * `retryable: true`, the guest tries again.
     */
    readonly authenticate?: (token: string) => Promise<{
        readonly sub: string;
        readonly claims?: Readonly<Record<string, unknown>>;
        readonly expiresMs: number;
    }>;
    /**
     * Decides whether a user may create a room of this name on a host. Return `true`, or the reason
     * against it. Without it, no visitor creates a room.
     */
    readonly create?: (who: Who, room: string) => unknown;
    /**
     * Fills a new room of a host in its first transaction, before any user enters. `who` is its
     * creator. If it throws, there is no room.
     */
    readonly setUp?: (tx: Transaction, who: Who) => unknown;
    readonly guests?: {
        readonly limits?: Partial<GuestLimits>;
    };
    readonly members?: {
        /**
         * For keys and documents that no rule in `write` covers. It does not bind `calls`. Default:
         * `allow`.
         */
        readonly write?: 'allow' | 'deny';
        readonly limits?: Partial<MemberLimits>;
    };
}

/**
 * Decides about the operations of a guest.
 *
 * U6  What a rule reads is read by the transaction of the write. If it has changed when that
 *     commits, the rules run again. So two guests cannot both take the last seat.
 * U7  Only `true` allows. A text is the reason that the guest is told. What a rule throws refuses,
 *     and is told to the operator alone.
 */

interface Verdict {
    /** For a document: its id. */
    readonly key: readonly KeyPart[];
    readonly collection?: string;
    readonly allowed: boolean;
    /** The rule that has decided. Undefined: there is none for this key. */
    readonly rule: string | undefined;
    /** Why the operation is refused. */
    readonly reason: string | undefined;
    /** The keys and ranges that the rule has read. */
    readonly reads: readonly (Key | Range)[];
}

/**
 * Runs the rules for a write that is not made: for tests of rules, and to find out why one fails.
 */

interface RulesTest {
    /** The id that the rules see, or also the claims of its token and its room (default: `test`). */
    readonly who: string | Who;
    /** What there is before the write. */
    readonly state?: Iterable<readonly [key: Key, value: unknown]>;
    readonly write: Op | AddOp | readonly (Op | AddOp)[];
}
interface RulesResult {
    readonly allowed: boolean;
    /** The rule that refused the first refused operation, and its reason. */
    readonly rule: string | undefined;
    readonly reason: string | undefined;
    /** One for each operation. */
    readonly verdicts: readonly Verdict[];
}

/**
 * `defineRules`, and the types that it derives from its argument. Only literal names are checked: a
 * name of the type `string` is left to the host. A wrong name is compared with a sentence, so that
 * the compiler's message says what is wrong.
 */

/** The literals among `Names` that are not `Known`. `string` and its patterns are no literals. */
type Unknown<Names, Known> = Names extends string ? NoNames extends Record<Names, 1> ? never : Exclude<Names, `${Known & (string | number)}`> : never;
type Literals<T> = Unknown<keyof T, never> & keyof T & string;
type Unless<Mistake, Right> = [Mistake] extends [never] ? Right : Mistake;
/** Rules without collections may be the base of others, so they can use all names. */
type NamesIn<T> = [keyof T] extends [never] ? string : keyof T;
type WrongCollection<Name, C> = `the rules have no collection '${Unknown<Name, NamesIn<C>>}'`;
/** What `read.collections` has under a wrong name. */
type NoSuchCollection = {
    readonly 'the rules have no collection of this name': never;
};
/** Every literal matches this pattern, which goes before `string` and after the known names. */
interface OtherCollections {
    readonly [name: `${string & NoNames}`]: NoSuchCollection;
}
type StateOf<C> = RuleState & LiveState<C> & (string extends NamesIn<C> ? unknown : {
    readonly collections: OtherCollections;
});
type DocumentOperation<Name, T, Id> = {
    readonly collection: Name;
    /** The id of the document. */
    readonly key: readonly (Id extends KeyPart ? Id : KeyPart)[];
    /** The document before the write, if there is one. */
    readonly before: T | undefined;
} & ({
    readonly type: 'put';
    readonly value: T;
} | {
    readonly type: 'delete';
    readonly value: undefined;
});
type OperationOn<C, Name> = Name extends keyof C ? C[Name] extends CollectionDefinition<infer T, unknown, infer Id> ? DocumentOperation<Name, T, Id> : unknown : unknown;
type ChangeOf<C, Name> = OperationOn<C, Name> & {
    readonly all: readonly ((OperationOn<C, NamesIn<C>> | {
        readonly collection?: never;
    }) & Omit<Change, 'all'>)[];
} & Change;
interface TypedWriteRule<C, Name> extends Omit<WriteRule, 'collection' | 'allow'> {
    /** In place of `prefix`: the rule decides about the documents of this collection. */
    readonly collection?: (keyof C | Unless<WrongCollection<Name, C>, Name>) & string;
    /** Returns `true` to allow the change, or the reason against it, which the user gets. */
    readonly allow: (who: WhoInRoom, change: ChangeOf<C, Name>, read: RuleRead & StateOf<C>) => unknown;
}
/** Of `a ? b : c`, the compiler infers one branch. The rules of the other have untyped changes. */
type WriteRulesOf<C, W extends Readonly<Record<string, unknown>>> = {
    readonly [Name in keyof W | (string & NoNames)]?: string extends Name ? OtherWriteRule<C> : TypedWriteRule<C, W[Name]>;
};
/** The typed rules have to fit this type, too. So `allow` is a method. */
interface OtherWriteRule<C> extends Omit<WriteRule, 'allow'> {
    allow(who: WhoInRoom, change: Change, read: RuleRead & StateOf<C>): unknown;
}
/** The compiler gives each object in a list the names of the others, as optional and undefined. */
type ByName<V> = Readonly<Record<string, V | undefined>>;
type Scope = ByName<true | ByName<readonly unknown[] | ByName<boolean | readonly unknown[]>>>;
type Readable = readonly (Key | Scope)[] | Scope;
type IndexOfQuery<Q> = Q extends {
    readonly index?: infer Name;
} ? Name : string;
/** A field with references has an index, too. */
type IndexOfReferences<R> = {
    [F in keyof R & string]: `${F} in ${R[F] & string}`;
}[keyof R & string];
type WrongInCollection<Name extends string, Wanted, Definition> = Wanted extends object ? Definition extends CollectionDefinition<unknown, unknown, unknown, infer Q, infer R, infer Totals> ? `the collection '${Name}' has no index '${Unknown<keyof Wanted, IndexOfQuery<Q> | IndexOfReferences<R> | 'totals'>}'` | `the collection '${Name}' has no total '${WrongTotal<Wanted['totals' & keyof Wanted], Totals>}'` : never : never;
type WrongTotal<Open, Totals> = Open extends readonly unknown[] | undefined ? never : Unknown<keyof Open, unknown extends Totals ? string : keyof Totals>;
/** The host fails on a name that is present and undefined. */
type Undefined<S> = S extends readonly unknown[] | boolean | undefined ? never : {
    [Name in Literals<S>]: (unknown extends S[Name] ? never : undefined extends Required<S>[Name] ? `'${Name}' may be undefined; leave it out instead` : never) | Undefined<S[Name]>;
}[Literals<S>];
/** The compiler allows excess names in what a function returns, so this type looks for them. */
type WrongInRead<R, C> = R extends Key ? never : R extends readonly (infer One)[] | Promise<infer One> ? WrongInRead<One, C> : WrongCollection<keyof R, C> | Undefined<R> | {
    [Name in Literals<R> & keyof C]: WrongInCollection<Name, R[Name], C[Name]>;
}[Literals<R> & keyof C];
/** An argument may have more fields than its job declares, and wider types, such as a claim's. */
type Tolerated<Given, Declared> = [Given | Declared, Extract<Declared, readonly unknown[]>] extends [object, never] ? {
    [F in keyof Declared]: Declared[F] | Tolerated<Given[F & keyof Given], Declared[F]>;
} & Omit<Given, keyof Declared> : Declared extends Given ? Given : Extract<Given, Declared>;
type ArgumentOf<T, Name> = Name extends keyof T ? T[Name] : unknown;
/**
 * What `schedule` takes after the name. In generic code the compiler cannot decide a condition, and
 * would accept nothing for it. As an index, such a condition counts as `string`.
 */
type Scheduled<Declared, A> = {
    readonly required: [args: A, options?: ScheduleOptions];
    readonly optional: [args?: A, options?: ScheduleOptions];
    readonly [unchecked: string]: [args?: unknown, options?: ScheduleOptions];
}[unknown extends Declared ? string : undefined extends Declared ? 'optional' : 'required'];
/** Always `never`. The compiler infers `Given` from here, since it does not look into an index. */
type Inferring<Given> = [Given] extends [unknown] ? never : [args: Given, options?: ScheduleOptions];
/**
 * The transaction of a function in the rules.
 * @typeParam T The type of the argument of each job and action, by name.
 */
interface RuleTransaction<C = NoNames, T = NoNames> extends Omit<Transaction<C>, 'schedule'> {
    /**
     * Sets a timer for this job or action, if the transaction commits. Returns the timer's id. It
     * takes any name, because a job may come from a spread object or belong to another peer.
     */
    schedule<Name extends string, Given = unknown>(name: Name, ...rest: Scheduled<ArgumentOf<T, Name>, ArgumentOf<T, Name> | Tolerated<Given, ArgumentOf<T, Name>>> | Inferring<Given>): string;
}
/** A parameter without a declared type is `never`, and takes anything. */
type ParameterOf<Code, Name, At extends number> = [Name] extends [keyof Code] ? NonNullable<Code[Name]> extends (...given: infer P) => unknown ? [P[At]] extends [undefined] ? unknown : P[At] : unknown : unknown;
/**
 * Jobs whose names are only known as `string` may differ in their arguments. The `& unknown` makes
 * editors and declarations show the result.
 */
type TimersOf<JobName extends string, Jobs, ActionName extends string, Actions> = {
    [Name in JobName | ActionName]: string extends Name ? unknown : Name extends JobName ? ParameterOf<Jobs, Name, 1> : ParameterOf<Actions, Name, 0>;
} & unknown;
/** Infers those functions of an object whose types do not depend on the inference. */
type Each<Code> = {
    readonly [Name in keyof Code]?: Code[Name];
};
type Named<Name extends string, F> = {
    readonly [N in Name]?: unknown;
} & Readonly<Record<string, F>>;
type TypedContext<C, T> = Omit<ActionContext<C>, 'db'> & {
    readonly db: {
        transaction<R>(fn: (tx: RuleTransaction<C, T>) => R | Promise<R>, options?: TransactionOptions): Promise<R>;
    } & Database<C>;
};
type TypedJob<C, T> = (tx: RuleTransaction<C, T>, args: never) => unknown;
type TypedAction<C, T> = (args: never, context: TypedContext<C, T>) => unknown;
/** The parameters of a method need not fit exactly, so a function may name a narrower argument. */
type Run<A, Tx> = {
    run(tx: Tx & {
        readonly who: WhoInRoom;
    }, args: A): unknown;
}['run'];
type CallIn<Tx, A> = Run<A, Tx> | {
    /** Any Standard Schema. `run` gets what it makes of the caller's argument. */
    readonly args?: StandardSchemaV1<unknown, A>;
    readonly run: Run<A, Tx>;
};
/** A function of `Rules.calls`. */
type RuleCall<A = unknown, C = NoNames> = CallIn<Transaction<C>, A>;
/** `typeof rules`: it has the types of the calls and collections, for `openDatabase`. */
interface DefinedRules<C extends CollectionDefinitions, F extends object> extends Rules {
    readonly collections?: C;
    readonly calls?: F;
}
/** Nothing is inferred from here. Unlike `NoInfer`, it leaves no trace in the result. */
type Known<T> = [T][T extends unknown ? 0 : never];
/**
 * The compiler fixes a type parameter at the first function whose parameters depend on it. So jobs
 * and actions are inferred twice: `Jobs` and `Actions` for each other, and `AllJobs` and
 * `AllActions` for the functions below them.
 * @typeParam M The type of each call's argument, by name.
 * @typeParam F The calls.
 * @typeParam W The collection of each write rule, by name.
 * @typeParam R What `read` returns.
 */
type DefineRules = <const C extends CollectionDefinitions = NoNames, M = NoNames, F extends object = NoNames, const W extends Readonly<Record<string, unknown>> = Readonly<Record<string, string>>, R extends Readable | Promise<Readable> = ReturnType<NonNullable<Rules['read']>>, JobName extends string = never, ActionName extends string = never, Jobs = unknown, Actions = unknown, AllJobs = unknown, AllActions = unknown>(rules: Pick<Rules, 'version' | 'logins' | 'authenticate' | 'guests' | 'members'> & {
    readonly collections?: C & Referring<C>;
    readonly create?: (who: WhoInRoom, room: string) => unknown;
    readonly access?: (who: WhoInRoom, read: StateOf<C>) => Access | Promise<Access>;
    readonly read?: Unless<WrongInRead<Known<R>, Known<C>>, (who: WhoInRoom, read: StateOf<C>) => R>;
    readonly write?: WriteRulesOf<Known<C>, W>;
    readonly presence?: boolean | PresenceDecider<WhoInRoom, StateOf<C>>;
    readonly jobs?: (Named<JobName, TypedJob<Known<C>, Known<TimersOf<JobName, Jobs, ActionName, Actions>>>> & Each<Jobs> & Each<AllJobs>) | undefined;
    readonly actions?: (Named<ActionName, TypedAction<Known<C>, Known<TimersOf<JobName, Jobs, ActionName, Actions>>>> & Each<Actions> & Each<AllActions>) | undefined;
    readonly setUp?: (tx: RuleTransaction<Known<C>, Known<TimersOf<JobName, AllJobs, ActionName, AllActions>>>, who: WhoInRoom) => unknown;
    readonly calls?: F & {
        readonly [Name in keyof M]: CallIn<RuleTransaction<C, Known<TimersOf<JobName, AllJobs, ActionName, AllActions>>>, M[Name]>;
    };
}) => DefinedRules<C, F>;
/**
 * Defines the permissions and server functions of your app, with types. {@link Rules} lists what
 * you can pass. In Node they are checked immediately; in a page, the host that loads them checks
 * them.
 * @throws VALIDATION
 * @example
 * ```ts
 * import { defineRules } from 'harmonydb'
 *
 * export default defineRules({
 *   version: 1,
 *   read: who => [['note', who.id]],
 *   write: {
 *     ownNotes: { prefix: ['note'], allow: (who, { key }) => key[1] === who.id },
 *   },
 * })
 * ```
 */
declare const defineRules: DefineRules;

interface SignalingLimits {
    /** Connections in total; further ones get HTTP 503. Default 10,000. */
    readonly connectionsMax?: number;
    /** Connections in one room; further ones are closed with 4409. Default 256. */
    readonly connectionsPerRoomMax?: number;
    /**
     * Connections from one address, or one /64 network in IPv6; further ones get HTTP 429. Default
     * 1,024. Many tabs may share an address, and all clients behind a reverse proxy do, unless it is
     * named in `trustProxy`.
     */
    readonly connectionsPerAddressMax?: number;
    /**
     * Signals that one connection may send in a burst, and per second on average. Relayed data does
     * not count. Defaults 2,000 and 200.
     */
    readonly framesBurstMax?: number;
    readonly framesPerSecondMax?: number;
    /** Unread bytes of signals that may wait for one connection. Default 1 MiB. */
    readonly backlogBytesMax?: number;
    /** Links through the server that one connection has opened and not closed. Default 128. */
    readonly pipesPerConnectionMax?: number;
    /**
     * Bytes a second that the server relays from one connection, and in one room. Faster senders are
     * slowed down. Defaults 4 MiB and 16 MiB.
     */
    readonly relayBytesPerSecondMax?: number;
    readonly relayRoomBytesPerSecondMax?: number;
    /**
     * Relayed bytes that may wait for one connection, in one room, and in all rooms. Beyond that,
     * links to clients that lag are closed. Defaults 4 MiB, 16 MiB and 256 MiB.
     */
    readonly relayQueueBytesMax?: number;
    readonly relayRoomQueueBytesMax?: number;
    readonly relayTotalQueueBytesMax?: number;
}

interface WitnessLimits {
    /** Bytes of one room. Default 256 MiB. */
    readonly roomBytesMax: number;
    /** Bytes of all rooms. Default 16 GiB. */
    readonly totalBytesMax: number;
    /** New rooms from one address, or one /64 network in IPv6. Default 100. */
    readonly newRoomsPerHourMax: number;
    /** A room that no device has opened for so long is erased. Default: never. */
    readonly expireAfterDays: number;
}

/** A witness: its connections, the rooms that they use, and the budgets that all rooms share. */

interface WitnessStats {
    readonly rooms: number;
    /** The stored bytes, as `totalBytesMax` counts them. */
    readonly bytes: number;
    readonly connections: number;
    /** Devices, new rooms and writes that were refused. */
    readonly refused: number;
    /** Failures of the storage. */
    readonly errors: number;
}

interface SignalingStats {
    readonly connections: number;
    readonly rooms: number;
    /** Signals that were passed on. */
    readonly framesRelayed: number;
    /** Connections that were refused or closed by the server: malformed, too slow, over a limit. */
    readonly refused: number;
    /** What the relay carries. `pipes` are links, also those to the server's own peer. */
    readonly relay?: {
        readonly pipes: number;
        /** Links that a limit has refused or closed. */
        readonly pipesRefused: number;
        readonly bytesRelayed: number;
        readonly bytesQueued: number;
    };
    /** Absent without a witness. */
    readonly witness?: WitnessStats;
}

/**
 * The signalling server introduces the peers of a room to each other, and relays between those
 * that have no other link. This file admits connections over HTTP; `rooms.ts` serves them.
 *
 * It holds no secrets and authenticates no one: any client that knows a room's name can listen and
 * send in it, from any web page (the Origin header is ignored). Peers prove to each other that they
 * know the room's secret, bound to the keys of their connection, so neither a stranger nor this
 * server can join or intercept. The server has to stay available:
 * - A frame has at most 64 KiB, and Node limits the head of a request.
 * - Connections, frames and relayed bytes are limited (`limits.ts`).
 * - No input makes it throw: every socket has an error listener, and every frame goes through a
 *   total decoder.
 */

interface SignalingOptions extends SignalingLimits {
    /** The path to serve. Default '/signal'. */
    readonly path?: string;
    /** Pass frames on between two peers that have no other link. Default true. */
    readonly relay?: boolean;
    /** Silence after which the server sends a heartbeat. Default 20,000; tests take less. */
    readonly heartbeatIntervalMs?: number;
    /**
     * Reverse proxies that may tell a client's address in `X-Forwarded-For`: addresses, networks such
     * as `10.0.0.0/8`, or `loopback`. Default: none.
     */
    readonly trustProxy?: readonly string[] | undefined;
    /** Hears that a limit refuses or slows clients, at most once a minute for each limit. */
    readonly onLimit?: ((message: string) => void) | undefined;
}
interface SignalingAddress {
    /** 0 takes any free port. */
    readonly port: number;
    /** Default '127.0.0.1'; '::' or '0.0.0.0' for all interfaces. */
    readonly host?: string;
}
interface SignalingServer {
    readonly port: number;
    /** The address for clients: ws://host:port. */
    readonly url: string;
    /** Returns the numbers of connections, rooms and relayed messages. */
    stats(): SignalingStats;
    /** Stops the server, and closes its connections. */
    close(): Promise<void>;
}

/** Node's `IncomingMessage`, as far as a program without Node's types needs it. */
interface UpgradeRequest {
    readonly url?: string | undefined;
    readonly headers: Readonly<Record<string, string | string[] | undefined>> & {
        readonly [name in 'origin' | 'cookie' | 'authorization']?: string | undefined;
    };
    readonly socket: {
        readonly remoteAddress?: string | undefined;
    };
}
interface WitnessOptions {
    /** The directory of its database. It is created if it is missing. */
    readonly dir: string;
    /** `Infinity` lifts a limit. */
    readonly limits?: {
        readonly [Name in keyof WitnessLimits]?: number | undefined;
    } | undefined;
    /**
     * Decides by the upgrade request whether a connection may use the witness. It is called
     * when a connection uses the witness, until it admits. Only `true` admits. Default: all are
     * admitted.
     */
    allow?(request: UpgradeRequest): boolean | Promise<boolean>;
    /** Hears failures of the storage, and what `allow` throws. Default: `console.error`. */
    readonly onError?: ((error: unknown) => void) | undefined;
}

/**
 * Deletes a database with its drafts and past versions. It needs no `encryptionKey`, and does
 * nothing if there is no such database. Files that HarmonyDB has not written stay.
 *
 * A database that is open in this process gets the event `deleted`, tries for five seconds to leave
 * its room, and closes. Other peers of the room keep their data.
 * @throws HarmonyError LOCKED (another process has it open), VERSION_MISMATCH (a newer version has
 *   written it), CORRUPT (not a directory of HarmonyDB), VALIDATION: nothing was deleted.
 *   STORAGE_LOST: call it again.
 */
declare function deleteDatabase(nameOrOptions: string | DeleteOptions): Promise<void>;
/**
 * Lists the databases that `open(name)` finds in the working directory, in the order of their
 * names. With `storage: { dir }`, lists the database in that directory and those in its subfolders.
 * It opens none of them.
 * @throws HarmonyError VALIDATION, STORAGE_LOST.
 */
declare function listDatabases(options?: ListOptions): Promise<DatabaseInfo[]>;

/**
 * Tells whether your rules would allow a write of keys, on a database in memory. It works only in
 * Node: a page gets `VALIDATION`. For documents and calls, use `testHost`.
 * @throws What a rule throws, and VALIDATION where a verdict would have the wrong reason.
 */
declare function testRules(rules: Rules, { who, state, write }: RulesTest): Promise<RulesResult>;

/**
 * Opens a database, and creates it if it does not exist. In a browser, all tabs of your origin
 * share it. In Node, it is stored in the directory `./<name>.harmony` by default. Pass a name, or
 * {@link OpenOptions}.
 * @throws HarmonyError VALIDATION, LOCKED (in Node, another process has it open), UNAUTHORIZED
 *   (such as a wrong `encryptionKey`), CORRUPT, QUOTA, STORAGE_LOST, VERSION_MISMATCH, TIMEOUT (a
 *   script could not be loaded, or the browser does not answer).
 * @example
 * ```ts
 * import { openDatabase } from 'harmonydb'
 *
 * const db = await openDatabase('notes')
 * await db.put('greeting', 'Hello')
 * console.log(await db.get('greeting')) // Hello
 * ```
 */
declare function open<const C extends CollectionDefinitions = NoNames, M = NoNames>(nameOrOptions: string | OpenOptions<C, M>): Promise<Database<C, M>>;
/** Opens a room on your server, with the types of its rules: `openDatabase<typeof rules>(…)`. */
declare function open<R extends TypeOfRules = never>(...given: OpenedWith<R>): Promise<DatabaseOf<R>>;

/**
 * What `import 'harmonydb'` provides in Node: the public API and this platform's `open`. Importing
 * it loads no native module.
 */

interface SignalingServerOptions extends SignalingOptions, SignalingAddress {
    /** Stores the encrypted logs of rooms that ask for it, so that any one device can commit. */
    readonly witness?: WitnessOptions | undefined;
}
/**
 * Starts a signalling server in Node, through which devices find each other. `GET /` returns its
 * statistics, for health checks.
 * @throws HarmonyError LOCKED if the port or the witness's directory is in use, VALIDATION if the
 *   address cannot be used, and as `open` for the witness's database.
 * @example
 * ```ts
 * import { startSignalingServer } from 'harmonydb'
 *
 * const server = await startSignalingServer({ port: 0 })
 * console.log(server.url)
 * await server.close()
 * ```
 */
declare function startSignalingServer(options: SignalingServerOptions): Promise<SignalingServer>;
/**
 * Creates a secret for a new room: 130 random bits as text. Share it only with peers that may join.
 */
declare const generateSecret: () => string;
/**
 * The type of the errors that HarmonyDB throws. Recognise them with `isHarmonyError`, because
 * `instanceof` fails across workers and copies of the package.
 * @interface
 */
type HarmonyError = HarmonyError$1;

export { type AbortSignalLike, type Access, type Action, type ActionContext, type ActionSignal, type AddOp, type AddOptions, type Added, type AnyOf, type Bounds, type CallOptions, type CallsOf, type Change, type Check, type Cluster, type ClusterStatus, type Collection, type CollectionDefinition, type CollectionDefinitions, type CollectionOptions, type CollectionReader, type CollectionReaders, type CollectionWriter, type Collections, type Column, type Committed, type ConnectedGuest, type Consistency, type Database, type DatabaseEvent, type DatabaseInfo, type DatabaseOf, type DecideOptions, type DefinedRules, type DeleteOptions, type Diagnosis, type DiagnosisCheck, type DiagnosisStep, type DirectCallOptions, type Document, type DocumentDraft, type DocumentWriteOptions, type Draft, type DraftCollection, type DraftCollections, type DraftRefusal, type EncryptionKey, type Entry, type ErrorCode, type ExportOptions, type ExportStream, type GuestInvitation, type GuestLimits, type GuestOptions, type GuestStatus, type HarmonyError, type Health, type HostedOptions, type IceConfiguration, type ImportOptions, type ImportProgress, type ImportSource, type Include, type Included, type IndexDefinition, type Indexable, type Isolation, type Issue, type Job, type JoinOptions, type Key, type KeyPart, type KeySpace, type LinkJoinOptions, type LinkOptions, type ListOptions, type Live, type LiveState, type Login, type Member$1 as Member, type MemberLimits, type MergeConflict, type Merged, type MoveOptions, type Mutate, type Mutator, type Mutators, type NoNames, type NostrRelays, type Op, type OpenOptions, type OpenOptionsOf, type OpenTransaction, type OpenedWith, type Operators, type OwnBytes, type Page, type PastVersion, type PrepareOptions, type Prepared, type PreparedTransaction, type PreparedTransactions, type Presence, type PresenceEntry, type PresenceState, type Query, type Range, type ReadOptions, type Reader, type Recovered, type Referring, type Row, type RuleCall, type RuleRead, type RuleState, type RuleTransaction, type Rules, type RulesResult, type RulesTest, type Scan, type ScanOptions, type ScheduleOptions, type ShareOptions, type Signaling, type SignalingLimits, type SignalingServer, type SignalingServerOptions, type SignalingStats, type Snapshot, type Space, type SpaceBatch, type SpaceRange, type SpaceStatus, type Status, type Timer, type TimerCode, type TimerFailure, type TimerFilter, type Timers, type TotalDefinition, type Transaction, type TransactionCollection, type TransactionCollections, type TransactionOptions, type TypeOfRules, type UntypedCalls, type WatchAllOptions, type WatchBatch, type WatchEvent, type WatchOptions, type Where, type Who, type WhoInRoom, type WriteOptions, type WriteRule, type WrittenDocument, anyOf, arrayRemove, arrayUnion, batchBytesMax, batchOpsMax, collection, defineRules, deleteDatabase, generateSecret, getManyKeysMax, increment, isHarmonyError, keyBytesMax, listDatabases, open, open as openDatabase, patch, startSignalingServer, testRules, valueBytesMax };

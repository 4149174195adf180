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
declare class HarmonyError extends Error {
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
declare function isHarmonyError(error: unknown, code?: ErrorCode): error is HarmonyError;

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

type Field<T, F> = T extends unknown ? (F extends keyof T ? T[F] : undefined) : never;
/** An array has an entry for each of its elements. */
type Element<V> = V extends Uint8Array ? V : V extends readonly (infer E)[] ? E : V;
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
    error: HarmonyError;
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
type Known<C> = [C][C extends unknown ? 0 : never];
/** The code that timers run, by the names that `Transaction.schedule` takes. */
interface TimerCode<C = NoNames> {
    /**
     * Background jobs by name: transactions that `tx.schedule` runs later. A timer whose name this
     * code lacks waits for a peer that has it.
     */
    jobs?: Readonly<Record<string, Job<never, Known<C>>>> | undefined;
    /** Background work with side effects, such as sending mail, by name. Each runs at least once. */
    actions?: Readonly<Record<string, Action<never, Known<C>>>> | undefined;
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

/**
 * What the storage knows of encryption. The keys and the cipher itself are in
 * `src/database/encryption.ts`, which is loaded only for databases with a key.
 *
 * CIPH1  `encrypt` never uses a nonce twice, not even after a crash or in a copy of the store.
 * CIPH2  `decrypt` returns only what `encrypt` made with the same key and the same `about`.
 */

interface Cipher {
    /**
     * Encrypts the content of bytes[from, to) in place, and fills the room around it.
     * @param about Stored beside it in plain, and bound to it. Must not overlap it.
     */
    encrypt(bytes: Uint8Array, from: number, to: number, about: Uint8Array): void;
    /**
     * Total. Returns the content of bytes[from, to), which stay as they are. It is valid until the
     * next call. Undefined: these bytes or `about` were changed, or belong to another place.
     */
    decrypt(bytes: Uint8Array, from: number, to: number, about: Uint8Array): Uint8Array | undefined;
}
/** The keys of one store. */
interface StoreKeys {
    /** `saltBytes` long. */
    readonly salt: Uint8Array;
    /** `checkBytes` that tell whether the user's key is the right one, and nothing else. */
    readonly check: Uint8Array;
    /** Turns a complete superblock into an encrypted one. The caller adds the checksum. */
    sealBlock(block: Uint8Array): void;
    /** Each use has a key of its own, so nothing can be moved from one file to another. */
    cipher(use: 'superblock' | 'pages' | 'log' | 'incoming' | 'outbox' | 'records'): Cipher;
}
/** What an encrypted superblock says, or why this key does not open it. */
type OpenedBlock = {
    readonly content: Uint8Array;
    readonly keys: StoreKeys;
} | {
    readonly refusal: HarmonyError;
};
/** Made from the user's key. */
interface Encryption {
    /** @param salt Default: a new one, for a new store. */
    keys(salt?: Uint8Array): StoreKeys;
    /** Total. Undefined: the block is damaged, although its checksum is right. */
    openBlock(block: Uint8Array): OpenedBlock | undefined;
    /** The refusal of a store that is not encrypted. */
    notEncrypted(): HarmonyError;
}

/**
 * Branded identifiers: the compiler refuses a term where an index is meant, and any other string as
 * a peer id.
 */
declare const brand: unique symbol;
type Branded<T, B extends string> = T & {
    readonly [brand]: B;
};
/**
 * 32 lower-case hex digits: the first 128 bits of SHA-256 over the peer's Ed25519 public key. Sorts
 * as a string.
 */
type PeerId = Branded<string, 'PeerId'>;
/**
 * 32 lower-case hex digits, drawn at random when a group is created; stores with different ones
 * never mix.
 */
type ClusterId = Branded<string, 'ClusterId'>;

/**
 * The ports: everything that the core may ask of its platform. One conformance suite
 * (`test/conformance`) holds each adapter (Node's file system, IndexedDB, the simulation) to the
 * numbered rules below.
 *
 * Common rules
 * PORT1  Each call completes by callback, exactly once. Calls of one method of one object complete
 *       in order. A read may overtake a sync.
 * PORT2  A callback may run before the call returns, where the platform answers synchronously.
 *       Callers must handle both.
 * PORT3  Errors are `HarmonyError`s (QUOTA, STORAGE_LOST, CORRUPT, LOCKED, CLOSED). They are passed
 *       to the callback, never thrown.
 * PORT4  Bytes passed to a port belong to the port until the call completes: the caller must not
 *       change them. Bytes that a port returns belong to the receiver.
 */

/** `undefined` means done. */
type Done = (error: HarmonyError | undefined) => void;
type Result<T> = {
    readonly ok: true;
    readonly value: T;
} | {
    readonly ok: false;
    readonly error: HarmonyError;
};
type Completion<T> = (result: Result<T>) => void;
/**
 * An append-only byte sequence, addressed by offsets that only grow.
 *
 * LOG1  A new log has start = end = 0. `append` extends `end` at once, by the length given; `read`
 *       returns appended bytes at once.
 * LOG2  After `sync` has completed without an error, every byte appended and every truncation made
 *       before that call survives any crash. Before that, any subset may survive, torn at sector
 *       boundaries (512 bytes).
 * LOG3  After a crash and reopening, `end` may lie past the last byte that survived: the bytes
 *       between hold zeros or what was appended there. `end` never lies before a byte that a
 *       completed `sync` covered; if the medium lost such bytes and the adapter can tell, opening
 *       fails with CORRUPT.
 * LOG4  `truncate(end)` cuts the tail: `end` moves back. The bytes cut never appear again, not even
 *       after later appends.
 * LOG5  `dropFront(offset)` lets the adapter free what lies before `offset`; `start` moves up to a
 *       value at or below it. It takes effect no later than the next completed sync.
 * LOG6  A failed `sync` is final: every later call completes with STORAGE_LOST (or QUOTA if an
 *       append found no space). The owner must treat it as its own crash and never retry on the
 *       same object.
 * LOG7  `read` of a range outside start…end completes with CORRUPT. A read never returns fewer
 *       bytes than asked.
 * LOG8  `close` completes after all pending calls; afterwards every call completes with CLOSED.
 * LOG9  After `rewrite(offset)`, the next sync writes everything from `offset` on, cut bytes
 *       included, even if the platform takes it for written. After a failed sync, Linux marks the
 *       pages in its cache as clean: a process that reopens the log reads bytes that are not on the
 *       medium, and that a plain sync does not write.
 * LOG10 If `copies` is true, the caller may change `bytes` as soon as `append` has returned.
 * LOG11 As PAGE8, for `read`.
 * LOG12 While `isWritten` is true, every appended byte survives the end of the process, though not
 *       a power failure. It is absent where only a sync stores anything.
 */
interface LogFile {
    readonly start: number;
    readonly end: number;
    readonly copies?: boolean;
    readonly isWritten?: boolean;
    append(bytes: Uint8Array): void;
    sync(done: Done): void;
    /**
     * Present where a sync blocks the thread. It calls `begin`, which starts a sync, after the
     * platform has delivered the events that are ready, so that one sync covers their writes as well.
     * Where it is absent, syncs run beside the thread and start at once.
     */
    gather?(begin: () => void): void;
    /** @param into Memory to reuse, at least `length` bytes. */
    read(offset: number, length: number, done: Completion<Uint8Array>, into?: Uint8Array): void;
    truncate(end: number): void;
    dropFront(offset: number): void;
    rewrite(offset: number): void;
    close(done: Done): void;
}
/**
 * Extents of whole sectors at fixed offsets; offset and length are multiples of `sectorBytes`.
 *
 * PAGE1  `read` of an extent returns what was last written there; sectors never written read as
 *       zeros.
 * PAGE2  After `sync` has completed without an error, every write made before that call survives
 *       any crash. Before that, any subset may survive, torn at sector boundaries; sectors not
 *       written since the last sync are never harmed.
 * PAGE3  An extent has at most `extentBytesMax` bytes. Misaligned or oversized calls are bugs
 *       (assertion).
 * PAGE4  `bytes` is the file's length: the end of the last sector ever written and not cut by
 *       `truncate`.
 * PAGE5  As LOG6: a failed sync or write is final. As LOG8: `close`.
 * PAGE6  After `rewrite` of an extent, the next sync writes it, even if the platform takes it for
 *       written (LOG9).
 * PAGE7  If `copies` is true, the caller may change `bytes` as soon as `write` has returned.
 * PAGE8  `read` may return the first `length` bytes of `into`, but only if it completes before it
 *       returns.
 */
interface PageFile {
    readonly sectorBytes: number;
    /**
     * The sector size of files whose superblock does not record it (before format 3), if it differs
     * from `sectorBytes`.
     */
    readonly sectorBytesOnce?: number;
    readonly extentBytesMax: number;
    /** The page size that the engine should use for new files here. */
    readonly pageBytesPreferred: number;
    readonly copies?: boolean;
    readonly bytes: number;
    write(offset: number, bytes: Uint8Array): void;
    /** @param into Memory to reuse, at least `length` bytes. */
    read(offset: number, length: number, done: Completion<Uint8Array>, into?: Uint8Array): void;
    sync(done: Done): void;
    truncate(bytes: number): void;
    rewrite(offset: number, length: number): void;
    close(done: Done): void;
}
/**
 * One peer's storage. The adapter holds it exclusively (a lock on the directory, a Web Lock on the
 * slot).
 *
 * DIR1  `openLog` and `openPages` create a missing file. Names match [a-z0-9-]{1,32}. A name is
 *       open at most once at a time.
 * DIR2  A new file survives a crash no later than after its first completed `sync`.
 * DIR3  `list` names the files that exist; `remove` deletes a closed one.
 * DIR4  `close` closes all open files and releases the lock. After a crash the lock is free.
 */
interface Directory {
    /** If present, the owner encrypts what it writes. The files themselves know nothing of it. */
    readonly encryption?: Encryption | undefined;
    openLog(name: string, done: Completion<LogFile>): void;
    openPages(name: string, done: Completion<PageFile>): void;
    list(done: Completion<readonly string[]>): void;
    remove(name: string, done: Done): void;
    close(done: Done): void;
}
interface SlotEvents {
    /** The slot's owner is back and waits for it. May be called several times. */
    onWanted(): void;
    /** The lock on the slot was lost while its directory was open. */
    onLost(): void;
}
/** What the list of slots says about a store. */
interface SlotEntry {
    readonly peer: PeerId;
    readonly cluster: ClusterId;
    /** Its room, and whether it has left it, as in its superblock. */
    readonly home: number;
    readonly hasData: boolean;
    /** The last applied entry of space 0, and the sum of those of the other spaces. */
    readonly applied: number;
    readonly appliedInSpaces: number;
    /** When its peer last started, by the wall clock. It tells one holder from the next. */
    readonly openedMs: number;
}
interface SlotState {
    readonly slot: number;
    /** No process holds it, or waits for it. */
    readonly isFree: boolean;
    /** Undefined: no holder has recorded one. */
    readonly entry: SlotEntry | undefined;
    /**
     * Only for a holder that keeps no entries (a tab of 0.2): whether a process of the profile
     * says that it has the data of the room.
     */
    readonly hasRoom?: boolean | undefined;
}
/**
 * The storage of this database's peers on this machine, where several run side by side and one may
 * take over another's (tabs of a browser): numbered slots, each with a lock and an entry in a list.
 * A peer is its storage, so only the holder of a slot may run its peer.
 *
 * SLOT1  `list` names the slots that have a store, other than the own one.
 * SLOT2  `take` never waits: it completes with undefined if another process was faster. The new
 *       holder has the lock before it reads the first byte, and until it closes the directory or
 *       its process ends.
 * SLOT3  A frozen process keeps its slots.
 * SLOT4  `whenFree` calls back once, after the present holder has released the slot or has ended.
 *       The caller does not get the lock by that: a frozen caller would keep it from all others.
 * SLOT5  Only the holder calls `record`. The entry outlasts it. A failure is not reported, because
 *       the next holder records the entry again.
 * SLOT6  `remove` closes the directory of a taken slot, and deletes its store and its entry. After
 *       a crash the store is whole or empty. A store with a file `merge-N` stays (LOCKED), because
 *       no other member has what is in it.
 */
interface Slots {
    /** The slot of this process's own peer. */
    readonly own: number;
    /** @param room For `SlotState.hasRoom`. */
    list(room: string | undefined, done: Completion<readonly SlotState[]>): void;
    whenFree(slot: number, done: () => void): Cancel;
    take(slot: number, events: SlotEvents, done: Completion<Directory | undefined>): void;
    /** @param room The name of its room, if the slot is a member there and has its data. */
    record(slot: number, entry: SlotEntry, room: string | undefined): void;
    remove(slot: number, done: Done): void;
}
/** Returned by `Clock.after`; cancelling twice or after it fired does nothing. */
type Cancel = () => void;
/**
 * CLOCK1  `now` never goes back within one process; its origin is arbitrary. Milliseconds, with
 *       fractions.
 * CLOCK2  `wall` is the platform's estimate of the milliseconds since 1970: it may jump. For
 *       display and hints only.
 * CLOCK3  `after` runs the callback once, never before the call returns and not before `delayMs` by
 *       `now`; it may be (much) late.
 * CLOCK4  `soon` runs the callback after the current code has finished and, if possible, before the
 *       platform does other work: the output of one event-loop turn leaves together.
 */
interface Clock {
    now(): number;
    wall(): number;
    after(delayMs: number, run: () => void): Cancel;
    soon(run: () => void): void;
}
/** RAND1  Cryptographically strong outside the simulation; repeatable from the seed inside it. */
interface Random {
    fill(bytes: Uint8Array): void;
}
/**
 * `consensus` carries Raft and requests, `bulk` carries large data that can wait: a full bulk lane
 * never delays the other.
 */
type Lane = 'consensus' | 'bulk';
/** `browser`: the browser itself, between two of its tabs. */
type LinkMedium = 'webrtc' | 'tcp' | 'browser' | PipeMedium;
interface EndpointEvents {
    onMessage(lane: Lane, bytes: Uint8Array): void;
    /** `bufferedBytes(lane)` fell to the low-water mark after it had been above it. */
    onDrain(lane: Lane): void;
    onClose(reason: string): void;
}
/**
 * One end of an open connection between two peers.
 *
 * END1  Each lane is reliable, ordered and keeps message boundaries until the connection closes.
 *       Messages have 1 to `messageBytesMax` bytes.
 * END2  `send` never throws and never blocks; what the platform does not accept yet is queued, and
 *       counted in `bufferedBytes`. The sender watches the high-water mark; the endpoint closes
 *       itself (reason `overflow`) rather than queue more than 16 MiB.
 * END3  `binding` is equal at both ends, and differs for every connection that a third party could
 *       have intercepted: a hash over both DTLS fingerprints (sorted), or over the secret name of a
 *       link within one browser. Empty where the platform does not reveal them: then the mesh
 *       refuses the link.
 * END4  `onClose` comes exactly once, whichever side closed; no event follows it. Messages that
 *       arrive before the call to `listen` wait for it.
 * END5  The mesh calls `trust` once both sides have proved themselves. After that, the endpoint may
 *       move to a cheaper connection between the same two peers. The rules above go on to hold.
 *       If both sides pass `onShortcut`, it does not move. It passes that connection to the caller,
 *       as an endpoint for the consensus lane that closes with this one at the latest.
 */
interface Endpoint {
    readonly binding: Uint8Array;
    readonly messageBytesMax: number;
    /**
     * What carries the consensus lane now. `undecided`: a pipe does, and the first attempt at a
     * direct path has not ended. Default: `webrtc`.
     */
    readonly medium?: LinkMedium | 'undecided';
    trust?(onShortcut?: (shortcut: Endpoint) => void): void;
    /** A hint, which may be repeated: next to nothing will be sent for now, or that time is over. */
    rest?(isResting: boolean): void;
    listen(events: EndpointEvents): void;
    send(lane: Lane, bytes: Uint8Array): void;
    bufferedBytes(lane: Lane): number;
    close(reason: string): void;
}
/**
 * What two transports exchange before they have a link: opaque to the core, structured-clonable,
 * JSON-safe.
 */
type Introduction = {
    readonly [field: string]: unknown;
};
interface ConnectionEvents {
    /**
     * Must reach the other side's `Connection.introduce` by any route (signalling, or the mesh
     * itself).
     */
    onIntroduction(message: Introduction): void;
    onOpen(endpoint: Endpoint): void;
    /**
     * The connection never opened. After `onOpen`, the endpoint's `onClose` reports the end instead.
     */
    onFailed(reason: string): void;
}
/** One attempt to connect. */
interface Connection {
    introduce(message: Introduction): void;
    /** Abandons the attempt and closes the endpoint if it has already opened one. */
    close(): void;
}
/**
 * TRANS1  Of two peers exactly one is the initiator (the mesh picks the lower id). Introductions
 *       are exchanged in order.
 * TRANS2  Every attempt ends in `onOpen` or `onFailed` (after a timeout of the transport's own),
 *       unless closed first.
 * TRANS3  Malformed introductions end the attempt in `onFailed`; they never throw.
 * TRANS4  `adopt` takes a connection that the application made elsewhere (an RTCPeerConnection, a
 *       node-datachannel PeerConnection, a MessagePort…) and throws a HarmonyError VALIDATION for
 *       anything else. `assertAdoptable` makes the same check without taking the connection, for
 *       one that is adopted later.
 */
interface Transport {
    connect(remote: PeerId, initiator: boolean, events: ConnectionEvents): Connection;
    adopt(connection: unknown, initiator: boolean, events: ConnectionEvents): Connection;
    assertAdoptable(connection: unknown): void;
    close(): void;
}
/** `websocket`: one end of the pipe is the server's own peer. `relay`: the server passes it on. */
type PipeMedium = 'websocket' | 'relay';
/**
 * One end of a connection between two peers through a signalling server. The server can read,
 * change, drop and repeat its messages, and any client can open one in any peer's name: the user of
 * a pipe encrypts and authenticates. The rules hold with an honest server.
 *
 * PIPE1  END1, END2 and END4 hold. `messageBytesMax` is `pipeMessageBytesMax`.
 * PIPE2  Opening costs no round trip: the opener may send at once. The other end gets `onPipe`
 *       before the first message. Two peers may have several pipes, opened by either.
 * PIPE3  Each lane of each pipe has its own back-pressure, in each direction. A slow receiver makes
 *       `bufferedBytes` of the sender grow, and delays no other pipe. `onDrain` comes when it has
 *       fallen to `pipeLowWaterBytes` after it had been above that.
 * PIPE4  A pipe ends when either end closes it, when either session loses its connection to the
 *       server, or when the server refuses it: the other peer is absent or takes no pipes, or a
 *       limit is reached. The reason says which. An ended pipe never resumes.
 * PIPE5  `close` may drop what `bufferedBytes` counts. All else arrives before the other end's
 *       `onClose`. No event is raised from within `open`, `send` or `close`.
 */
interface Pipe {
    readonly medium: PipeMedium;
    readonly messageBytesMax: number;
    listen(events: EndpointEvents): void;
    send(lane: Lane, bytes: Uint8Array): void;
    bufferedBytes(lane: Lane): number;
    close(reason: string): void;
}
/**
 * RELAY1  `mediumTo` says what a pipe to that peer would be. It is undefined while the session is
 *       down, and where the server offers none: it is too old, or it relays only to its own peer.
 *       It says nothing about the other peer, which may be absent or take no pipes (PIPE4).
 * RELAY2  The server's offer may arrive after `onState('open')`, but before the first `onMessage`
 *       and `onPipe`. It changes only when the server's own peer arrives, and then before the first
 *       message of that peer.
 * RELAY3  `open` returns undefined exactly where `mediumTo` does.
 */
interface Relay {
    mediumTo(peer: PeerId): PipeMedium | undefined;
    open(to: PeerId): Pipe | undefined;
}
/** The server of a rendezvous, if it has one. What wraps a Rendezvous passes it on. */
interface RendezvousServer {
    readonly url: string;
    /** It is unreachable because this device has no network. */
    readonly isDeviceOffline?: boolean;
}
/**
 * The witness of a signalling server, on one connection.
 *
 * OFFER1  `onWitness` is called once for each connection, after `onState('open')`. The offer ends
 *       with `down`. Only a session with `onWitness` gets one, whether or not it takes pipes.
 * OFFER2  PIPE1 to PIPE5 hold, with the witness at the other end. A connection has one such pipe
 *       at a time: the server ends the former one.
 */
interface WitnessOffer {
    /** Random bytes that the server has drawn for this connection. */
    readonly challenge: Uint8Array;
    open(): Pipe;
}
interface RendezvousEvents {
    /** @param offer Undefined: this server has no witness. What wraps a Rendezvous passes it on. */
    onWitness?: ((url: string, offer: WitnessOffer | undefined) => void) | undefined;
    onMessage(from: string, message: unknown): void;
    /**
     * Another peer has opened a pipe. A session takes pipes, and has a `relay`, only if this is given
     * to `connect`. What wraps a Rendezvous passes it on.
     */
    onPipe?: ((from: PeerId, pipe: Pipe) => void) | undefined;
    /** The connection to the room is up or down. The adapter retries with back-off until closed. */
    onState(state: 'open' | 'down', reason: string, server?: RendezvousServer): void;
}
/**
 * A place where peers of one room meet (BroadcastChannel, a WebSocket server). It carries small
 * messages between connected peers and promises nothing: they may be lost, late, or forged. No
 * secret passes through it.
 */
interface RendezvousSession {
    /** `to` is a peer id, or '*' for all others in the room. */
    send(to: string, message: unknown): void;
    /** Absent where this kind of rendezvous has no pipes. What wraps a session keeps it. */
    readonly relay?: Relay | undefined;
    /**
     * Tests the connection to the server now, because a link has gone silent. After two seconds
     * without an answer the session opens a new one. If that opens first, the pipes end, and the
     * session reports 'down' and 'open'. A session that waits to retry does so at once. It is cheap
     * to call often. What wraps a session keeps it.
     */
    readonly probe?: (() => void) | undefined;
    close(): void;
}
interface Rendezvous {
    /**
     * Strangers run this place for other purposes. So a peer announces itself there rarely, and only
     * while it has no link. What wraps a Rendezvous keeps it.
     */
    readonly isSparing?: boolean;
    /**
     * Strangers know the name of this place, and can speak in the name of members. Only given where
     * members also meet in a place that strangers do not know. What wraps a Rendezvous keeps it.
     */
    readonly isPublic?: boolean;
    /** 32 bytes that all members in this place know, and that its server cannot guess. */
    readonly key?: Uint8Array;
    /** Only tabs of this browser meet here. They need no server for their links. */
    readonly isLocal?: boolean;
    connect(room: string, self: PeerId, events: RendezvousEvents): RendezvousSession;
}
/**
 * Held by one peer at a time among those that share a browser profile (tabs of one origin).
 * Platforms without such a lock grant it at once.
 */
interface FoundingLock {
    acquire(room: string, granted: (release: () => void) => void): Cancel;
}
/**
 * The platform's `WebAssembly`, as far as the core uses it. The constructors throw where programs
 * are forbidden, as by a Content-Security-Policy.
 */
interface WebAssemblyHost {
    readonly Module: new (program: Uint8Array<ArrayBuffer>) => object;
    readonly Instance: new (module: object) => {
        readonly exports: object;
    };
}
/** What a peer needs from its platform besides its Directory. */
interface Platform {
    readonly kind: 'tab' | 'node';
    readonly clock: Clock;
    readonly random: Random;
    readonly transport: Transport;
    readonly foundingLock: FoundingLock | undefined;
    /** Default: everything runs in JavaScript, with the same results. */
    readonly webAssembly?: WebAssemblyHost | undefined;
    /**
     * Names what fails as one with this peer, as the tabs of a browser profile do. Default: the peer
     * fails alone.
     */
    readonly domain?: string | undefined;
}

/**
 * Recorded histories, as `harmonydb check FILE` reads them: one JSON object a line, for each event
 * of a client, in the order in which one recorder saw them.
 *
 *   {"client": 0, "type": "invoke", "op": "put", "key": "x", "value": 1}  before the call
 *   {"client": 0, "type": "ok"}                                           after it, with its answer
 *
 * `client`: a string or a number, with one call at a time. `type`: "invoke"; "ok", the answer is
 * known; "fail", the call certainly had no effect; "info", the outcome is unknown. A call without
 * an end counts as "info". `time`: optional, a number in any unit, for readers only. All other
 * fields belong to the model (key-value.ts, list-append.ts, invariants.ts). Empty lines are
 * skipped. Unknown fields and types are errors.
 *
 * A call has two lines, and their order counts instead of timestamps. So if a recorder dies, its
 * pending calls are in the file, and no synchronized clocks are needed.
 */
/** A result, or the problem that makes the input invalid. */
type Decoded<T> = {
    readonly ok: true;
    readonly value: T;
} | {
    readonly ok: false;
    readonly problem: string;
};
/** The result of every model. */
interface Report {
    readonly model: string;
    /** `undecided`: the limit of the search was reached. */
    readonly verdict: 'holds' | 'violated' | 'undecided';
    readonly calls: number;
    readonly findings: readonly Finding[];
}
interface Finding {
    /** A name that the model documents, such as `G1a`. */
    readonly kind: string;
    /** Allowed findings are reported, but do not affect the verdict. */
    readonly allowed: boolean;
    /** First lines of the calls involved. */
    readonly lines: readonly number[];
    /** Text for people, one element a line. */
    readonly explanation: readonly string[];
}

/**
 * `list-append`: transactions that append to lists and read them, checked in the manner of Elle
 * (Kingsbury and Alvaro, "Elle: inferring isolation anomalies from experimental observations", VLDB
 * 2020). Field of "invoke" and of the line that ends the transaction:
 *
 *   txn: [["append", key, element], ["read", key], ["read", key, [element, ...]], ...]
 *
 * Keys and elements are any JSON. The `txn` of the last line counts. "ok" requires one, with the
 * lists that were read. Each element is appended to a key only once in a history, so that a read
 * identifies the transaction that appended it.
 *
 * The longest list read from a key gives the order of its versions. Anything else that committed
 * transactions appended comes later. From that follow the edges: ww (the second wrote the next
 * version), wr (the second read the first one's version), rw (the second wrote the version after
 * the one that the first read) and, for strictness, rt (the first ended before the second began). A
 * transaction with an unknown outcome counts as committed if any of its appends was read, and is
 * ignored otherwise.
 *
 * Each level forbids the following, and everything above it (Adya's PL-2, generalised snapshot
 * isolation without real time, PL-3, and PL-3 with real time):
 *
 *   read-committed        G0 (dirty write: ww cycle)
 *                         G1a (aborted read), G1b (intermediate read), G1c (cycle of ww and wr)
 *                         garbage (an element that was never appended)
 *                         duplicate (an element twice in a list)
 *                         internal (a read does not end with the transaction's own earlier appends)
 *                         incompatible-order (two lists of a key, neither of which begins with the
 *                         other; or a transaction's appends in a different order)
 *   snapshot              lost-update (two transactions read one version and both append to it)
 *                         G-single (read skew: a cycle with one rw)
 *                         G-nonadjacent (a cycle in which no two rw are adjacent)
 *   serializable          G2-item (write skew: a cycle with two adjacent rw)
 *   strict-serializable   each of the cycles with an rt edge in it, as NAME-realtime
 *
 * Appends are assumed to be atomic. An application that appends by reading and writing a list loses
 * updates at read-committed, and these are reported as incompatible-order. For each group of
 * entangled transactions, only the worst kind of cycle is reported.
 */

declare const isolationLevels: readonly ['read-committed', 'snapshot', 'serializable', 'strict-serializable'];
type CheckedLevel = (typeof isolationLevels)[number];

/** The checkers by name, and a function that checks the text of a history. */

declare const historyModels: readonly ['key-value', 'list-append', 'bank', 'set', 'counter'];
type HistoryModel = (typeof historyModels)[number];
interface CheckOptions {
    readonly model?: HistoryModel;
    /** For `list-append`. Default: strict-serializable. */
    readonly level?: CheckedLevel;
    /**
     * For `key-value`: states to remember for one key, about 100 bytes each, before the result is
     * undecided. Default: 2,000,000.
     */
    readonly statesMax?: number;
    /** Reports how much of the history has been checked. */
    readonly progress?: (done: number, total: number) => void;
}
/**
 * Checks whether recorded calls fit a consistency model. Pass them as JSON lines, whose fields
 * `harmonydb check --help` lists. Never throws: an invalid line is a problem that names its number.
 */
declare function checkHistory(text: string, options?: CheckOptions): Decoded<Report>;

/**
 * Checks whether a history of overlapping operations is linearizable. This is the search of Wing
 * and Gong ("Testing and verifying concurrent objects", 1993) with Lowe's memory of visited states
 * ("Testing for linearizability", 2017). It walks over calls and returns in real-time order. Any
 * operation that has been called may come next if the model allows its answer. The search
 * backtracks when it reaches a return whose operation has not been taken.
 *
 * An operation with an unknown answer (a timeout, a crash of the client) has `returned` undefined:
 * it may take effect at any time after its call, or never. The caller leaves out operations that
 * certainly had no effect.
 *
 * The memory is exact, not a hash. It consists of the first operation (in the order of calls) that
 * is not taken, bits for the operations taken after it, bits for those with an unknown outcome, and
 * the state. So the cost of a step depends on how many operations overlap, not on the length of the
 * history.
 */
interface Operation<I, O> {
    readonly client: number;
    readonly input: I;
    /** Undefined if the answer is unknown. */
    readonly output: O | undefined;
    /** Virtual time in any unit. A return and a call at the same time count as overlapping. */
    readonly called: number;
    readonly returned: number | undefined;
}
interface Model<S, I, O> {
    readonly initial: S;
    /**
     * Returns the state after an operation. Undefined if an object in `state` cannot return `output`.
     * An undefined `output` matches any answer.
     */
    step(state: S, input: I, output: O | undefined): {
        readonly state: S;
    } | undefined;
    /** Returns a text that identifies a state. It must differ for different states. */
    fingerprint(state: S): string;
}
type Verdict<I, O, S = unknown> = {
    readonly ok: true;
    readonly statesVisited: number;
} | {
    readonly ok: false;
    /**
     * An order of operations that gets as far as any, and the return that no order can explain:
     * the shortest invalid prefix ends with it.
     */
    readonly explained: readonly Operation<I, O>[];
    readonly stuckAt: Operation<I, O>;
    /** States that are possible when only `stuckAt` is left to explain, sixteen at most. */
    readonly possible: readonly S[];
    readonly statesVisited: number;
};
/**
 * Checks whether concurrent operations behave as if they ran one at a time, in real-time order.
 * Exponential in the worst case, but fast for histories that are linearizable, or that go wrong
 * early. If keys are independent, split the history by key first.
 */
declare function checkLinearizable<S, I, O>(model: Model<S, I, O>, history: readonly Operation<I, O>[]): Verdict<I, O, S>;
/**
 * One key of a key-value store with versioned writes: the object that HarmonyDB's simple operations
 * act on.
 */
type RegisterInput = {
    readonly type: 'read';
}
/** `undefined` deletes. */
 | {
    readonly type: 'write';
    readonly value: string | undefined;
}
/** Writes only if the value is `expected`, and returns whether it did. */
 | {
    readonly type: 'compareAndSet';
    readonly expected: string | undefined;
    readonly value: string | undefined;
}
/**
 * Adds to a number in JSON; an absent value counts as zero. The answer may contain the new value.
 */
 | {
    readonly type: 'add';
    readonly by: number;
};
type RegisterOutput = {
    readonly type: 'value';
    readonly value: string | undefined;
} | {
    readonly type: 'done';
    readonly applied: boolean;
};
/** The model of a single value, for `checkLinearizable`. */
declare const registerModel: Model<string | undefined, RegisterInput, RegisterOutput>;

interface SeededRandom {
    /** Uniform in 0…2^32-1. */
    uint32(): number;
    /** Uniform in 0…n-1, for n from 1 to 2^32. */
    below(n: number): number;
    /** Uniform in low…high, both included. */
    between(low: number, high: number): number;
    /** Uniform in [0, 1), 53 bits. */
    unit(): number;
    /** True with this probability. */
    chance(probability: number): boolean;
    fill(bytes: Uint8Array): void;
    pick<T>(items: readonly T[]): T;
    /** In place (Fisher and Yates); returns its argument. */
    shuffle<T>(items: T[]): T[];
    /**
     * A separate generator, seeded from this one: drawing from it does not shift this one's numbers.
     */
    fork(): SeededRandom;
}

declare class Scheduler {
    readonly seed: number | string;
    /** For debugging: called with every event before it runs. */
    trace: ((line: string) => void) | undefined;
    private readonly queue;
    private immediate;
    private immediateAt;
    private timeMs;
    private sequence;
    private eventCount;
    private soonInRow;
    private hashA;
    private hashB;
    constructor(seed: number | string);
    /** Since the world began. */
    get nowMs(): number;
    /** Number of events that have run. */
    get events(): number;
    /** Hash of everything that has happened, in 16 hex digits. */
    get hash(): string;
    /** A generator for one purpose. The same purpose always gets the same numbers. */
    random(purpose: string): SeededRandom;
    /** Adds the content of an event to the hash (a checksum, a length…). */
    note(value: number): void;
    after(delayMs: number, label: string, run: () => void): Cancel;
    soon(label: string, run: () => void): void;
    /** Runs one event. False if there is none. */
    step(): boolean;
    /** Runs all events of the next `durationMs`. Time is exactly at their end afterwards. */
    run(durationMs: number): void;
    /**
     * Checks the condition after every event. False if the time was over, or no event was left,
     * before it held.
     */
    runUntil(condition: () => boolean, timeoutMs: number): boolean;
    private event;
    private next;
    nextTimeMs(): number;
    private noteEvent;
}

interface LineOptions {
    /** To the internet and back. The round trip between two peers is the sum. Default: 0. */
    readonly roundTripMs?: number;
    /** Each crossing takes up to this much longer. Default: 0. */
    readonly jitterMs?: number;
    /** In each direction, for all links together: 625 is 5 Mbit/s. Default: no limit. */
    readonly bytesPerMs?: number;
    /** Chance per packet that it is lost, and has to be sent again. Default: 0. */
    readonly lossChance?: number;
}
/** One direction of a line, with self-clocked fair queueing. */
declare class Queue {
    passedBytes: number;
    /** What a link that was always busy would have sent by now. */
    private servedBytes;
    private readonly scheduler;
    private readonly line;
    /** By link, in the order of their turns. */
    private readonly waiting;
    constructor(scheduler: Scheduler, line: Line);
    carry(link: object, bytes: number, passed: () => void): void;
    /** The link is dead, so its messages take no more bandwidth, except for the first one. */
    forget(link: object): void;
    private serve;
}
declare class Line {
    options: LineOptions;
    readonly up: Queue;
    readonly down: Queue;
    private readonly random;
    constructor(scheduler: Scheduler, name: string);
    /** Latency of one crossing. */
    delayMs(): number;
    /**
     * The time that retransmissions add to a message.
     * @param roundTripMs Between the ends of its link.
     */
    lossMs(bytes: number, roundTripMs: number): number;
}

/**
 * Current state of the simulated network: which processes reach each other, how slowly, and how
 * unreliably. Names are those of processes.
 */

/**
 * Loses, duplicates or reorders single messages, which a real connection never does. Consensus must
 * survive that.
 */
interface LossyOptions {
    readonly dropChance: number;
    readonly duplicateChance: number;
    readonly reorderChance: number;
}
interface NetworkOptions {
    /** In one direction. */
    readonly delayMsMin: number;
    readonly delayMsMax: number;
    /**
     * Chance per message that it is delayed by up to `spikeMsMax`, and with it all later messages on
     * its lane.
     */
    readonly spikeChance: number;
    readonly spikeMsMax: number;
    /** For one lane of one link in one direction. */
    readonly bytesPerMs: number;
    /** Chance per message that its link is reset. */
    readonly resetChance: number;
    /** Chance that a close loses the messages that are still in transit. */
    readonly closeLossChance: number;
    readonly lossy: LossyOptions | undefined;
    /** Chance per message that one to three of its bits flip in transit. */
    readonly corruptChance: number;
    /** The second end notices a reset up to this much later than the first. */
    readonly resetNoticeMsMax: number;
    /**
     * The ends of a cut link, or of one to a crashed process, give up after a time between these two.
     */
    readonly lossNoticeMsMin: number;
    readonly lossNoticeMsMax: number;
    /**
     * Chance that a healed link delivers what was sent during the cut. Otherwise it is reset, and all
     * of that is lost.
     */
    readonly healDeliversChance: number;
    /** Timeout of an attempt to connect. */
    readonly connectTimeoutMs: number;
    /** Chance per message that a rendezvous loses it. */
    readonly rendezvousLossChance: number;
    /**
     * The signaling server passes links on, so they start there and move to a direct path. It applies
     * to peers that join afterwards. Default: false.
     */
    readonly relay?: boolean;
}
declare class NetworkConditions {
    options: NetworkOptions;
    /** Number of messages with flipped bits. */
    corrupted: number;
    readonly scheduler: Scheduler;
    readonly random: SeededRandom;
    private readonly cuts;
    private readonly isolated;
    /** A process without one has a perfect line. */
    private readonly lines;
    constructor(scheduler: Scheduler, options: Partial<NetworkOptions>);
    isCut(from: string, to: string): boolean;
    cut(from: string, to: string): void;
    heal(from: string, to: string): void;
    isolate(name: string): void;
    rejoin(name: string): void;
    healAll(): void;
    shape(name: string, options: LineOptions): void;
    lineOf(name: string): Line | undefined;
    /** Calls `passed` when a message of `link` has left the queues of both lines. */
    carry(from: string, to: string, link: object, bytes: number, passed: () => void): void;
    /** The time that lost packets add to a message between two processes. */
    lossMs(from: string, to: string, bytes: number): number;
    /**
     * Latency in one direction, without the time that transmitting the bytes takes.
     * @param across The processes whose lines are crossed.
     */
    delayMs(...across: readonly string[]): number;
    /**
     * The message as it arrives: usually unchanged, sometimes with flipped bits. Modifies it in
     * place.
     */
    carried(message: Uint8Array): Uint8Array;
    between(low: number, high: number): number;
}

declare class Incarnation {
    readonly name: string;
    /** 1 for the first life. */
    readonly life: number;
    private readonly scheduler;
    private living;
    private stopped;
    private held;
    constructor(scheduler: Scheduler, name: string, life: number);
    get alive(): boolean;
    get frozen(): boolean;
    /** Runs a callback now, after `thaw`, or never. Call it only from within an event. */
    deliver(label: string, run: () => void): void;
    after(delayMs: number, label: string, run: () => void): Cancel;
    soon(label: string, run: () => void): void;
    /** Runs before all callbacks that are held back. */
    interrupt(label: string, run: () => void): void;
    freeze(): void;
    thaw(): void;
    kill(): void;
}

/**
 * One file on a simulated disk: the bytes as the process sees them, the bytes that would survive a
 * crash now, and the changes between the two.
 *
 * Fault model of a crash (LOG2, LOG3, LOG4, PAGE2)
 * - Of each unsynced write, any subset of its sectors survives: none, all, a prefix, or each by
 *   chance. One of these is chosen for each crash.
 * - A truncation survives entirely, partly or not at all. If it does not survive entirely, nothing
 *   done after it does.
 * - A log may be longer than the data that survived in it, with zeros between.
 * - A file that was created and never synced may be missing.
 * - Bytes that a completed sync covered are never damaged, except on purpose by `rot`.
 * - After a failed sync, its writes are in the cache and count as clean, as on Linux (LOG9).
 */

type FileKind = 'log' | 'pages';

/** What the files need from their disk. */
interface FileHost {
    readonly synchronousReads: boolean;
    /** Counts an operation (`SimulatedDisk.operations`). False if the power has failed. */
    step(): boolean;
    /** Whether there is no space for a longer file. */
    refusesGrowth(): boolean;
    /** Decides what a sync that fails now leaves; undefined: it does not fail. */
    takeSyncFailure(): SeededRandom | undefined;
    takeReadFailure(): boolean;
    /** Differs from `offset` if the write is misdirected. */
    placeOfWrite(offset: number, length: number, fileBytes: number, sectorBytes: number): number;
    syncLatencyMs(): number;
    readLatencyMs(): number;
    droppedFrontGrainBytes(): number;
    note(value: number): void;
}

interface DiskOptions {
    readonly syncMsMin: number;
    readonly syncMsMax: number;
    /** One in this many syncs takes ten times as long; 0: none. */
    readonly slowSyncEvery: number;
    /**
     * Whether reads complete before they return, as on Node's file system, or later, as in IndexedDB.
     * Default: determined by the seed.
     */
    readonly reads: 'synchronous' | 'asynchronous' | undefined;
}
type DiskFault = 'powerLoss' | 'full';
/** Counts of the faults that were injected so far. */
interface DiskHarm {
    /** Flipped bits. */
    rotten: number;
    misdirectedWrites: number;
    failedSyncs: number;
    failedReads: number;
    /** Writes that found no space. */
    refusedWrites: number;
    wipes: number;
}
declare class SimulatedDisk implements FileHost {
    readonly name: string;
    readonly options: DiskOptions;
    readonly synchronousReads: boolean;
    /** While this is true, writes fail for lack of space. */
    full: boolean;
    /** Each sync takes up to this much longer. */
    slowSyncMs: number;
    readonly harm: DiskHarm;
    /**
     * Number of writes and cuts so far, plus two for each completed sync: one before it takes effect,
     * and one before the process is told.
     */
    operations: number;
    private readonly scheduler;
    private readonly random;
    private readonly files;
    private holder;
    private events;
    private readonly waiting;
    /** Called once, when the present holder has ended. */
    readonly watchers: Set<() => void>;
    private syncFailures;
    private readFailures;
    private misdirections;
    private fault;
    private withoutPower;
    constructor(scheduler: Scheduler, name: string, options?: Partial<DiskOptions>);
    /** Errors: LOCKED while another life holds it. */
    open(incarnation: Incarnation, events?: SlotEvents): Directory | HarmonyError;
    get isEmpty(): boolean;
    /** It holds data, and no process uses it or waits for it. */
    get orphaned(): boolean;
    isHeldBy(incarnation: Incarnation): boolean;
    /**
     * Asks the current holder to release the disk. `free` is called once, in the moment in which the
     * disk is free.
     */
    want(free: () => void): void;
    /**
     * Takes the disk from its holder, as a stolen lock does. The holder can no longer use it, and is
     * told so before anything else.
     */
    takeAway(): void;
    /** The next `count` syncs fail. Each of them ends its file object (LOG6). */
    failNextSync(count?: number): void;
    /** The next `count` reads fail. The files stay intact. */
    failNextRead(count?: number): void;
    /** The next `count` page writes go to wrong sectors of their files. */
    misdirectNextWrite(count?: number): void;
    /** Cancels the requested faults that have not happened yet. */
    disarm(): void;
    /** Ends all faults. Existing damage stays. */
    mend(): void;
    /**
     * Fills the disk or cuts its power just before the given operation from now (1: the next), in
     * this life or a later one. Without power nothing reaches the disk, and no sync completes. A test
     * that sees `powerLost` then crashes the process after the current event.
     */
    strike(operations: number, kind: DiskFault): void;
    get powerLost(): boolean;
    /** The process is gone. `lost`: the power failed as well, so unsynced data may be lost. */
    crash(cache: 'lost' | 'kept'): void;
    private onFree;
    /** Empties the disk, like a new disk or an evicted origin. Only `by` may be using it. */
    wipe(by?: Incarnation): void;
    /**
     * Copies everything that the other disk holds at this moment, like a copied directory or a
     * machine that was cloned while it ran. This disk must not be in use.
     */
    copyFrom(other: SimulatedDisk): void;
    /** Flips one stored bit, durably. */
    rot(file: string, at: number, bit: number): void;
    /**
     * Flips random stored bits where rot can be distinguished from the torn end of a log
     * (`StoredFile.tellingEnd`).
     * @returns How many: fewer, or none, if there is nothing to flip.
     */
    decay(bits: number, random: SeededRandom): number;
    /** Names and lengths of the files, for tests that damage them. */
    contents(): readonly {
        readonly name: string;
        readonly kind: FileKind;
        readonly start: number;
        readonly end: number;
    }[];
    /** Names of the files that contain these bytes. */
    filesWith(bytes: Uint8Array): readonly string[];
    step(): boolean;
    refusesGrowth(): boolean;
    takeSyncFailure(): SeededRandom | undefined;
    takeReadFailure(): boolean;
    /** Where a write of `length` bytes to `offset` lands in a file of `fileBytes`. */
    placeOfWrite(offset: number, length: number, fileBytes: number, sectorBytes: number): number;
    syncLatencyMs(): number;
    readLatencyMs(): number;
    droppedFrontGrainBytes(): number;
    note(value: number): void;
}

/** Belongs to the machine, so it runs on through crashes of the process. */
declare class SimulatedTime {
    private readonly scheduler;
    private readonly random;
    private rateNow;
    private throttleMs;
    private wallOffsetMs;
    /** `now` was `baseNowMs` when the world's time was `baseMs`. */
    private baseMs;
    private baseNowMs;
    /** One callback per waiting timer, which arms that timer again. */
    private readonly waiting;
    constructor(scheduler: Scheduler, random: SeededRandom);
    now(): number;
    wall(): number;
    /** From now on, one second of the world is `rate` seconds here. */
    setRate(rate: number): void;
    /** The user or a time server sets the wall clock, forward or back. `now` does not change. */
    jumpWall(byMs: number): void;
    /** From now on, timers fire only on multiples of this; 0 ends that. */
    throttle(gridMs: number): void;
    /** The clock for one life of the process. */
    clockOf(incarnation: Incarnation): Clock;
    private after;
    private worldDelayMs;
}

/**
 * One lock for each room, shared by the processes of a profile, like Web Locks among the tabs of an
 * origin: first come, first served.
 */

declare class ProfileLocks {
    /** The first process in each room's queue holds the lock. */
    private readonly queues;
    lockOf(process: Incarnation): FoundingLock;
    processDied(process: Incarnation): void;
    private grantFirst;
    private leave;
}

declare class SimulatedLink {
    readonly ends: readonly [LinkEnd, LinkEnd];
    private readonly conditions;
    private readonly ended;
    private wasCut;
    private loss;
    /** `ended` is called when both ends are closed. */
    constructor(conditions: NetworkConditions, processes: readonly [Incarnation, Incarnation], ended: () => void);
    otherEnd(end: LinkEnd): LinkEnd;
    connects(a: string, b: string): boolean;
    isCutFrom(end: LinkEnd): boolean;
    /** Must be called after every cut and heal in the network. */
    reconsider(): void;
    /**
     * Loses all messages in transit. One end notices soon, the other up to `resetNoticeMsMax` later.
     */
    reset(reason: string): void;
    /** Nothing arrives any more, and each end notices that as it notices a cut link. */
    fallSilent(): void;
    /** A process ended without closing its connections. */
    processDied(process: Incarnation): void;
    /** The process of this end closed it. */
    closedBy(end: LinkEnd, reason: string): void;
    endClosed(): void;
    private loseLater;
    private lossNoticeMs;
}
declare class LinkEnd implements Endpoint {
    readonly binding: Uint8Array;
    readonly messageBytesMax = 65536;
    readonly process: Incarnation;
    closed: boolean;
    private readonly link;
    private readonly conditions;
    private readonly queues;
    /** The link is dead, but this end does not know it yet: what it sends will not arrive. */
    private abandoned;
    private events;
    private early;
    private earlyBytes;
    private closeReason;
    constructor(link: SimulatedLink, conditions: NetworkConditions, process: Incarnation, binding: Uint8Array);
    listen(events: EndpointEvents): void;
    send(lane: Lane, bytes: Uint8Array): void;
    private travel;
    bufferedBytes(lane: Lane): number;
    close(reason: string): void;
    /** Loses all messages in transit, and all that will be sent. */
    abandon(): void;
    /** The process of this end is gone. No event is reported. */
    vanish(): void;
    closeLater(delayMs: number, reason: string): void;
    /** The direction is open again: delayed messages arrive now, in order. */
    resume(): void;
    /** Time until everything sent so far has arrived, if nothing goes wrong. */
    settledInMs(): number;
    private arriveAt;
    private sendLossy;
    /**
     * Called on the receiving end. The message stays in the sender's buffer until this process takes
     * it.
     */
    private arrived;
    private taken;
    private end;
}

/**
 * How simulated processes connect. The initiator's offer and the responder's answer travel through
 * the mesh's introductions. Then, if both directions are open, a link opens, at a different time
 * for each end.
 *
 * An introduction has the fields `type` ('offer' | 'answer') and `attempt` (the sender's attempt).
 * An answer also has `to` (the offer's attempt). An answer to another attempt is ignored, like one
 * with the credentials of another connection.
 */

/** All attempts and links of a world, so that the two sides of a connection find each other. */
interface Switchboard {
    readonly conditions: NetworkConditions;
    readonly attempts: Map<number, SimulatedConnection>;
    readonly links: Set<SimulatedLink>;
    /** Pairs without a direct path, as `a>b` in both orders. `*` stands for every process. */
    readonly blocked: Set<string>;
    nextAttempt: number;
}
/** One half of a connection that the application made itself, for `Transport.adopt`. */
declare class AdoptableConnection {
    readonly pair: {
        readonly attempts: SimulatedConnection[];
    };
    used: boolean;
    constructor(pair: {
        readonly attempts: SimulatedConnection[];
    });
}
declare class SimulatedConnection implements Connection {
    readonly id: number;
    readonly process: Incarnation;
    /** The other side's attempt, once it is known. */
    remote: SimulatedConnection | undefined;
    end: LinkEnd | undefined;
    private readonly board;
    private readonly initiator;
    private readonly events;
    private readonly timeout;
    private state;
    constructor(board: Switchboard, process: Incarnation, initiator: boolean, events: ConnectionEvents);
    /** Its process is alive, and it has neither opened nor failed. */
    get waiting(): boolean;
    offer(): void;
    introduce(message: Introduction): void;
    /** The link exists, and this side is told now. */
    opened(end: LinkEnd): void;
    close(): void;
    fail(reason: string): void;
    private giveUp;
}

/**
 * A simulated signaling server. It has rooms, carries small messages between the sessions in a
 * room, and guarantees nothing. It can be down, or unreachable for one process. Sessions then
 * receive `down`, and `open` when it is back.
 *
 * With the option `relay` it has pipes (`pipe.ts`). After a change of address a session looks open
 * and carries nothing, until a probe or the missing heartbeats reveal that.
 */

/** One life of the server's witness. The server is down once it has ended. */
interface Witness {
    readonly process: Incarnation;
    accept(pipe: Pipe, challenge: Uint8Array, from: string): void;
}
declare class SignalingServer {
    private readonly url;
    private witness;
    private readonly conditions;
    private readonly sessions;
    private readonly unreachable;
    private readonly board;
    private readonly pipes;
    private downNow;
    /** The name of the process that runs this server beside its own peer, as `serve` does. */
    host: string | undefined;
    constructor(board: Switchboard, url?: string);
    setDown(down: boolean): void;
    /** The server restarts with it. */
    setWitness(witness: Witness): void;
    setReachable(process: string, reachable: boolean): void;
    changeAddress(process: string): void;
    /** The link is a pipe. */
    carries(link: SimulatedLink): boolean;
    processDied(process: Incarnation): void;
    rendezvousOf(process: Incarnation): Rendezvous;
    private connect;
    /** A stale session gets a new connection after this time. */
    private replaceLater;
    private mediumOf;
    private openPipe;
    private link;
    private offerOf;
    private tell;
    private reaches;
    private reconsider;
    private send;
}

/**
 * The controls of the simulated network: partitions (also in one direction), resets, slow, lossy
 * and corrupting periods, and a signaling server that fails. Names are those of processes.
 * `platform/simulation/network/link.ts` describes what each fault does to an open link.
 */

declare class SimulatedNetwork {
    readonly signaling: SignalingServer;
    /** `signaling` is the first. A peer connects to all. */
    readonly servers: SignalingServer[];
    private readonly conditions;
    private readonly board;
    constructor(scheduler: Scheduler, options: Partial<NetworkOptions>);
    /** For the peers that open from now on. */
    addSignaling(url: string): SignalingServer;
    get options(): NetworkOptions;
    /** Number of open connections. A dead link counts until both ends have noticed. */
    get linkCount(): number;
    /** Number of messages with flipped bits. */
    get corrupted(): number;
    /** Changes the given options from now on. */
    configure(options: Partial<NetworkOptions>): void;
    /**
     * Replaces the line of a process from now on. `{}` is a perfect line.
     * @throws HarmonyError VALIDATION
     */
    shape(name: string, line: LineOptions): void;
    /** In both directions, since the line was first shaped. */
    bytesOn(name: string): number;
    /** Cuts the direction from `from` to `to` only. */
    cut(from: string, to: string): void;
    /** Cuts both directions between each process of one side and each of the other. */
    partition(side: readonly string[], otherSide: readonly string[]): void;
    /** Cuts all connections of the process, also to processes that start later. */
    isolate(name: string): void;
    /** Ends the cuts between two processes, the isolation of one, or everything. */
    heal(a?: string, b?: string): void;
    /**
     * Takes away the direct path between two processes, as strict routers do; without `b`, all direct
     * paths of `a`, as a network without UDP does. Open ones fall silent. Pipes are not affected.
     */
    blockDirect(a: string, b?: string): void;
    /** Ends every `blockDirect`. */
    allowDirect(): void;
    /**
     * Gives the process another address. All its connections fall silent, also the one to the
     * signaling server. New ones work at once.
     */
    changeAddress(name: string): void;
    /** Breaks the open links between two processes. */
    reset(a: string, b: string): void;
    /**
     * Both halves of a connection that the application made itself, for `Transport.adopt` on two
     * processes.
     */
    adoptablePair(): [AdoptableConnection, AdoptableConnection];
    transportOf(process: Incarnation): Transport;
    processDied(process: Incarnation): void;
    private reconsider;
}

declare class ProfileSlots {
    readonly disks: SimulatedDisk[];
    private readonly entries;
    slotsOf(process: Incarnation, ownDisk: SimulatedDisk): Slots;
    /** Releases the disks that the process held. */
    processDied(process: Incarnation, cache: 'lost' | 'kept'): void;
}

interface ProcessOptions {
    readonly kind: 'tab' | 'node';
    /**
     * Processes of one profile share a founding lock, as tabs of one origin do. Undefined: no
     * founding lock.
     */
    readonly locks: ProfileLocks | undefined;
    /** The disks of its profile, its own included. The process may run the replicas on the others. */
    readonly slots: ProfileSlots | undefined;
    readonly disk: Partial<DiskOptions>;
    /** See `Platform.domain`. */
    readonly domain?: string | undefined;
}
declare class SimulatedProcess {
    readonly name: string;
    readonly disk: SimulatedDisk;
    readonly time: SimulatedTime;
    /** Called when its disk was taken away (`SimulatedDisk.takeAway`). */
    onDiskLost: () => void;
    private readonly scheduler;
    private readonly network;
    private readonly options;
    private readonly random;
    private lives;
    private life;
    constructor(scheduler: Scheduler, network: SimulatedNetwork, name: string, options: ProcessOptions);
    get running(): boolean;
    get frozen(): boolean;
    get incarnation(): Incarnation;
    get platform(): Platform;
    get rendezvous(): Rendezvous;
    /** The disk as opened by this life; the same object each time. */
    get directory(): Directory;
    /** The disks of its profile; undefined if it has no profile. */
    get slots(): Slots | undefined;
    /**
     * Claims the process's own disk, as a tab claims its slot. If another process has adopted it,
     * asks for it and waits. Afterwards `directory` is available.
     */
    claimDirectory(done: () => void): void;
    /** Opens the disk as a host opens a directory: LOCKED while this or another life holds it. */
    openDirectory(done: Completion<Directory>): void;
    /**
     * `lost`: a power failure, after which any unsynced write may be missing. `kept`: the process was
     * killed, and the system runs on.
     */
    crash(cache?: 'lost' | 'kept'): void;
    /**
     * Starts a new life on the data of the last one. The caller has to create a new peer on the new
     * ports.
     */
    restart(): void;
    /**
     * Holds back everything that would reach the process until `thaw`, which then delivers it in
     * order.
     */
    freeze(): void;
    thaw(): void;
    private current;
    private start;
    private get ownEvents();
}

/**
 * A simulated world: machines, a network and time, all from one seed. The core runs on it unchanged
 * and synchronously, thousands of times faster than real time. The same seed always gives the same
 * run, down to the last event (`hash`).
 *
 *   const world = new World(42)
 *   const a = world.process('a')
 *   // create a peer on a.platform, a.directory and [a.rendezvous]
 *   world.runUntil(() => peer.status().health === 'ok')
 *   world.network.isolate('a'); world.run(3_000); world.network.heal()
 *   a.crash(); world.run(500); a.restart() // and create a new peer
 *
 * Caveat: a test must take its random numbers from `world.random(purpose)`, and must not depend on
 * anything outside the world. Otherwise the seed does not reproduce the run.
 */

interface WorldOptions {
    readonly network?: Partial<NetworkOptions>;
    /** For every disk, unless its process has its own options. */
    readonly disk?: Partial<DiskOptions>;
}
interface NewProcess {
    /** Default: 'node'. */
    readonly kind?: 'tab' | 'node';
    /**
     * Processes of one profile share a founding lock and can adopt each other's disks, as tabs of one
     * origin do. Default: neither.
     */
    readonly profile?: string;
    readonly disk?: Partial<DiskOptions>;
}
declare class World {
    readonly network: SimulatedNetwork;
    private readonly scheduler;
    private readonly options;
    private readonly machines;
    private readonly profiles;
    constructor(seed: number | string, options?: WorldOptions);
    get seed(): number | string;
    /** Since the world began. */
    get nowMs(): number;
    /** The time until the next event. */
    get idleMs(): number;
    /** Number of events that have run. */
    get events(): number;
    /** Hash of everything that has happened, in 16 hex digits: equal for equal runs. */
    get hash(): string;
    /** Called with every event before it runs: 'time label'. */
    set trace(trace: ((line: string) => void) | undefined);
    /** Random numbers for one purpose of the test. They do not change those of any other purpose. */
    random(purpose: string): SeededRandom;
    /**
     * The process with this name. The first call creates and starts it, and later calls ignore
     * `options`.
     */
    process(name: string, options?: NewProcess): SimulatedProcess;
    get processes(): readonly SimulatedProcess[];
    /** Schedules an action of the test as an event of the world. */
    after(delayMs: number, label: string, run: () => void): void;
    /** Runs one event. False if there is none. */
    step(): boolean;
    /** Runs all events of the next `durationMs`. */
    run(durationMs: number): void;
    /** Checks the condition after every event. False if the time was over before it held. */
    runUntil(condition: () => boolean, timeoutMs?: number): boolean;
    private profile;
}

/**
 * Simulated clusters for the tests of applications: `harmonydb/simulation`. Each peer is a
 * `Database` like the ones that `open` returns, on a virtual clock, a network that can be
 * partitioned, and a disk that can lose unsynced writes, rot and fail. A seed determines the whole
 * run, faults included. Runs are much faster than real time.
 *
 * `run` connects promises with virtual time: it processes one event after the other until the given
 * promise has settled, and lets pending promises continue between events. Virtual time passes only
 * during `run` and `advance`.
 *
 * Caveats: a call to a peer that crashes is never answered, as with a real process (`run` then
 * gives up after its limit). Randomness and time from outside (Math.random, Date.now) are not
 * reproduced by the seed. Real timers, files and connections do not go on during `run`.
 */

interface ClusterOptions {
    readonly network?: Partial<NetworkOptions>;
    /** For every disk, unless its peer has its own options. */
    readonly disk?: Partial<DiskOptions>;
    /** Called with every event of the world: 'time label'. */
    readonly trace?: (line: string) => void;
}
interface PeerOptions<C extends CollectionDefinitions = CollectionDefinitions, M = Readonly<Record<string, never>>> extends Pick<OpenOptions<C, M>, 'collections' | 'encryptionKey' | 'history' | 'mutators' | 'offline' | 'jobs' | 'actions' | 'onEvent'> {
    /** Memory for pages, as in `open`. Default: 4 MiB. */
    readonly cacheBytes?: number | undefined;
    /**
     * Peers of one profile are tabs of one browser: they share a founding lock, and run each other's
     * replicas when some tabs are gone. Default: a machine of its own.
     */
    readonly profile?: string;
    readonly disk?: Partial<DiskOptions>;
    /**
     * Bytes of log between two checkpoints. With a small value, a peer that was away receives a
     * snapshot. Default: as in a real database.
     */
    readonly checkpointBytes?: number;
    /** As `history.bytes`, also less than that allows. */
    readonly historyBytes?: number;
    /** Largest message between peers. Default: as in a real database. */
    readonly messageBytesMax?: number;
}
/** A simulated device, with a disk and a clock that your test controls. */
declare class SimulatedPeer<C extends CollectionDefinitions = NoNames, M = NoNames> {
    readonly name: string;
    private readonly cluster;
    private readonly options;
    private readonly process;
    private current;
    private readonly layer;
    private lives;
    /** Resolves once the `encryptionKey` can be used. This takes real time. */
    readonly prepared: Promise<void> | undefined;
    private encrypted;
    /** Creates a peer for its cluster. In a test, call `cluster.peer` instead. */
    constructor(cluster: SimulatedCluster, process: SimulatedProcess, options: PeerOptions<C, M>);
    /**
     * The database of the current life.
     * @throws HarmonyError CLOSED between a crash and the next `open`.
     */
    get db(): Database<C, M>;
    /** Opens the database on the peer's disk. After a crash, this starts the process again. */
    open(): Promise<Database<C, M>>;
    /**
     * Opens the database without advancing time, for tests that advance it themselves.
     * @throws HarmonyError CLOSED if the peer crashes and is started again meanwhile. If it only
     *   crashes, the promise never settles.
     */
    start(): Promise<Database<C, M>>;
    private prepare;
    /** If opening fails, the process ends, and the next `open` starts a new one. */
    private openCore;
    /** Joins the room that all peers of a simulation share, unless `options` name another one. */
    join(options?: Partial<JoinOptions>): Promise<void>;
    /** Joins the room without advancing time. */
    enter(options?: Partial<JoinOptions>): Promise<void>;
    /** Closes the database cleanly: transfers leadership and closes the files. */
    close(): Promise<void>;
    private end;
    /**
     * Crashes the peer. `lost`: a power failure, after which any unsynced write may be missing.
     * `kept`: the process was killed, and the machine runs on.
     */
    crash(cache?: 'lost' | 'kept'): void;
    /**
     * Suspends the peer, like a tab in the background or a laptop that sleeps. It receives nothing,
     * and its timers do not fire, until `thaw`.
     */
    freeze(): void;
    /** Lets the peer run again after `freeze`. */
    thaw(): void;
    /**
     * Deletes everything that the peer has stored, like a new disk or an evicted origin. It opens as
     * another peer afterwards. Only between `crash` and `open`.
     * @throws HarmonyError VALIDATION while it runs.
     */
    wipe(): void;
    /**
     * Flips this many random bits of what the peer has stored, whether it runs or not. The seed
     * determines which. Returns how many were flipped: fewer if little is stored.
     */
    rot(bits?: number): number;
    /**
     * Lists the files on its disk in which this text can be read. None if it has an `encryptionKey`.
     */
    filesWith(text: string): readonly string[];
    /**
     * Fails the next sync of its disk: the database stops (event `error`, STORAGE_LOST), and has to
     * be crashed and opened again.
     */
    failSync(): void;
    /** Fails the next read of its disk with STORAGE_LOST. */
    failRead(): void;
    /** Writes the next page to a wrong place in its file. */
    misdirectWrite(): void;
    /** Each sync takes up to this much longer; 0 ends that. */
    set slowSyncMs(ms: number);
    /** Whether the device has run out of space. */
    set diskFull(full: boolean);
    /**
     * Sets the clocks of the machine: they can run faster (2) or slower (0.5) than the world's, or
     * jump.
     */
    get time(): SimulatedProcess['time'];
}
/** Simulated devices and the network between them, from `simulate`. */
declare class SimulatedCluster {
    readonly world: World;
    private readonly peersByName;
    /** Virtual time stands still until these promises have settled. */
    private preparing;
    /** Creates a simulated cluster, as `simulate` does. */
    constructor(seed: number | string, { trace, ...options }?: ClusterOptions);
    /** Virtual milliseconds since the world began. */
    get nowMs(): number;
    /** Hash of all events so far: equal for equal runs. */
    get hash(): string;
    /**
     * Returns the peer with this name. The first call creates it, and later calls ignore `options`.
     * It is not open yet.
     */
    peer<const C extends CollectionDefinitions = NoNames, M = NoNames>(name: string, options?: PeerOptions<C, M>): SimulatedPeer<C, M>;
    /**
     * Creates this many peers, named p0, p1 and so on. All of them are open, in one room, and caught
     * up.
     */
    peers<const C extends CollectionDefinitions = NoNames, M = NoNames>(count: number, options?: PeerOptions<C, M>): Promise<SimulatedPeer<C, M>[]>;
    /**
     * Advances the world until `work` has settled, and returns its result.
     * @param limitMs Limit in virtual time.
     * @throws What `work` rejects with, or HarmonyError TIMEOUT if it has not settled by then.
     */
    run<T>(work: Promise<T> | (() => Promise<T>), limitMs?: number): Promise<T>;
    /** Advances virtual time. */
    advance(ms: number): Promise<void>;
    /**
     * Cuts all connections between the two sides. Peers on neither side still reach both.
     * @throws HarmonyError VALIDATION for a name that no peer has, as `isolate` and `cut` do.
     */
    partition(side: readonly string[], other: readonly string[]): void;
    /** Cuts all connections of the peer. */
    isolate(name: string): void;
    /** Cuts one direction. The other one stays open. */
    cut(from: string, to: string): void;
    /**
     * Gives the peer a line with a round trip, a bandwidth and loss, in place of the one that it had.
     * `{}` is a perfect line.
     * @throws HarmonyError VALIDATION
     */
    shape(name: string, line: LineOptions): void;
    /**
     * Takes away the direct path between two peers; without `other`, all direct paths of the peer.
     * With the network option `relay` their links go on through the signaling server.
     */
    blockDirect(name: string, other?: string): void;
    /** Gives the peer another address, as from Wi-Fi to mobile: all its connections fall silent. */
    changeAddress(name: string): void;
    /** Without this, a mistyped name would make a test pass that tests nothing. */
    private assertPeers;
    /** Ends every partition, isolation, cut and `blockDirect`. */
    heal(): void;
    /** Changes the network from now on: delays, losses, resets, messages with flipped bits. */
    configure(options: Partial<NetworkOptions>): void;
}
/**
 * Creates a simulated cluster, in which you can test your app under crashes and network faults.
 * Every run with the same seed is the same.
 * @example
 * ```ts
 * import { simulate } from 'harmonydb/simulation'
 *
 * const cluster = simulate(42)
 * const [ada, bob] = await cluster.peers(3)
 * await cluster.run(ada!.db.put('seat', 12))
 * ada!.crash()
 * console.log(await cluster.run(bob!.db.get('seat'))) // 12
 * ```
 */
declare const simulate: (seed: number | string, options?: ClusterOptions) => SimulatedCluster;

/**
 * Writes a history as it happens (events.ts has the format), and keeps its calls for the checkers.
 */

type Outcome = 'ok' | 'fail' | 'info';

/**
 * The lines of `harmonydb simulate --trace`: the events of a consensus run in one total order, `n`
 * from 1. `docs/reference/simulator.md` documents them in a table, for users who validate
 * runs with their own tools. `test/simulation/trace.test.ts` is an example of such a tool.
 *
 * Peers are named p0, p1… if the trace knows them, and by id otherwise. Times are virtual. Messages
 * have lines of their own. Other changes of a peer are reported at the end of its event-loop turn:
 * one line for each part of its state that changed, in the order of `stateEvents`, all with the
 * same state.
 */

/** A Raft message, with entries but without their data. */
interface TracedMessage {
    readonly type: string;
    readonly from: string;
    readonly to: string;
    readonly term: number;
    readonly granted?: boolean;
    readonly transfer?: boolean;
    readonly lastIndex?: number;
    readonly lastTerm?: number;
    readonly prevIndex?: number;
    readonly prevTerm?: number;
    readonly entries?: readonly TracedEntry[];
    readonly commit?: number;
    readonly ok?: boolean;
    readonly match?: number;
    readonly rejected?: number;
    readonly hintIndex?: number;
    readonly hintTerm?: number;
    readonly context?: number;
    readonly index?: number;
}
interface TracedEntry {
    readonly index: number;
    readonly term: number;
    readonly kind: 'noop' | 'command' | 'configuration';
    readonly bytes: number;
}
/** State of a peer after the event. */
interface TracedState {
    readonly peer: string;
    /** A peer has a cluster of its own until it joins. */
    readonly cluster: string;
    readonly term: number;
    readonly role: 'follower' | 'preCandidate' | 'candidate' | 'leader';
    /** Its vote in this term; null if it has not voted. */
    readonly vote: string | null;
    /** Null if it knows no leader. */
    readonly leader: string | null;
    readonly commit: number;
    readonly applied: number;
    /** Index of the last entry in its log; `lastTerm` is its term. */
    readonly last: number;
    readonly lastTerm: number;
    readonly voters: readonly string[];
    /**
     * If this is not empty, the configuration is joint: elections and commits need a majority of
     * these peers as well.
     */
    readonly outgoing: readonly string[];
    readonly learners: readonly string[];
    /** Voters in `outgoing` that become learners when the joint configuration is left. */
    readonly learnersNext: readonly string[];
    /**
     * Hash of everything applied: equal for equal `cluster` and `applied`. Null while entries are
     * being applied.
     */
    readonly fingerprint: number | null;
}
/** `append` and `truncate`: the end of the log moved forward or back. */
declare const stateEvents: readonly ['term', 'role', 'vote', 'commit', 'apply', 'append', 'truncate', 'configuration'];
type StateEvent = (typeof stateEvents)[number];
/** Fields of a fault in a plan, besides its kind. */
interface TracedFault {
    readonly atMs?: number;
    readonly forMs?: number;
    readonly peer?: number | 'leader';
    readonly peers?: readonly number[];
    readonly amount?: number;
}
interface TracedCall {
    readonly op?: string;
    readonly key?: string;
    readonly value?: string;
    readonly expected?: string;
    readonly applied?: boolean;
    readonly error?: string;
}
type TraceEvent = ({
    readonly event: StateEvent;
} & TracedState) | ({
    readonly event: 'sent' | 'received';
    readonly message: TracedMessage;
} & TracedState)
/** Its process starts a life under this id. */
 | {
    readonly event: 'start';
    readonly peer: string;
    readonly id: string;
} | {
    readonly event: 'crash';
    readonly peer: string;
}
/** The peer received a snapshot, whose last included entry is `index`. */
 | {
    readonly event: 'snapshot';
    readonly peer: string;
    readonly index: number;
}
/**
 * `struck` is the peer that was hit, if the plan names one peer. `fault: 'heal'` ends all
 * remaining faults.
 */
 | ({
    readonly event: 'fault';
    readonly fault: string;
    readonly struck?: string;
} & TracedFault)
/**
 * The fault reported in line `of` is over: links are healed, a frozen peer thaws… A crash ends
 * with the peer's `start`.
 */
 | {
    readonly event: 'mended';
    readonly fault: string;
    readonly of: number;
    readonly struck?: string;
}
/**
 * An operation of a client of `peer`, as in a history for `checkHistory`. Before the
 * call there are `op` and its fields; after it, the answer or the code of an error.
 */
 | ({
    readonly event: 'invoke' | Outcome;
    readonly peer: string;
    readonly client: string;
} & TracedCall)
/**
 * An invariant or a guarantee is violated. `at` is the time of the violation in ms. The clients'
 * history is checked at the end of the run, so `at` may be in the past.
 */
 | {
    readonly event: 'violation';
    readonly what: string;
    readonly at: number;
    readonly peer?: string;
};
/**
 * One line, as JSON. `ms` is the time since the world began, with a resolution of a microsecond.
 */
type TraceLine = {
    readonly n: number;
    readonly ms: number;
} & TraceEvent;

export { type CheckOptions, type CheckedLevel, type ClusterOptions, type Decoded, type DiskOptions, type Finding, type HistoryModel, type LineOptions, type LossyOptions, type Model, type NetworkOptions, type Operation, type PeerOptions, type Report, SimulatedCluster, SimulatedPeer, type StateEvent, type TraceEvent, type TraceLine, type TracedCall, type TracedEntry, type TracedFault, type TracedMessage, type TracedState, type Verdict, checkHistory, checkLinearizable, isHarmonyError, registerModel, simulate };

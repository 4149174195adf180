export declare const frameBytesMax = 65536;
/** A relayed frame has `from` and an id in place of the client's `to` and perhaps a star. */
export declare const relayedBytesMax: number;
/**
 * The server sends a heartbeat after it has been silent this long, or a quarter longer. Routers
 * may forget a connection after 30 s, and each heartbeat wakes the radio of a phone.
 */
export declare const heartbeatIntervalMs = 20000;
/** A client reconnects after this much silence. */
export declare const silenceMsMax = 45000;
export declare const closeCodes: {
    readonly malformed: 4400;
    readonly roomFull: 4409;
    readonly tooSlow: 4413;
    readonly outdated: 4426;
    readonly tooMuch: 4429;
};
/** The reason that goes with the close code `outdated`. */
export declare const outdatedClient: string;
export declare const isRoom: (room: unknown) => room is string;
/** What a client tells in its query. */
export interface Join {
    readonly room: string;
    readonly id: string;
    /** 0 for a client without `v=2`, which reads no binary frames. */
    readonly level: number;
    readonly pipes: boolean;
    readonly replaces: string | undefined;
    readonly pass?: string | undefined;
}
/** Undefined unless the room and the id are valid, and each occurs once. */
export declare function decodeJoin(query: string): Join | undefined;
/**
 * Undefined for an invalid room name: empty, too long, or with an unpaired surrogate.
 * `URLSearchParams` would write a space as `+`, which a server of 0.10 takes for a plus sign.
 */
export declare function encodeJoin(room: string, id: string): string | undefined;
/** Follows what `encodeJoin` returns. */
export declare const encodeQueryOptions: ({ pipes, pass, replaces }: Pick<Join, 'pipes' | 'pass' | 'replaces'>) => string;
export interface ClientFrame {
    readonly to: string;
    readonly message: unknown;
}
/** Undefined for anything but a client's frame. */
export declare function decodeClientFrame(text: string): ClientFrame | undefined;
export type ServerFrame = {
    readonly from: string;
    readonly message: unknown;
} | 'heartbeat';
/** Undefined for anything but a server's frame. */
export declare function decodeServerFrame(text: string): ServerFrame | undefined;
/** Undefined if the message is not JSON, or the frame would be too big. */
export declare function encodeClientFrame(to: string, message: unknown): string | undefined;
/**
 * Undefined if the frame would be too big, because numbers such as 1e20 are longer when they are
 * written again, or if the message is nested too deeply: `JSON.parse` reads more levels than
 * `JSON.stringify` can write.
 */
export declare function encodeServerFrame(from: string, message: unknown): string | undefined;
/**
 * The answer to the same GET without an upgrade. A page cannot see why an upgrade has failed, and a
 * proxy that drops the upgrade gets this in place of the WebSocket.
 */
export interface ServerInfo {
    readonly service: 'harmonydb-signal';
    readonly relay: boolean;
    /** Why the server would refuse this client now. */
    readonly refusal?: string;
}
/** Undefined for anything else. */
export declare function decodeServerInfo(text: string): ServerInfo | undefined;
export declare const heartbeatFrame = "{}";

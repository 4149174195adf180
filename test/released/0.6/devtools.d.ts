/// <reference lib="esnext.disposable" />
/** The public types of `harmonydb/devtools`, which its empty form for production has, too. */
type PanelName = 'documents' | 'keys' | 'live' | 'drafts' | 'timers' | 'presence' | 'room';
interface DevtoolsOptions {
    /** Whether the panel is open at first. Default: as this tab has left it, or else closed. */
    open?: boolean | undefined;
    /** Puts the panel into this element, always open. Default: it floats over the page. */
    target?: Element | undefined;
    /** Default: all of them. */
    panels?: readonly PanelName[] | undefined;
    /** How many documents or keys a page has, 1 to 500. Default: 25. */
    pageRows?: number | undefined;
}
/** What `openDatabase` resolves to, with any collections and mutators. */
interface OpenDatabase {
    status(): unknown;
    close(): Promise<void>;
}

/** `harmonydb/devtools`: mounts the panels on the page of an app. */

/**
 * Adds a panel to your page in which you can inspect the database. It shows documents, keys, live
 * queries, drafts, timers, presence and the room. It does nothing in a production build, or without
 * a page. A floating panel replaces the one before, and goes when its database closes.
 * @returns Removes the panel.
 * @throws VALIDATION
 * @example
 * ```tsx
 * import { mountDevtools } from 'harmonydb/devtools'
 *
 * mountDevtools(db)
 * ```
 */
declare function mountDevtools(database: OpenDatabase, options?: DevtoolsOptions): () => void;

export { type DevtoolsOptions, type PanelName, mountDevtools as mount, mountDevtools };

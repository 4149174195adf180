/** `harmonydb/devtools` under the export condition `production`: nothing of the panel is there. */

export const mountDevtools = (): (() => void) => () => {}

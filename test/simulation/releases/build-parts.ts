/** What `mixed-builds.ts` needs of a build to run it on a simulated process. */
export { collectionLayer } from '../../../src/collections/layer.ts'
export { openDrafts } from '../../../src/drafts/open-drafts.ts'
export { openFileOutbox } from '../../../src/drafts/outbox/file-outbox.ts'
export { createDatabase, createLivePage, openLocalCore } from '../../../src/index.ts'

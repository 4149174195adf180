/** What `mixed-builds.ts` needs of a build to run it on a simulated process. */
export { collectionLayer } from '../../../src/app/collections/layer.ts'
export { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
export { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
export { createDatabase, createLivePage, openLocalCore } from '../../../src/index.ts'

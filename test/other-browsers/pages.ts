/** The modules that tests call in a tab that shows `sources`. */
import type { Tab } from './driver/tab.ts'

export const openPage = (tab: Tab) => tab.module<typeof import('../browser/open-page.ts')>('./open-page.ts')
export const crashPage = (tab: Tab) =>
  tab.module<typeof import('../browser/storage/crash-page.ts')>('./storage/crash-page.ts')
export const draftsPage = (tab: Tab) =>
  tab.module<typeof import('../browser/drafts/drafts-page.ts')>('./drafts/drafts-page.ts')
export const openingPage = (tab: Tab) =>
  tab.module<typeof import('./api/opening-page.ts')>('../other-browsers/api/opening-page.ts')
export const sharedPage = (tab: Tab) =>
  tab.module<typeof import('./tabs/shared-page.ts')>('../other-browsers/tabs/shared-page.ts')

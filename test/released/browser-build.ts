/** The code of a release for browsers, so that one of its tabs can be open beside ours. */
import { type PageServer, startPageServer } from '../browser/page-server.ts'
import { type Files, readFixture } from './fixture.ts'

/** A site with the sources, which also has the release at `/released/index.js`. */
export function serveReleasedTab(release: string): Promise<PageServer> {
  const files = Object.entries(readFixture<Files>(release, 'browser'))
  return startPageServer({ scripts: Object.fromEntries(files.map(([name, bytes]) => [`/released/${name}`, bytes])) })
}

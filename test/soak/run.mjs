/** `npm run soak`: installs the packages that `main.ts` imports. */
import { installPackages } from '../../scripts/install-packages.mjs'

installPackages()
await import('./main.ts')

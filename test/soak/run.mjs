/** `npm run soak`: installs the packages that Node 20 needs to load `main.ts`. */
import { installPackages } from '../../scripts/install-packages.mjs'
import '../runner/typescript-loader.mjs'

installPackages()
await import('./main.ts')

/**
 * Loads the code for exports and imports on demand, so that an app that uses neither does not
 * download it. Every database gets it from here.
 */
import { partOf } from '../../kv/database/layers/load-part.ts'
import type { TransferLayer } from '../../kv/database/layers/transfers.ts'

export const transfers: TransferLayer = {
  loadExport: partOf(() => import('../backup/export.ts'), 'chunksOfExport'),
  loadImport: partOf(() => import('../backup/import.ts'), 'importFrom'),
}

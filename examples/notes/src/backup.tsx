/** Saves all notes and photos as one file. An export is whole, or it fails. */
import { useState } from 'react'
import type { Db } from './schema.ts'

export function Backup({ db }: { db: Db }) {
  const [isBusy, setBusy] = useState(false)
  const save = async () => {
    setBusy(true)
    try {
      const href = URL.createObjectURL(await new Response(db.export()).blob())
      Object.assign(document.createElement('a'), { href, download: 'notes.backup' }).click()
      setTimeout(() => URL.revokeObjectURL(href), 60_000)
    } catch {
      alert('The notes could not be exported. If they are being synced, try again afterwards.')
    }
    setBusy(false)
  }
  return (
    <button type="button" disabled={isBusy} onClick={save}>
      {isBusy ? 'Exporting…' : 'Export'}
    </button>
  )
}

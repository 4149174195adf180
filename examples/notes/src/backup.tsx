/** Saves all notes and photos as one file, and restores them. Each is done whole, or it fails. */
import type { HarmonyError } from 'harmonydb'
import { useRef, useState } from 'react'
import type { Db } from './schema.ts'

export function Backup({ db }: { db: Db }) {
  const [busy, setBusy] = useState<'export' | 'import'>()
  const [news, setNews] = useState('')
  const picker = useRef<HTMLInputElement>(null)
  const save = async () => {
    setBusy('export')
    try {
      const hasPending = (await db.drafts.ready).some(draft => draft.state !== 'refused')
      // Only a local export does not wait for pending changes.
      const file = db.export(hasPending ? { consistency: 'local' } : {})
      const href = URL.createObjectURL(await new Response(file).blob())
      Object.assign(document.createElement('a'), { href, download: 'notes.backup' }).click()
      setTimeout(() => URL.revokeObjectURL(href), 60_000)
      setNews(hasPending ? 'The exported file lacks the changes that were not synced yet.' : '')
    } catch {
      alert('The notes could not be exported. If they are being synced, try again afterwards.')
    }
    setBusy(undefined)
  }
  const restore = async (input: HTMLInputElement) => {
    const [file] = input.files ?? []
    input.value = ''
    if (!file || !confirm('Replace all notes, on all your devices, with those in this file?')) return
    setBusy('import')
    setNews(await db.import(file, { replace: true }).then(() => 'The notes were imported.', explain))
    setBusy(undefined)
  }
  return (
    <>
      <button type="button" disabled={busy !== undefined} onClick={save}>
        {busy === 'export' ? 'Exporting…' : 'Export'}
      </button>
      <button type="button" disabled={busy !== undefined} onClick={() => picker.current?.click()}>
        {busy === 'import' ? 'Importing…' : 'Import'}
      </button>
      <input ref={picker} type="file" hidden aria-label="Backup" onChange={e => restore(e.target)} />
      {news && !busy && <output>{news}</output>}
    </>
  )
}

function explain({ code, maybeCommitted }: HarmonyError) {
  if (maybeCommitted) return 'The import was interrupted, and may still finish. Check your notes.'
  if (code === 'CORRUPT' || code === 'VALIDATION') return 'Nothing was imported: the file is damaged, or is no export.'
  return code === 'QUOTA'
    ? 'Nothing was imported: there is no space.'
    : 'Nothing was imported. Try again when you are online.'
}

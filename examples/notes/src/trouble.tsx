/** The ways out when syncing has stopped. Only the user knows whether a device is off, or gone. */
import { useCluster } from 'harmonydb/react'
import { useEffect, useState } from 'react'
import { keepBothVersions, mergeNotes } from './merge.ts'
import type { Db } from './schema.ts'

export function Trouble({ db, isSplit, onSettled }: { db: Db; isSplit: boolean; onSettled: () => void }) {
  const { health, merge, witness, waitingFor, members } = useCluster(db)
  // A merge goes on after a reload. Its conflicts stay until they are copied, so a failure can
  // wait.
  const canWrite = health === 'ok' && merge === undefined && witness !== 'full'
  useEffect(() => {
    if (canWrite) keepBothVersions(db).catch(console.warn)
  }, [db, canWrite])

  const [isBusy, setBusy] = useState(false)
  const isLost = witness === 'lost'
  // A witness is no member, so this holds only where the devices vote.
  const lacksDevice = members.some(member => waitingFor?.some(({ id }) => id === member.id))
  const run = (work: Promise<unknown>) => {
    setBusy(true)
    work.then(onSettled, error => alert(error.message)).finally(() => setBusy(false))
  }
  const recover = () => {
    if (confirm('Changes that only your other devices have will be missing here. Continue?'))
      run(db.cluster.recover({ confirmDataLoss: true }))
  }
  if (witness === 'moved')
    return (
      <aside className="panel row trouble">
        <p>Your notes have a new address. Get it from your other device, and open it here.</p>
      </aside>
    )
  if (!isLost && !isSplit && !lacksDevice) return null
  return (
    <aside className="panel row trouble">
      <p className="grow title">
        {isLost
          ? 'The server has lost changes. Continue on the device with the newest notes, then merge on the others.'
          : isSplit
            ? 'One of your devices has continued without the others.'
            : 'Waiting for your other device. Open Notes there, or go on without it.'}
      </p>
      {(isLost || !isSplit) && (
        <button type="button" disabled={isBusy} onClick={recover}>
          Continue on this device
        </button>
      )}
      {(isLost || isSplit) && (
        <button
          type="button"
          disabled={isBusy}
          onClick={() => run(db.cluster.share().then(link => mergeNotes(db, link)))}
        >
          Merge my notes
        </button>
      )}
    </aside>
  )
}

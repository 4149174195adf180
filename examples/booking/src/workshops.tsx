/** The workshops with their seats, and what this user has in each. All of it is live. */
import type { DatabaseOf, HarmonyError } from 'harmonydb'
import { useCluster, useLive } from 'harmonydb/react'
import { useEffect, useState, useTransition } from 'react'
import type rules from '../server/rules.ts'
import { seatsMax, type Workshop } from './schema.ts'
import { checkoutOf } from './stand-ins.tsx'

interface Visit {
  db: DatabaseOf<typeof rules>
  isSignedIn: boolean
}

const seats = Array.from({ length: seatsMax }, (_, seat) => seat)
const day = new Intl.DateTimeFormat('en-GB', {
  weekday: 'long',
  day: 'numeric',
  month: 'long',
  hour: 'numeric',
  minute: 'numeric',
})

/** An error's `message` is for developers. Its `reason` has the words of `tx.abort`. */
function explain({ code, reason, maybeCommitted, retryable }: HarmonyError) {
  if (code === 'BOUND') return 'Somebody was faster.'
  if (maybeCommitted) return 'The studio did not answer. This page will show whether it worked.'
  if (retryable) return 'The studio did not answer, and nothing was changed.'
  return reason ?? 'That did not work.'
}

export function Workshops({ db, isSignedIn }: Visit) {
  const workshops = useLive(db.collections.workshops.live({ index: 'byDate' }))
  const { health, guest } = useCluster(db)
  return (
    <main className="stack">
      {health !== 'ok' && <p role="status">Offline. The seats may have changed.</p>}
      <div className="workshops">
        {guest &&
          workshops?.map(one => <Offer key={one.id} db={db} isSignedIn={isSignedIn} me={guest.id} workshop={one} />)}
      </div>
    </main>
  )
}

function Offer({ db, isSignedIn, me, workshop }: Visit & { me: string; workshop: Workshop }) {
  const { id, title, about, startsMs, euros } = workshop
  const { bookings, waiting, refunds } = db.collections
  const taken = useLive(bookings.liveTotal('taken', [id]))
  const queued = useLive(waiting.liveTotal('length', [id]))
  const [booking] = useLive(bookings.live({ index: 'byOwner', eq: [me, id] })) ?? []
  const isWaiting = useLive(waiting.liveCount({ index: 'byOwner', eq: [me, id] })) === 1
  const refunded = useLive(refunds.live({ index: 'byOwner', eq: [me, id] }))

  const [problem, setProblem] = useState<HarmonyError>()
  const isOnline = useCluster(db).health === 'ok'
  useEffect(() => {
    if (isOnline) setProblem(undefined)
  }, [isOnline])

  const [isBusy, start] = useTransition()
  const call = (name: 'hold' | 'wait' | 'cancel') =>
    start(() => db.call[name]({ workshop: id }).then(() => setProblem(undefined), setProblem))
  const button = (name: 'hold' | 'wait' | 'cancel', text: string) => (
    <button
      type="submit"
      className={name === 'hold' ? 'primary' : ''}
      disabled={isBusy || !isSignedIn}
      formAction={() => call(name)}
    >
      {isSignedIn ? text : 'Sign in to book'}
    </button>
  )
  const choices = () => {
    if (booking?.state === 'paid') return <p className="mine">Your seat is booked. See you there!</p>
    if (booking)
      return (
        <>
          <p className="mine">Held for you until {new Date(booking.untilMs).toLocaleTimeString('en-GB')}</p>
          <a className="button primary" href={checkoutOf(booking.id)}>
            Pay €{euros}
          </a>
          {button('cancel', 'Give it back')}
        </>
      )
    if (isWaiting)
      return (
        <>
          <p className="mine">You are on the waiting list.</p>
          {button('cancel', 'Leave the list')}
        </>
      )
    return taken === seatsMax ? button('wait', 'Join the waiting list') : button('hold', `Hold a seat for €${euros}`)
  }

  if (taken === undefined) return null
  return (
    <form className="panel workshop" id={id}>
      <time>{day.format(startsMs)}</time>
      <h2>{title}</h2>
      <p className="about">{about}</p>
      <div className="seats">
        {seats.map(seat => (
          <i key={seat} className={seat < taken ? 'taken' : ''} />
        ))}
      </div>
      <small>
        {taken < seatsMax ? `${seatsMax - taken} of ${seatsMax} seats free` : `Full, ${queued ?? 0} waiting`}
      </small>
      {choices()}
      {refunded?.map(payment => (
        <p key={payment.id} className="mine">
          {payment.wasPaid
            ? `You have paid twice, so you get €${euros} back.`
            : `A payment of €${euros} came after your hold had ended, so you get it back.`}
        </p>
      ))}
      {problem && <p role="alert">{explain(problem)}</p>}
    </form>
  )
}

/** STAND-INS for the page's side of a login and of a payment provider. Replace all of this file. */
import { useSyncExternalStore } from 'react'

export const checkoutOf = (booking: string) => `/stand-in/checkout/${booking}`

/**
 * `storage` reports what other tabs write. A page that the user has left and returns to missed it.
 */
function subscribe(onChange: () => void) {
  const events = ['storage', 'pageshow']
  for (const event of events) addEventListener(event, onChange)
  return () => {
    for (const event of events) removeEventListener(event, onChange)
  }
}

/**
 * `user` is the id that the rules see. With a real login, `token` returns its JWT. Without a token,
 * the user is a visitor. All tabs share one session, so they sign in and out together.
 */
export function useLogin() {
  const mail = useSyncExternalStore(subscribe, () => localStorage.getItem('mail'))
  const remember = (form: FormData) => {
    localStorage.setItem('mail', String(form.get('mail') ?? '').toLowerCase())
    dispatchEvent(new Event('storage')) // the browser tells only the other tabs
  }
  const form = (
    <form className="row" action={remember}>
      {mail ? (
        <small>{mail}</small>
      ) : (
        <input
          className="grow"
          name="mail"
          type="email"
          required
          placeholder="Any mail address"
          aria-label="Mail address"
        />
      )}
      <button type="submit">{mail ? 'Sign out' : 'Sign in'}</button>
    </form>
  )
  return { user: mail ? `token:${mail}` : null, token: () => mail || null, form }
}

export const StandInNote = () => (
  <small>
    Login, mail and payment are stand-ins.{' '}
    <a href="/stand-in/outbox" target="_blank" rel="noreferrer">
      See what was sent
    </a>
    .
  </small>
)

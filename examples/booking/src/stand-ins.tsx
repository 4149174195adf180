/** STAND-INS for the page's side of a login and of a payment provider. Replace all of this file. */
import { useState } from 'react'

export const checkoutOf = (booking: string) => `/stand-in/checkout/${booking}`

/**
 * `user` is the id that the rules see. With a real login, `token` returns its JWT. Without a token,
 * the user is a visitor.
 */
export function useLogin() {
  const [mail, setMail] = useState<string>(sessionStorage.mail ?? '')
  const remember = (form: FormData) => {
    sessionStorage.mail = form.get('mail') ?? ''
    setMail(sessionStorage.mail)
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

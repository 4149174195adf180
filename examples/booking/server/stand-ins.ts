/** STAND-INS for a login, a mail service and a payment provider. Replace all of this file. */
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { ActionContext } from 'harmonydb'
import type { Connect, Plugin } from 'vite'
import { room } from '../src/schema.ts'

const webhookSecret = process.env.WEBHOOK_SECRET ?? crypto.randomUUID()

/** A customer's token is a mail address, and anybody can claim any address. */
export async function authenticate(token: string) {
  const expiresMs = Date.now() + 3_600_000
  if (token === webhookSecret) return { sub: 'payments', claims: { role: 'payments' }, expiresMs }
  if (!token.includes('@')) throw new Error('this is no mail address')
  const email = token.toLowerCase() // Ada@ and ada@ are one customer
  return { sub: email, claims: { email }, expiresMs }
}

/** A real service outlives your server, so this one keeps what it has sent in a file. */
const outbox = '.harmonydb/outbox.jsonl'

function sent(): { id: string; text: string }[] {
  const lines = existsSync(outbox) ? readFileSync(outbox, 'utf8').split('\n') : []
  return lines.filter(Boolean).map(line => JSON.parse(line))
}

/**
 * An action may run again after a crash, with the same `id`. Real services take it as their
 * idempotency key, as this one does.
 */
function sendOnce(id: string, text: string) {
  if (sent().some(one => one.id === id)) return
  mkdirSync(dirname(outbox), { recursive: true })
  appendFileSync(outbox, `${JSON.stringify({ id, text })}\n`, { flush: true })
}

export const sendMail = ({ to, subject }: { to: string; subject: string }, { id }: Pick<ActionContext, 'id'>) =>
  sendOnce(id, `Mail to ${to}: ${subject}`)

export const refund = ({ payment }: { payment: string }, { id }: Pick<ActionContext, 'id'>) =>
  sendOnce(id, `Refund of payment ${payment}`)

const checkoutPage = `<!doctype html><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">
<title>Checkout</title><form method="post" style="font: 18px system-ui; margin: 20vh 1rem; text-align: center">
<h1>Stand-in checkout</h1><p>No money moves here.</p><button style="font: inherit; padding: 0.5rem 2rem">Pay now</button></form>`

function addPages({ middlewares }: { middlewares: Connect.Server }) {
  middlewares.use('/stand-in/outbox', (_, response) => {
    const texts = sent().map(({ text }) => text)
    response.setHeader('content-type', 'text/plain; charset=utf-8').end(texts.join('\n') || 'Nothing was sent yet.')
  })
  middlewares.use('/stand-in/checkout', (request, response, next) => {
    if (request.method !== 'POST') return void response.setHeader('content-type', 'text/html').end(checkoutPage)
    const body = JSON.stringify({ payment: crypto.randomUUID(), booking: request.url?.slice(1) })
    const webhook = `http://127.0.0.1:${request.socket.localPort}/db/rooms/${room}/calls/paid`
    const report = () => fetch(webhook, { method: 'POST', headers: { authorization: `Bearer ${webhookSecret}` }, body })
    // Twice, as real providers sometimes do.
    Promise.all([report(), report()]).then(() => response.writeHead(303, { location: '/' }).end(), next)
  })
}

export const standInPages: Plugin = { name: 'stand-ins', configureServer: addPages, configurePreviewServer: addPages }

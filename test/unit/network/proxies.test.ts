import { expect, test } from 'vitest'
import { addressesBehind, socketOriginOf } from '../../../platform/node/proxies.ts'

test.each([
  [{}, 'ws://inner:8787'],
  [{ 'x-forwarded-proto': 'HTTPS , http' }, 'wss://inner:8787'],
  [{ 'x-forwarded-host': 'shop.example:8443, edge', 'x-forwarded-proto': 'https' }, 'wss://shop.example:8443'],
  [{ forwarded: 'for=192.0.2.1;Proto=https;host="shop.example", proto=http;host=edge' }, 'wss://shop.example'],
  [{ 'x-forwarded-host': 'shop.example/other#' }, 'ws://inner:8787'],
])('a request with %o has used %s', (headers, origin) => {
  expect(socketOriginOf({ headers: { host: 'inner:8787', ...headers } })).toBe(origin)
})

test('a proxy must be named by its address', () => {
  expect(() => addressesBehind(['nginx'])).toThrow(
    expect.objectContaining({ code: 'VALIDATION', message: expect.stringContaining('nginx') }),
  )
})

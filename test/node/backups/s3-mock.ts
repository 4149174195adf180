/** As much of S3 as a backup uses, on loopback. It checks the key's id, and no signature. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'

export const s3Keys = { accessKeyId: 'test-id', secretAccessKey: 'test-secret' }

const escaped = (text: string): string => text.replaceAll('&', '&amp;').replaceAll("'", '&#39;')

export async function startS3Mock() {
  const objects = new Map<string, Buffer>()
  const requests: IncomingMessage[] = []
  /** Each takes the place of one answer. */
  const faults: ((response: ServerResponse) => void)[] = []

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const body = await buffer(request)
    requests.push(request)
    const refuse = (status: number, code: string) =>
      response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
    if (faults.length > 0) return faults.shift()!(response)
    const { pathname, searchParams: query } = new URL(request.url!, 'http://127.0.0.1')
    const path = decodeURIComponent(pathname).split('/').slice(1)
    const bucket = /^(.+)\.localhost:/.exec(request.headers.host ?? '')?.[1] ?? path.shift()
    const key = path.join('/')
    if (!request.headers.authorization?.includes(`=${s3Keys.accessKeyId}/`)) return refuse(403, 'InvalidAccessKeyId')
    if (request.headers['x-amz-content-sha256'] !== createHash('sha256').update(body).digest('hex'))
      return refuse(400, 'XAmzContentSHA256Mismatch')
    if (bucket !== 'bucket') return refuse(404, 'NoSuchBucket')
    if (request.method === 'PUT') objects.set(key, body)
    if (request.method === 'DELETE') objects.delete(key)
    if (request.method !== 'GET') return response.end()
    if (key !== '') return objects.has(key) ? response.end(objects.get(key)) : refuse(404, 'NoSuchKey')
    const after = Buffer.from(query.get('continuation-token') ?? '', 'base64').toString()
    const rest = [...objects.keys()].filter(name => name.startsWith(query.get('prefix')!) && name > after).sort()
    const page = rest.slice(0, Number(query.get('max-keys')))
    const contents = page.map(
      name => `<Contents><Key>${escaped(name)}</Key><Size>${objects.get(name)!.length}</Size></Contents>`,
    )
    const next = rest.length > page.length ? `<NextContinuationToken>${btoa(page.at(-1)!)}</NextContinuationToken>` : ''
    return response.end(
      `<ListBucketResult><IsTruncated>${next !== ''}</IsTruncated>${next}${contents.join('\n')}</ListBucketResult>`,
    )
  }

  const server = createServer((request, response) => void answer(request, response).catch(() => response.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const close = (): void => {
    server.close()
    server.closeAllConnections()
  }
  return { endpoint, objects, requests, faults, close }
}

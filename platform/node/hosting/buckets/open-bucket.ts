/** Turns the option `backup` into a bucket. Keys come from the option or the environment only. */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { optionsOf } from '../../../../src/core/option-names.ts'
import { invalid, shown } from '../../../../src/core/options.ts'
import type { Bucket } from '../../../../src/host/backup/bucket.ts'
import { FolderBucket } from './folder-bucket.ts'
import { S3Bucket, type S3Settings } from './s3-bucket.ts'

export interface BackupOptions {
  /** `s3://bucket/prefix`, or the path of a folder. */
  readonly url: string
  /** For other services than Amazon's. Default: `AWS_ENDPOINT_URL_S3`, or `AWS_ENDPOINT_URL`. */
  readonly endpoint?: string | undefined
  /** Default: `AWS_REGION`, `AWS_DEFAULT_REGION`, or `us-east-1`. */
  readonly region?: string | undefined
  /** Default: `AWS_ACCESS_KEY_ID`. */
  readonly accessKeyId?: string | undefined
  /** Default: `AWS_SECRET_ACCESS_KEY`. */
  readonly secretAccessKey?: string | undefined
  /** Default: `AWS_SESSION_TOKEN`, if the keys are from the environment, too. */
  readonly sessionToken?: string | undefined
  /** Every moment of so many days can be restored. Default: 30. */
  readonly keepDays?: number | undefined
}

const texts = { url: 1, endpoint: 1, region: 1, accessKeyId: 1, secretAccessKey: 1, sessionToken: 1 } as const
const dayMs = 24 * 60 * 60 * 1000

type Environment = Readonly<Record<string, string | undefined>>

/**
 * Makes no request.
 * @param signal Ends the requests that are under way.
 * @throws VALIDATION
 */
export function openBucket(
  given: string | BackupOptions,
  environment: Environment,
  signal: AbortSignal,
): { readonly bucket: Bucket; readonly keepMs: number } {
  const options = typeof given === 'string' ? { url: given } : optionsOf(given, { ...texts, keepDays: 1 }, 'backup')
  const { url, keepDays = 30 } = options as BackupOptions
  for (const [name, value] of Object.entries({ ...options, url }))
    if (name in texts && (name === 'url' || value !== undefined) && (typeof value !== 'string' || value === ''))
      throw invalid(`backup.${name} must be a text that is not empty`)
  if (typeof keepDays !== 'number' || !(keepDays > 0))
    throw invalid(`backup.keepDays must be a number above 0, not ${shown(keepDays)}`)
  const keepMs = keepDays * dayMs
  if (url.startsWith('s3://'))
    return { bucket: new S3Bucket({ ...s3SettingsOf(options, environment), signal }), keepMs }
  if (url.startsWith('file:///')) return { bucket: new FolderBucket(pathIn(url)), keepMs }
  const scheme = /^[a-z][a-z0-9+.-]+:(?=\/)|^s3:/i.exec(url)?.[0]
  if (scheme === undefined) return { bucket: new FolderBucket(resolve(url)), keepMs }
  throw invalid(
    `backup must be s3://bucket/prefix or a folder, but it begins with ${shown(scheme)}; name the address of another service in AWS_ENDPOINT_URL or backup.endpoint`,
  )
}

function pathIn(url: string): string {
  try {
    return resolve(fileURLToPath(url))
  } catch {
    throw invalid(`backup names no folder: ${shown(url)}`)
  }
}

/** @throws VALIDATION */
export function s3SettingsOf(options: BackupOptions, environment: Environment): Omit<S3Settings, 'signal'> {
  const of = (name: string): string | undefined => environment[name]?.trim() || undefined
  const [name = '', ...path] = options.url.slice('s3://'.length).split('/')
  const folders = path.filter(part => part !== '')
  if (!/^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(name) || folders.some(part => /^\.\.?$|[?#]/.test(part)))
    throw invalid('backup must have the form s3://bucket/prefix, without keys, a port or a query')
  const hasOwnKeys = options.accessKeyId !== undefined || options.secretAccessKey !== undefined
  const accessKeyId = hasOwnKeys ? options.accessKeyId : of('AWS_ACCESS_KEY_ID')
  const secretAccessKey = hasOwnKeys ? options.secretAccessKey : of('AWS_SECRET_ACCESS_KEY')
  const sessionToken = options.sessionToken ?? (hasOwnKeys ? undefined : of('AWS_SESSION_TOKEN'))
  const place = ['s3:/', name, ...folders].join('/')
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw invalid(
      `the backup to ${place} needs keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or backup.accessKeyId and backup.secretAccessKey`,
    )
  }
  const region = options.region ?? of('AWS_REGION') ?? of('AWS_DEFAULT_REGION') ?? 'us-east-1'
  if (!/^[\w-]+$/.test(region)) throw invalid(`the region of the backup must be like eu-west-1, not ${shown(region)}`)
  const endpoint = options.endpoint ?? of('AWS_ENDPOINT_URL_S3') ?? of('AWS_ENDPOINT_URL')
  const address = endpoint === undefined ? amazonAddress(name, region) : `${checked(endpoint)}/${name}/`
  const prefix = folders.map(part => `${part}/`).join('')
  return { place, address, prefix, region, accessKeyId, secretAccessKey, sessionToken }
}

/** The certificate covers no name with further dots. */
function amazonAddress(bucket: string, region: string): string {
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`
  return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}/` : `https://${host}/${bucket}/`
}

function checked(endpoint: string): string {
  const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password + url.search === '')
    return url.origin + url.pathname.replace(/\/+$/, '')
  throw invalid('the endpoint of the backup must be an address like https://s3.example.com, without keys or a query')
}

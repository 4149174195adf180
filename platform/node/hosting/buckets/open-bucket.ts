/** Turns the option `backup` into a bucket. Keys come from the option or the environment only. */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type BackupSettings, intervalMsDefault } from '../../../../src/hosting/host/backup/backup-deps.ts'
import { optionsOf } from '../../../../src/kv/options/option-names.ts'
import { invalid, shown } from '../../../../src/kv/options/options.ts'
import type { CredentialProvider } from './credentials.ts'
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
  /** Default: `AWS_SESSION_TOKEN`, if the keys are from the environment, too. It is not renewed. */
  readonly sessionToken?: string | undefined
  /** In place of fixed keys, for a role. It is called again before its result expires. */
  readonly credentials?: CredentialProvider | undefined
  /**
   * `virtual` puts the bucket into the host name. Default: `path` if there is an endpoint, or a dot
   * in the bucket's name.
   */
  readonly addressing?: 'path' | 'virtual' | undefined
  /**
   * The time between two uploads of a room, from 100 ms to an hour. You can restore any moment
   * within an uploaded interval, unless the room wrote more than 32 MiB in it. Default: 1,000.
   */
  readonly intervalMs?: number | undefined
  /**
   * For how many days back every moment can be restored. The backup of a deleted room is erased
   * after that time. A lower value applies after a tenth of itself, even if it was passed only for
   * a restore. Default: 30.
   */
  readonly keepDays?: number | undefined
}

const texts = { url: 1, endpoint: 1, region: 1, accessKeyId: 1, secretAccessKey: 1, sessionToken: 1 } as const
const names = { ...texts, credentials: 1, addressing: 1, intervalMs: 1, keepDays: 1 } as const
const hourMs = 60 * 60 * 1000
const dayMs = 24 * hourMs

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
): BackupSettings {
  const options = typeof given === 'string' ? { url: given } : optionsOf(given, names, 'backup')
  const { url, keepDays = 30, intervalMs = intervalMsDefault } = options as BackupOptions
  for (const [name, value] of Object.entries({ ...options, url }))
    if (name in texts && (name === 'url' || value !== undefined) && (typeof value !== 'string' || value === ''))
      throw invalid(`backup.${name} must be a text that is not empty`)
  if (typeof keepDays !== 'number' || !(keepDays > 0))
    throw invalid(`backup.keepDays must be a number above 0, not ${shown(keepDays)}`)
  if (typeof intervalMs !== 'number' || !(intervalMs >= 100 && intervalMs <= hourMs))
    throw invalid(`backup.intervalMs (--backup-interval) must be from 100 ms to an hour, not ${shown(intervalMs)}`)
  const times = { keepMs: keepDays * dayMs, intervalMs }
  if (url.startsWith('s3://'))
    return { bucket: new S3Bucket({ ...s3SettingsOf(options, environment), signal }), ...times }
  if (url.startsWith('file:///')) return { bucket: new FolderBucket(pathIn(url)), ...times }
  const scheme = /^[a-z][a-z0-9+.-]+:(?=\/)|^s3:/i.exec(url)?.[0]
  if (scheme === undefined) return { bucket: new FolderBucket(resolve(url)), ...times }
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
  const place = ['s3:/', name, ...folders].join('/')
  const credentials = credentialsOf(options, of, place)
  const region = options.region ?? of('AWS_REGION') ?? of('AWS_DEFAULT_REGION') ?? 'us-east-1'
  if (!/^[\w-]+$/.test(region)) throw invalid(`the region of the backup must be like eu-west-1, not ${shown(region)}`)
  const endpoint = options.endpoint ?? of('AWS_ENDPOINT_URL_S3') ?? of('AWS_ENDPOINT_URL')
  const address = addressOf(name, region, endpoint, options)
  const prefix = folders.map(part => `${part}/`).join('')
  return { place, address, prefix, region, credentials }
}

function credentialsOf(
  options: BackupOptions,
  of: (name: string) => string | undefined,
  place: string,
): CredentialProvider {
  const { credentials } = options
  const hasOwnKeys = options.accessKeyId !== undefined || options.secretAccessKey !== undefined
  if (credentials !== undefined) {
    if (typeof credentials !== 'function') throw invalid('backup.credentials must be a function that returns the keys')
    if (hasOwnKeys || options.sessionToken !== undefined)
      throw invalid('backup takes credentials or fixed keys, not both')
    return credentials
  }
  const accessKeyId = hasOwnKeys ? options.accessKeyId : of('AWS_ACCESS_KEY_ID')
  const secretAccessKey = hasOwnKeys ? options.secretAccessKey : of('AWS_SECRET_ACCESS_KEY')
  const sessionToken = options.sessionToken ?? (hasOwnKeys ? undefined : of('AWS_SESSION_TOKEN'))
  if (accessKeyId !== undefined && secretAccessKey !== undefined)
    return () => ({ accessKeyId, secretAccessKey, sessionToken })
  throw invalid(
    `the backup to ${place} needs keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or backup.accessKeyId and backup.secretAccessKey, or backup.credentials`,
  )
}

function addressOf(
  bucket: string,
  region: string,
  endpoint: string | undefined,
  { addressing }: BackupOptions,
): string {
  if (addressing !== undefined && addressing !== 'path' && addressing !== 'virtual')
    throw invalid(`backup.addressing must be 'path' or 'virtual', not ${shown(addressing)}`)
  const service = checked(endpoint ?? `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`)
  // Amazon's certificate covers no name with further dots.
  const usual = endpoint === undefined && /^[a-z0-9-]+$/.test(bucket) ? 'virtual' : 'path'
  if ((addressing ?? usual) === 'path') return `${service}/${bucket}/`
  const address = `${service.replace('://', `://${bucket}.`)}/`
  if (/^[a-z0-9.-]+$/.test(bucket) && URL.canParse(address)) return address
  throw invalid(`the bucket "${bucket}" and the endpoint ${service} form no host name; set backup.addressing to 'path'`)
}

function checked(endpoint: string): string {
  const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password + url.search === '')
    return url.origin + url.pathname.replace(/\/+$/, '')
  throw invalid('the endpoint of the backup must be an address like https://s3.example.com, without keys or a query')
}

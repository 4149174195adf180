/** Checks messages that come from another process, which may run another build. */
import { isCommitting } from './methods.ts'

type Fields = Readonly<Record<string, unknown>>

/** Whether both ends can handle this message. The arguments of calls are left to the core. */
export function isRpcMessage(message: unknown): message is object {
  if (!isObject(message)) return false
  const { harmonydb, type, calls, answers, argumentList, value, mirror, events } = message
  if (calls !== undefined) return isListOf(calls, isCall)
  if (type === 'APPLY') return isListOf(argumentList, isObject) && argumentList.length === 2
  if (type === 'RAW') return isObject(value)
  if (answers !== undefined) return isListOf(answers, answer => Array.isArray(answer) && isObject(answer[1]))
  if (harmonydb === 'push') return isObject(mirror) && isListOf(events, isObject)
  return harmonydb === 'opening' || harmonydb === 'acknowledged'
}

function isCall(call: unknown): boolean {
  if (!Array.isArray(call)) return false
  const [id, space, method, args] = call as unknown[]
  const isMethod = typeof method === 'string' && Object.hasOwn(isCommitting, method)
  return (
    typeof id === 'number' && (space === undefined || space instanceof Uint8Array) && isMethod && Array.isArray(args)
  )
}

const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null

/** Unlike `every`, it also looks at holes. */
const isListOf = (value: unknown, is: (item: unknown) => boolean): value is readonly unknown[] =>
  Array.isArray(value) && value.findIndex(item => !is(item)) < 0

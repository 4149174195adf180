/** Starts a process that calls `answerRequests`, sends it requests and returns its answers. */
import { type ChildProcess, fork } from 'node:child_process'
import type { Requests } from '../replication-requests.ts'

type Handler = (argument: never) => Promise<unknown>

interface RequestMessage {
  readonly id: number
  readonly name: PropertyKey
  readonly argument: unknown
}
type Answer = { readonly id: number } & ({ readonly value: unknown } | { readonly error: string })

/** For the child process. It ends after the request `close`, or with its parent. */
export function answerRequests<All extends Record<keyof All, Handler>>(handlers: All): void {
  const answer = async ({ id, name, argument }: RequestMessage): Promise<Answer> => {
    try {
      return { id, value: await handlers[name as keyof All](argument as never) }
    } catch (error) {
      return { id, error: error instanceof Error ? (error.stack ?? error.message) : String(error) }
    }
  }
  process.on('message', async message => {
    const request = message as RequestMessage
    const answered = await answer(request)
    // Native modules may keep the process alive.
    process.send!(answered, () => request.name === 'close' && process.exit())
  })
  process.on('disconnect', () => process.exit())
}

const answerMsMax = 10 * 60_000

/** All child processes that are running. */
const running = new Set<ChildProcess>()
export const killNodeProcesses = (): void => {
  for (const child of running) child.kill('SIGKILL')
}

export class NodeProcess<All extends Record<keyof All, Handler> = Requests> {
  private readonly child: ChildProcess
  private readonly waiting = new Map<number, { resolve: (value: unknown) => void; reject: (error: Error) => void }>()
  private nextId = 1
  private gone: string | undefined

  constructor(script: string, execArgv: readonly string[] = []) {
    this.child = fork(script, [], {
      stdio: ['ignore', 2, 2, 'ipc'],
      execArgv: [...execArgv],
      serialization: 'advanced',
    })
    running.add(this.child)
    this.child.on('message', message => {
      const answer = message as Answer
      const waits = this.waiting.get(answer.id)
      this.waiting.delete(answer.id)
      if ('error' in answer) waits?.reject(new Error(answer.error))
      else waits?.resolve(answer.value)
    })
    this.child.on('close', (status, signal) => {
      running.delete(this.child)
      this.gone = `its process ended with ${signal ?? `status ${status}`}`
      for (const { reject } of this.waiting.values()) reject(new Error(this.gone))
    })
  }

  request<R extends keyof All>(name: R, argument: Parameters<All[R]>[0]): ReturnType<All[R]> {
    const id = this.nextId++
    const answered = new Promise((resolve, reject) => {
      if (this.gone !== undefined) return reject(new Error(this.gone))
      const timer = setTimeout(() => reject(new Error(`no answer to ${String(name)}`)), answerMsMax)
      const settled =
        <T>(settle: (value: T) => void) =>
        (value: T): void => {
          clearTimeout(timer)
          settle(value)
        }
      this.waiting.set(id, { resolve: settled(resolve), reject: settled(reject) })
      this.child.send({ id, name, argument } satisfies RequestMessage)
    })
    return answered as ReturnType<All[R]>
  }

  /** Stops the process (SIGSTOP) until `thaw`. It does not notice that it was stopped. */
  freeze(): void {
    this.child.kill('SIGSTOP')
  }
  thaw(): void {
    this.child.kill('SIGCONT')
  }

  /** Kills the process (SIGKILL). Resolves when it has ended. */
  kill(): Promise<void> {
    if (this.gone !== undefined) return Promise.resolve()
    return new Promise(resolve => {
      this.child.on('close', () => resolve())
      this.child.kill('SIGKILL')
    })
  }
}

/** The thread of `hang-watch.ts`. */
import { writeSync } from 'node:fs'
import { Session } from 'node:inspector'
import { workerData } from 'node:worker_threads'

const { beats, name, silentMsMax } = workerData
const looks = 10
let [seen, aliveMs, session] = [0, 0, undefined]

/** Of the whole process. Beside other processes, a test may wait for a processor for minutes. */
function processorMs() {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

setInterval(() => {
  const now = Atomics.load(beats, 0)
  if (now !== seen) aliveMs = processorMs()
  seen = now
  if (processorMs() - aliveMs >= silentMsMax && session === undefined) stopMainThread()
}, silentMsMax / looks)

// A test that computes does not notice that its run was stopped, and would keep a core busy.
const runner = process.ppid
setInterval(() => process.ppid !== runner && process.kill(process.pid, 'SIGKILL'), 1000)

function stopMainThread() {
  session = new Session()
  session.connectToMainThread()
  const urls = new Map()
  session.on('Debugger.scriptParsed', ({ params }) => urls.set(params.scriptId, params.url))
  session.on('Debugger.paused', ({ params }) => {
    const frames = params.callFrames.map(({ functionName, location }) => {
      return `${functionName || '(anonymous)'} (${urls.get(location.scriptId)}:${location.lineNumber + 1})`
    })
    end(frames)
  })
  session.post('Debugger.enable', () => session.post('Debugger.pause'))
  // Only JavaScript can be paused.
  setTimeout(() => end(['native code, such as a call that waits for another process']), 10_000)
}

function end(frames) {
  const [test] = Buffer.from(name).toString().split('\0')
  const stack = frames.map(frame => `\n    at ${frame}`).join('')
  writeSync(
    2,
    `\nA test has computed for ${silentMsMax / 1000} s without letting timers run, in or after "${test}":${stack}\n`,
  )
  process.kill(process.pid, 'SIGKILL')
}

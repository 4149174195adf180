/** The page of the suite `sync`. It has the devices, each with a worker and a store of its own. */
import { Devices } from './devices.ts'

const build = `${location.origin}/harmonydb/index.js`
const { openDatabase } = await import(build)

export const devices = new Devices({ openDatabase, WebSocket, storageOf: () => 'opfs' })

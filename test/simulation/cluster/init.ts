/** `harmonydb init` for a simulated peer. */
import { coreOf, type SimulatedCluster, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'

/** Makes an open peer the first member of the room that `SimulatedPeer.enter` joins. */
export const initialise = (cluster: SimulatedCluster, peer: SimulatedPeer): Promise<void> =>
  cluster.run(coreOf(peer).rooms.createRoom('simulation'))

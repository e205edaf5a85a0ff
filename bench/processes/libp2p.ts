import '../../cluster/libp2p/libp2p-node.ts'
import { serveJobs } from '../harness/job-process.ts'

// Loads libp2p with the parts that a node uses, and does nothing.

serveJobs(async () => process.pid)

import { BENCHMARKS } from './benchmarks/all.ts'
import { runCommand } from './command.ts'

await runCommand('bench', BENCHMARKS)

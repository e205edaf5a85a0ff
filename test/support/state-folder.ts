import { randomUUID } from 'node:crypto'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach } from 'vitest'

// A node without `--data-dir` stores its counts below this folder, and creates it. So it writes nothing into
// the home, and inherits nothing from another test. The folder ends with the temporary directory of the run.

function chooseStateFolder(): void {
  process.env.XDG_STATE_HOME = join(tmpdir(), `state-${randomUUID().slice(0, 8)}`)
}

chooseStateFolder()
beforeEach(chooseStateFolder)

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RULES_TEXT } from '../sdk/stores/documented-rules.ts'
import { testApplication } from './harness.ts'
import { packedWeir, runIn } from './install.ts'

for (const version of ['7.5.0', '8']) {
  testApplication({
    name: `express-rate-limit ${version}, as CommonJS`,
    docs: 'docs/applications/stores.md',
    source: 'test/applications/express-rate-limit/app.cjs',
    rules: RULES_TEXT,
    isAsync: true,
    async prepare(folder) {
      writeFileSync(join(folder, 'package.json'), '{}')
      const packages = ['express@5', `express-rate-limit@${version}`, await packedWeir()]
      await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
    },
    command: () => [process.execPath, 'app.cjs'],
  })
}

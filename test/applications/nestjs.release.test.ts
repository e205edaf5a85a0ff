import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RULES_TEXT } from '../sdk/stores/documented-rules.ts'
import { testApplication } from './harness.ts'
import { packedWeir, runIn } from './install.ts'

const OPTIONS = {
  target: 'es2022',
  strict: true,
  skipLibCheck: true,
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
}

// All projects are CommonJS. With `module: commonjs`, the compiler does not read `exports`.
for (const [version, throttler, module] of [
  [10, '6.0.0', 'commonjs'],
  [11, '6', 'commonjs'],
  [12, '6', 'nodenext'],
]) {
  testApplication({
    name: `NestJS ${version} and throttler ${throttler}, compiled with module ${module}`,
    docs: 'docs/applications/stores.md',
    source: 'test/applications/nestjs/main.ts',
    rules: RULES_TEXT,
    isAsync: true,
    async prepare(folder) {
      const project = { compilerOptions: { ...OPTIONS, module }, files: ['main.ts'] }
      writeFileSync(join(folder, 'package.json'), '{}')
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(project))
      const packages = [
        ...['common', 'core', 'platform-express'].map((name) => `@nestjs/${name}@${version}`),
        ...[`@nestjs/throttler@${throttler}`, 'typescript@5', '@types/node@26', await packedWeir()],
      ]
      await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
      await runIn(folder, [process.execPath, 'node_modules/typescript/bin/tsc'])
    },
    command: () => [process.execPath, 'main.js'],
  })
}

import { Type } from 'typebox'
import { DURATION_PATTERN } from '../values/duration.ts'

const WhenSchema = Type.Object(
  {
    latency_p95: Type.Optional(
      Type.String({
        title: 'a duration such as 500ms or 2s',
        description: 'The service struggles if more than 5 % of the requests take longer.',
        pattern: DURATION_PATTERN,
        examples: ['500ms'],
      }),
    ),
    errors: Type.Optional(
      Type.String({
        title: 'a share from 0% to 99.9%, such as 5%',
        description: 'The service struggles if more requests fail.',
        pattern: '^[0-9]{1,2}(\\.[0-9]{1,3})? ?%$',
        examples: ['5%'],
      }),
    ),
  },
  {
    title: 'a mapping with latency_p95, errors or both',
    description: 'When the service struggles.',
    minProperties: 1,
    additionalProperties: false,
    examples: [{ latency_p95: '500ms' }],
  },
)

export const AdaptSchema = Type.Object(
  {
    down_to: Type.String({
      title: 'a whole percent from 1% to 99%, such as 40%',
      description: 'The least share of the limits that applies.',
      pattern: '^[1-9][0-9]? ?%$',
      examples: ['40%'],
    }),
    when: WhenSchema,
    mode: Type.Optional(
      Type.Enum(['enforce', 'shadow'], {
        type: 'string',
        title: 'one of enforce and shadow',
        description:
          'enforce (the default): lowers the limits. shadow: only shows what it would do.',
        default: 'enforce',
      }),
    ),
  },
  {
    title: 'a mapping with down_to and when',
    description: 'Lowers the limits while the service struggles, by the reports of applications.',
    additionalProperties: false,
  },
)

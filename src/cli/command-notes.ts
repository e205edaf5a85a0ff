/** What `--help` prints below the options of a command, by all words after `weir`. */
export const COMMAND_NOTES: Readonly<Record<string, string>> = {
  serve: `
Each option is also a variable and a property of the --config file: --data-dir
is WEIR_DATA_DIR and dataDir. The value "none" clears an option.

--json prints name, pid, and the addresses http, admin and peer, with rls and
redis if they are set. With --workers, each node is listed under workers.

A node that was started with an IPC channel stops when the channel closes.

With --workers, send signals to the parent, because workers ignore them:
  - After SIGTERM, all workers drain, and then leave one after the other, in
    about a second each, so that they can hand their counts over. A worker has
    19 s, and 2 s more for each worker before it. After that, the parent kills
    it and ends with 1.
  - A second signal, or the death of the parent, ends all workers at once.
  - A worker that dies is restarted after 0.5 s. The delay doubles each time it
    dies within a minute, up to 30 s.
  - If a worker fails at its first start, all stop, with its exit code.`,
  ratelimit: `
Ports:
  GRPC_PORT        gRPC, /json and /healthcheck
  PORT             /json, /metrics, and the probes /healthcheck, /livez, /readyz
  PROMETHEUS_ADDR  the probes and the metrics
  DEBUG_PORT       the admin listener with /rlconfig, closed to other pods
  WEIR_LISTEN      Weir's own API, which "weir explain" needs (default: a free
                   port on 127.0.0.1)

Gateways need no credentials, unless you set WEIR_DATA_TOKEN_FILE or
GRPC_CLIENT_TLS_CACERT, or open WEIR_LISTEN or WEIR_REDIS to other machines.

These variables also apply to "weir serve --rls". Switches are off by default.
  SHADOW_MODE
      no call is refused
  QUOTA_MODE
      a call is refused only if it exceeds all its limits
  STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT
      a refused call takes nothing from its other limits. This is the default
      with a rules file
  MERGE_DOMAIN_CONFIG
      several files can share a domain
  HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED
      the node starts without valid limits, and fails health checks until it
      has some
  LIMIT_RESPONSE_HEADERS_ENABLED
      adds headers, which LIMIT_LIMIT_HEADER, LIMIT_REMAINING_HEADER and
      LIMIT_RESET_HEADER can rename
  RESPONSE_DYNAMIC_METADATA
      with true, the metadata repeats the call. With decision, it says which
      node decided
  NEAR_LIMIT_RATIO, PROMETHEUS_PATH
      for metrics (defaults: 0.8 and /metrics)
  GRPC_MAX_CONNECTION_AGE, GRPC_MAX_CONNECTION_AGE_GRACE
      when a gateway must reconnect, and how long its open calls then have
      (defaults: never, and 1h)
  GRPC_CLIENT_TLS_SAN
      a name that the client certificate of a gateway must have
  CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS, CONFIG_GRPC_XDS_NODE_METADATA
      sent to the xDS server: name:value,... and name=value,...
  XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES
      that server's largest configuration (default: 4 MiB)`,
  dev: `
The demo rules are demo (100/s, overshoot 25%), login (5/h) and plans, whose
descriptor plan is free (100/month) or premium (10000/month).

Nodes wait up to 1 s for the owner of a key, so that answers are exact on a busy
machine. With --port, the admin ports are free ones. While a node is down,
another node answers the live page and the API at its admin port. A default port
that is taken is replaced by a free one.

--json prints nodes, each with name, http, admin and pid, and rules, once for
each limit with name, burst, and rate in tokens per second.`,
  check: `
Like the clients, commands hash a key of more than 256 bytes. For a key that is
not UTF-8, give the ~sha256: text that "weir top" shows.`,
  gate: `
--json prints allowed, status, headers, and the problem of a refusal.`,
  peek: `
Without --descriptor or --limits, standard error says which tier or limits are
assumed. The limits that an earlier check has brought are not used.`,
  explain: `
Without --descriptor or --limits, the verdict follows from the key's checks:
  - If tiers count apart, from the used tier with the fewest tokens left. There
    is no verdict if only some used tiers are exhausted, or if the rule has just
    got its tiers and the key has had no check since.
  - If tiers count together, from the tier of the last check. After a restart, a
    grant or a change of the owner, there is no verdict until the next check.
  - With limits in requests, from those of the last check. There is no verdict
    after the same events, during a grant, and for keys of express-rate-limit.
  - A key without counts has the limits of the rule or of its default tier.
An explain or peek that names a tier or limits counts as the last check.
"weir usage --tier" and the live page do not.

"former nodes" is the sum of the counts of nodes that have ended. "parts" lists
the share of the key's limits that each region or Envoy holds.`,
  reset: `
Without a --descriptor for the tier, the key is reset in all tiers. Limits in
requests and the limits of all regions are reset, too. A block by an operator or
by the rules file stays, and the command says how to lift it.

If nothing was counted for the key, the command lists keys that contain its
text, such as "ann 203.0.113.7/32" for "ann".`,
  tail: `
Begins with the last ten refusals. Like the log, each node reports a key once a
minute, and at most ten keys a second. If the node fails, the command retries.`,
  usage: `
The table has a row for each minute up to --since 3h, otherwise for each hour.
Penalties count, and so does what a settlement takes above its estimate.
Returned tokens are not subtracted. With many keys, the counts are estimates.`,
  invoices: `
Prints a row for each customer and calendar limit, also for blocked customers.

Other columns of the file are descriptors, such as the plan and the billing day.
The column limits is for rules with limits_from_request. --descriptor and
--limits apply where a cell is empty. A repeated row is left out, with a
warning. An invalid row ends the command, and nothing is written.
The file is in UTF-8, or in UTF-16 with a byte-order mark.

A plan that is no tier, such as trial, is read as the default tier and gets a
note, which does not change the exit code.`,
  suggest: `
Finds the most tokens that each key has asked for in a period, refused checks
included. Keys with limits of their own are left out. A tier is judged by the
keys of all rules with tiers. Unlimited and blocked tiers stay as they are.

Nodes store minutes since yesterday. They count costs, penalties, settlements
and returned tokens. The suggestion is the peak, rounded up to two digits.

With --log, each request has the cost of the rule, and the log is replayed
twice. If the peak is not enough, about eight more replays find a limit of up to
three times the peak.

--json prints limit, limits, command, refused, keys and highest, for tiers also
in the list tiers. With --log, requests and denied count all rules together.`,
  events: `
Some types of events in --json:
  failed              in a split, the table says that the node is unreachable;
                      seenBy is the node that has seen it first
  removed             a failed member has left the DNS name of the seeds
  copies_lost         the check "copies" of weir doctor warns
  copies_lost_ended   the warning has ended, but the counts may still be lost
  restored            the first part of a backup is restored; its limits and
                      grants appear with their original time and author
  restore_incomplete  nodes have dropped counts of that backup`,
  'limits set': `
A single rate keeps the other limits, such as a monthly quota. If the node does
not know the tier of the key, add --tier to --rule and --key.

A change is done when one more node has it. --wait-all waits up to 5 s for all
nodes, and lists those that lack the change.`,
  'limits import': `
Nothing changes if a line is invalid, except with --skip-invalid or from
standard input. A line that has expired gets a warning.

The file is in UTF-8, or in UTF-16 with a byte-order mark.`,
  rollout: `
promote and abort need --rule or --tier only if several rollouts are running.`,
  quotas: `
The key with most requests comes first. If several rules apply to a bucket, each
has a row with the lowest rate and burst. Blocked and unlimited keys have no
Envoy quota. Each node reports about 350 of its busiest Envoy quotas (60 KB), so
a key may lack rows: --key shows all of them. The usage is that of each Envoy's
last report.`,
  'cluster status': `
The asked node is marked with *. Nodes that agree on the ring have the same view.
  STATE   a silent member is unreachable while it may still run, and failed with
          evidence of its death; JSON has dead for both
  LINKED  whether the asked node has an open link to the member
  HEARD   how long ago the asked node received the member's last frame`,
  doctor: `
--json prints a list with check, result (pass, warn or fail), detail, and the
advice as mend. A check does not pass when:
  reachable   no node answers at the address
  ready       the node is joining or leaving
  start       the node cannot start, or cannot join after 5 s
  reload      the rules that were read last are invalid
  rules       another node enforces other rules, or has not reported which
  callers     checks of the last 5 minutes have named a rule that this node lacks
  limits      the node became ready without all limits that were set at run time
  adapt       an adaptive limit is lowered, frozen or ended
  members     a member is unreachable, failed, joining or not linked, or has a
              new id since its restart; or this node has found no other node
  seeds       the node has peers, but neither a data directory nor a seed that
              leads to another node, so it may be ready alone after a restart.
              This is only advice, and does not change the exit code
  heard       a linked member is silent for 1.5 s and three gossip intervals;
              above 8 members, for one interval more
  views       another node sees another ring
  clocks      a peer's clock differs by more than 250 ms (fails above 1 s, where
              counts are refused), or the node's time is ahead of its wall clock
  keys        the fullest table of keys is 80 % full
  files       the data directory has a damaged snapshot or log of limits
  event-loop  a recent tick was more than 150 ms late (fails above 500 ms)
  overload    requests were refused with 503 in the last minute
  overshoot   an overshoot is above a quarter of its burst, so customers can
              notice it. Or, in the last two minutes, this node has forwarded
              most checks of a rule with overshoot, or an owner had too many
              keys near their limits. This is only advice, too
  partition   this side of a possible split may have only a share of the limits
  copies      keys may have lost their counts: as many members as a key has
              copies have ended within 10 s without a hand-over, and not all in
              one of several zones. It warns for ten minutes, or until these
              processes return or are forgotten
  gossip      another node has another gossip interval or fanout
  settings    another node has other values of --copies or --forget-after-ms
  releases    the nodes run different releases (fails if a node is refused)
  keyring     the nodes have different cluster keys, or one does not report them
              during a change (fails if a node has refused its secret file)
  regions     two regions differ only in case, or a rule with "regions: lease"
              keeps one owner because a member has no region
  capacity    never; it names the members that own more keys than others
  nodes       reload, seeds, keys, event-loop or overload does not pass on
              another node`,
  'rules check': `
To check Helm values, pass what Helm renders from them:
  helm template weir deploy/chart --values weir.yaml | weir rules check -

In manifests, it checks "rules.yaml" of each ConfigMap that is from Weir's chart
or has "version: 1". It fails if there is none. It also checks each WEIR_
variable of the nodes by itself: its name, and its value if that is written out.

/etc/weir/rules.yaml is always read as a rules file, because nodes read it.`,
  'rules test': `
The file has a list of requests, and may have a start time. A request has any of
method, path, host, ip, header, query, cookie, descriptor and domain, or it has
rule, key, cost and limits. "at" is its time after the start, "expect" is its
result, and "times" repeats it.

A file can instead have a list of scenarios, each with name, start and requests.
Each begins with unused limits.`,
  'rules replay': `
It reads these default formats, also with the prefix of syslog or kubectl logs,
and compressed with gzip:
  servers  nginx, Apache, Caddy, IIS, lighttpd, uWSGI, PHP, Gin, chi, actix-web,
           Rails, pino-http
  proxies  Envoy, Istio, Envoy Gateway, Emissary, HAProxy, Traefik, Kong,
           APISIX, ingress-nginx, Squid
  clouds   AWS (load balancers, API Gateway, CloudFront, WAF, S3), Google,
           Azure, Cloudflare, Fastly, Akamai, Vercel, Heroku; exports of log
           consoles
Other logs work in the common or combined format, or if each line names the
time, method, path and status as usual: in JSON, as pairs such as method=GET, or
below a heading.

  - If an internal address connected, the first external address of the request
    is the client.
  - Lines without a request or an address are left out.
  - Times without an offset are local (TZ). Dates such as 01/02/2026 and times
    without seconds are not read.
  - A log does not say when requests end, so each holds its permit of a
    concurrency limit until it expires.
  - A log needs about its own size in the folder for temporary files (TMPDIR).`,
  keyring: `
Only wait asks a node. add, use and remove replace the file atomically: it keeps
its owner, and gets the mode 0600. All print ids, and never a cluster key.`,
  backup: `
An existing file is replaced when the new one is complete, verified and on the
disk. Its mode is 0600. After a failure, standard output is no valid backup.`,
  restore: `
The whole backup is verified first, so standard input is read into memory. From
a folder, the newest backup is restored, and the last one before each loss of
all nodes. --dry-run cannot tell whether the file belongs to your cluster.

Ends with 3 for a damaged file or a later format, and with 6 if the node refuses
it or members are not ready. With 7, all but the listed counts are restored.`,
}

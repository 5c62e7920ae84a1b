insic:
  flags:
    --config:
      type: text
      default: cluster.yaml
    --context: text
    --target: text
    --root: no value
    --public: text
    --private: text
    --consistency:
      type:
        - linearizable
        - local
      default: linearizable
    --explain: no value
    -o:
      type:
        - table
        - json
      default: table
  commands:
    get:
      requires: <key>
      flags:
        --file: text
        --db: integer
        --key-encoding: text
    set:
      requires: <key> <value>
      flags:
        --ttl: text
        --keep-ttl: no value
        --file: text
        --db: integer
        --key-encoding: text
    setnx:
      requires: <key> <value>
      flags:
        --ttl: text
        --file: text
        --db: integer
        --key-encoding: text
    cas:
      requires: <key> <old> <new>
      flags:
        --ttl: text
        --keep-ttl: no value
        --by-revision: no value
        --file: text
        --db: integer
        --key-encoding: text
    bump:
      requires: <key> <int>
      flags:
        --min: text
        --ttl: text
        --db: integer
        --key-encoding: text
    delete:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    iterate prefix:
      requires: <prefix>
      accepts:
        - '[offset]'
        - '[limit]'
      flags:
        --db: integer
        --key-encoding: text
    getdel:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    ttl:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    expire:
      requires: <key> <duration>
      flags:
        --db: integer
        --key-encoding: text
    persist:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    iterate entries:
      requires: <prefix>
      flags:
        --after: text
        --limit: integer
        --reverse: no value
        --all: no value
        --db: integer
        --key-encoding: text
    count:
      requires: <prefix>
      flags:
        --db: integer
        --key-encoding: text
    databases:
      requires: nothing
      accepts:
        - '[prefix]'
      flags:
        --key-encoding: text
    groups:
      requires: nothing
      accepts:
        - '[prefix]'
      flags:
        --db: integer
        --key-encoding: text
    delete-range:
      requires: <prefix>
      flags:
        --yes: no value
        --all: no value
        --db: integer
        --key-encoding: text
    watch:
      requires: <prefix>
      flags:
        --since: integer
        --db: integer
        --key-encoding: text
    export:
      requires: nothing
      accepts:
        - '[file]'
      flags:
        --prefix: text
        --spaces: text
        --db: integer
        --key-encoding: text
    import:
      requires: nothing
      accepts:
        - '[file]'
        - '[prefix...]'
      flags:
        --skip:
          type: integer
          default: '0'
        --key-column: text
        --value-column: text
        --compare: no value
        --extra: text
        --db: integer
    cache get:
      requires: <key>
      flags:
        --file: text
        --db: integer
        --key-encoding: text
    cache set:
      requires: <key> <value>
      flags:
        --ttl: text
        --keep-ttl: no value
        --file: text
        --db: integer
        --key-encoding: text
    cache delete:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    cache setnx:
      requires: <key> <value>
      flags:
        --ttl: text
        --file: text
        --db: integer
        --key-encoding: text
    cache cas:
      requires: <key> <old> <new>
      flags:
        --ttl: text
        --keep-ttl: no value
        --by-revision: no value
        --file: text
        --db: integer
        --key-encoding: text
    cache iterate prefix:
      requires: <prefix>
      accepts:
        - '[offset]'
        - '[limit]'
      flags:
        --db: integer
        --key-encoding: text
    cache getdel:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    cache ttl:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    cache expire:
      requires: <key> <duration>
      flags:
        --db: integer
        --key-encoding: text
    cache persist:
      requires: <key>
      flags:
        --db: integer
        --key-encoding: text
    cache iterate entries:
      requires: <prefix>
      flags:
        --after: text
        --limit: integer
        --reverse: no value
        --all: no value
        --db: integer
        --key-encoding: text
    cache count:
      requires: <prefix>
      flags:
        --db: integer
        --key-encoding: text
    cache databases:
      requires: nothing
      accepts:
        - '[prefix]'
      flags:
        --key-encoding: text
    cache groups:
      requires: nothing
      accepts:
        - '[prefix]'
      flags:
        --db: integer
        --key-encoding: text
    cache delete-range:
      requires: <prefix>
      flags:
        --yes: no value
        --all: no value
        --db: integer
        --key-encoding: text
    cache watch:
      requires: <prefix>
      flags:
        --since: integer
        --db: integer
        --key-encoding: text
    cache export:
      requires: nothing
      accepts:
        - '[file]'
      flags:
        --prefix: text
        --spaces: text
        --db: integer
        --key-encoding: text
    cache import:
      requires: nothing
      accepts:
        - '[file]'
        - '[prefix...]'
      flags:
        --skip:
          type: integer
          default: '0'
        --key-column: text
        --value-column: text
        --compare: no value
        --extra: text
        --db: integer
    file upload:
      requires: <key> <file>
      flags:
        --overwrite: no value
        --content-disposition: text
        --cache-control: text
        --content-language: text
    file uploads:
      requires: nothing
      accepts:
        - '[prefix]'
    file cancel:
      requires: <key>
      accepts:
        - '[upload]'
    file download:
      requires: <key> <out>
    file copy:
      requires: <key> <target>
      flags:
        --overwrite: no value
        --content-type: text
        --content-disposition: text
        --cache-control: text
        --content-language: text
    file move:
      requires: <key> <target>
      flags:
        --overwrite: no value
    file delete:
      requires: <key>
    file delete-range:
      requires: <prefix>
      flags:
        --yes: no value
        --all: no value
    file iterate:
      requires: <prefix>
      accepts:
        - '[offset]'
        - '[limit]'
    file entries:
      requires: <prefix>
    file groups:
      requires: nothing
      accepts:
        - '[prefix]'
    file watch:
      requires: <prefix>
      flags:
        --since: integer
    batch:
      requires: nothing
      accepts:
        - '[file]'
    txn:
      requires: nothing
      accepts:
        - '[file]'
    redis:
      requires: <command>
      accepts:
        - '[argument...]'
      flags:
        --db:
          type: integer
          default: '0'
    live:
      requires: <command>
      accepts:
        - '[argument...]'
      flags:
        --db:
          type: integer
          default: '0'
    lock:
      requires: <name> <command>
      accepts:
        - '[argument...]'
      flags:
        --ttl:
          type: text
          default: 30s
        --wait: text
    publish:
      requires: <topic> <data>
    subscribe:
      requires: <topic>
      flags:
        --since: integer
    purge:
      requires: nothing
    shake:
      requires: nothing
    activity:
      requires: nothing
      flags:
        --rows:
          type: integer
          default: '5'
    activity queues:
      requires: nothing
      flags:
        --rows:
          type: integer
          default: '100'
    activity clients:
      requires: nothing
      flags:
        --rows:
          type: integer
          default: '1000'
    activity slow:
      requires: nothing
      flags:
        --rows:
          type: integer
          default: '20'
    activity hot-keys:
      requires: nothing
      flags:
        --rows:
          type: integer
          default: '20'
    monitor:
      requires: nothing
    tenant ensure:
      requires: <name>
      flags:
        --disk:
          type: integer
          default: '-1'
        --mem:
          type: integer
          default: '-1'
        --events:
          type: integer
          default: '-1'
        --subs:
          type: integer
          default: '-1'
        --api-keys:
          type: integer
          default: '-1'
        --rps-data:
          type: integer
          default: '-1'
        --rps-event:
          type: integer
          default: '-1'
        --cache-databases: text
        --flush-protection: text
        --key-file: text
        --overlap: text
        --revoke-key: no value
        --id: text
        --key-only: no value
        --no-keys: no value
    tenant list:
      requires: --root
      accepts:
        - '[offset]'
        - '[limit]'
      flags:
        --no-keys: no value
    tenant show:
      requires: --root <tenant>
      flags:
        --key-only: no value
        --no-keys: no value
    tenant limits:
      requires: nothing
      accepts:
        - '[tenant]'
      flags:
        --report: no value
    tenant set-limits:
      requires: --root <tenant>
      flags:
        --disk:
          type: integer
          default: '-1'
        --mem:
          type: integer
          default: '-1'
        --events:
          type: integer
          default: '-1'
        --subs:
          type: integer
          default: '-1'
        --api-keys:
          type: integer
          default: '-1'
        --rps-data:
          type: integer
          default: '-1'
        --rps-event:
          type: integer
          default: '-1'
    tenant rotate:
      requires: --root <tenant>
      flags:
        --overlap:
          type: text
          default: 24h
        --now: no value
        --no-keys: no value
    tenant restore:
      requires: --root <tenant> <backup>
      flags:
        --as: text
        --at: text
        --before: text
        --into: text
        --cluster: text
        --yes: no value
    tenant in-backup:
      requires: --root <backup>
      flags:
        --cluster: text
    tenant delete:
      requires: --root <tenant>
      flags:
        --yes: no value
    settings get:
      requires: nothing
    settings set:
      requires: nothing
      flags:
        --cache-databases: text
    key add:
      requires: <name>
      flags:
        --allow: text
        --spaces: text
        --prefixes: text
        --topics: text
        --max-value: text
        --max-upload: text
        --upload-types: text
        --rules: text
        --rps: integer
        --ttl: text
        --if-absent: no value
        --key-only: no value
    key list:
      requires: nothing
      flags:
        --search: text
        --limit: integer
        --after: text
    key rotate:
      requires: <key>
      flags:
        --overlap:
          type: text
          default: 24h
        --now: no value
        --key-only: no value
    key delete:
      requires: <key>
    key renew-secret:
      requires: --root
    key verify:
      requires: <key>
    operator add:
      requires: --root <name>
      flags:
        --role:
          type:
            - viewer
            - admin
          default: viewer
        --ttl: text
        --key-only: no value
    operator list:
      requires: --root
    operator revoke:
      requires: --root <name>
    cluster status:
      requires: --root
    cluster members:
      requires: --root
    cluster plan:
      requires: --root <step>
      accepts:
        - '[node]'
        - '[raft_address]'
      flags:
        --incarnation: text
        --member: text
        --force: no value
    cluster add:
      requires: --root <node> <raft_address>
      flags:
        --member: text
        --plan: no value
    cluster promote:
      requires: --root <node>
      flags:
        --incarnation: text
        --plan: no value
    cluster demote:
      requires: --root <node>
      flags:
        --incarnation: text
        --plan: no value
    cluster remove:
      requires: --root <node>
      flags:
        --incarnation: text
        --force: no value
        --plan: no value
    cluster release:
      requires: --root <node>
      flags:
        --former: no value
    cluster transfer:
      requires: --root
      accepts:
        - '[node]'
      flags:
        --plan: no value
    cluster compact:
      requires: --root
      flags:
        --ignore-archive: no value
    cluster backup:
      requires: --root <destination>
      flags:
        --keep: integer
    cluster archive:
      requires: --root <location>
    cluster backups:
      requires: <location>
    cluster prune-backups:
      requires: <location>
      flags:
        --keep: integer
        --cluster: text
    cluster check-location:
      requires: <location> <node>
    cluster leave-gate:
      requires: nothing
      accepts:
        - '[node]'
      flags:
        --timeout-ms:
          type: integer
          default: '10000'
        --removal-timeout-ms: integer
        --linger-ms:
          type: integer
          default: '0'
        --reconciler: text
    join:
      requires: <leader_node> <follower_node>
    top:
      requires: --root
      flags:
        --once: no value
        --rows:
          type: integer
          default: '10'
    requests:
      requires: --root
      flags:
        --rows:
          type: integer
          default: '10'
    audit:
      requires: --root
      flags:
        --since: text
        --tenant: text
        --entity: text
        --action: text
        --limit: integer
    log level:
      requires: --root
      accepts:
        - '[level]'
    context add:
      requires: <name> <address>
      flags:
        --private: text
    context use:
      requires: <name>
    context list:
      requires: nothing
    context remove:
      requires: <name>
    ping:
      requires: nothing
    root-key:
      requires: nothing
    completion:
      requires: <shell>
    help:
      requires: nothing
      accepts:
        - '[command...]'
    version:
      requires: nothing
    admin create-key:
      requires: <name>
      flags:
        --key-only: no value
    api add:
      requires: --root <name>
    alias add:
      requires: nothing
    alias delete:
      requires: <alias>
    alias list:
      requires: nothing
    admin insight entity-by-alias:
      requires: --root <alias>
    admin ops:
      requires: --root
    blob upload:
      requires: <key> <file>
      flags:
        --overwrite: no value
        --content-disposition: text
        --cache-control: text
        --content-language: text
    blob uploads:
      requires: nothing
      accepts:
        - '[prefix]'
    blob cancel:
      requires: <key>
      accepts:
        - '[upload]'
    blob download:
      requires: <key> <out>
    blob copy:
      requires: <key> <target>
      flags:
        --overwrite: no value
        --content-type: text
        --content-disposition: text
        --cache-control: text
        --content-language: text
    blob move:
      requires: <key> <target>
      flags:
        --overwrite: no value
    blob delete:
      requires: <key>
    blob delete-range:
      requires: <prefix>
      flags:
        --yes: no value
        --all: no value
    blob iterate:
      requires: <prefix>
      accepts:
        - '[offset]'
        - '[limit]'
    blob entries:
      requires: <prefix>
    blob groups:
      requires: nothing
      accepts:
        - '[prefix]'
    blob watch:
      requires: <prefix>
      flags:
        --since: integer
    admin ensure-key:
      requires: <name>
      flags:
        --disk:
          type: integer
          default: '-1'
        --mem:
          type: integer
          default: '-1'
        --events:
          type: integer
          default: '-1'
        --subs:
          type: integer
          default: '-1'
        --api-keys:
          type: integer
          default: '-1'
        --rps-data:
          type: integer
          default: '-1'
        --rps-event:
          type: integer
          default: '-1'
        --cache-databases: text
        --flush-protection: text
        --key-file: text
        --overlap: text
        --revoke-key: no value
        --id: text
        --key-only: no value
        --no-keys: no value
    admin insight entities:
      requires: --root
      accepts:
        - '[offset]'
        - '[limit]'
      flags:
        --no-keys: no value
    admin insight entity:
      requires: --root <tenant>
      flags:
        --key-only: no value
        --no-keys: no value
    api limits:
      requires: nothing
      accepts:
        - '[tenant]'
      flags:
        --report: no value
    api set-limits:
      requires: --root <tenant>
      flags:
        --disk:
          type: integer
          default: '-1'
        --mem:
          type: integer
          default: '-1'
        --events:
          type: integer
          default: '-1'
        --subs:
          type: integer
          default: '-1'
        --api-keys:
          type: integer
          default: '-1'
        --rps-data:
          type: integer
          default: '-1'
        --rps-event:
          type: integer
          default: '-1'
    entity restore:
      requires: --root <tenant> <backup>
      flags:
        --as: text
        --at: text
        --before: text
        --into: text
        --cluster: text
        --yes: no value
    api delete:
      requires: --root <tenant>
      flags:
        --yes: no value
    api verify:
      requires: <key>
  exit codes:
    success: '0'
    failure: '1'
    invalidFlag: '2'
    ranElse: '3'
    degraded: '3'
    timedOut: '3'
    noQuorum: '4'
insid:
  requires: nothing
  flags:
    --version: no value
    --config:
      type: text
      default: cluster.yaml
    --host: no value
    --as: text
    --init: text
    --new-cfg: text
    --check: no value
    --set: text
    --home: text
    --log-level: text
    --log-format: text
  commands:
    healthcheck:
      requires: nothing
      flags:
        --ready: no value
    describe-disk:
      requires: nothing
      flags:
        --id: no value
    choose-survivor:
      requires: <nodes>
      flags:
        --ignore-former: no value
    recover-alone:
      requires: nothing
      flags:
        --confirm: text
    repair:
      requires: nothing
      flags:
        --confirm: text
    restore:
      requires: <source>
      flags:
        --cluster: text
        --at: text
        --before: text
        --directory: text
    replay:
      requires: <source> <file>
      flags:
        --at: text
        --before: text
        --cluster: text
        --directory: text
    verify-backup:
      requires: <source>
      flags:
        --cluster: text
        --max-age: text
        --directory: text
        --json: no value
    completion:
      requires: <shell>
fwit-t:
  requires: nothing
  flags:
    --version: no value
    --cluster-size: text
    --chaos: no value
    --target: text
    --private: text
    --redis: text
    --key: text
    --skip-verify: no value
    --duration: text
    --rate:
      type: text
      default: '200'
    --entities:
      type: text
      default: '10'
    --keys:
      type: text
      default: '20'
    --mix: text
    --value-size: text
    --distribution:
      type:
        - uniform
        - skewed
      default: uniform
    -o, --output:
      type:
        - table
        - json
      default: table
  exit codes:
    kept: '0'
    broken: '1'
    unusable: '2'
    interrupted: '130'
insi-reconciler:
  requires: nothing
  flags:
    --version: no value
    --statefulset: text
    --namespace: text
    --headless-service: text
    --cluster-domain:
      type: text
      default: cluster.local
    --public-port:
      type: text
      default: '8080'
    --private-port:
      type: text
      default: '8081'
    --raft-port:
      type: text
      default: '7000'
    --ops-port:
      type: text
      default: '9090'
    --secret-file: text
    --tls: no value
    --ca-file: text
    --skip-verify: no value
    --node-url: text
    --listen:
      type: text
      default: :9090
    --settle-seconds:
      type: text
      default: '30'
    --invite-seconds:
      type: text
      default: '5'
    --replace-lost-disks: no value
    --once: no value
    --dry-run: no value
    -o, --output:
      type:
        - text
        - json
        - yaml
      default: text
    --backup-cron-job: text
    --log-level:
      type:
        - debug
        - info
        - warn
        - error
      default: info
    --log-format:
      type:
        - auto
        - json
        - pretty
      default: auto
  exit codes:
    success: '0'
    failure: '1'
    invalidFlags: '2'

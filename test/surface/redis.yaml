commands:
  GET: 2 words
  MGET: 2 or more words
  STRLEN: 2 words
  GETRANGE: 4 words
  SUBSTR: 4 words
  SET: 3 or more words
  SETNX: 3 words
  SETEX: 4 words
  PSETEX: 4 words
  MSET: 3 or more words
  MSETNX: 3 or more words
  MSETEX: 4 or more words
  LCS: 3 or more words
  GETSET: 3 words
  GETDEL: 2 words
  GETEX: 2 or more words
  APPEND: 3 words
  SETRANGE: 4 words
  INCR: 2 words
  DECR: 2 words
  INCRBY: 3 words
  DECRBY: 3 words
  INCRBYFLOAT: 3 words
  SETBIT: 4 words
  BITOP: 4 or more words
  BITFIELD: 2 or more words
  BITFIELD_RO: 2 or more words
  GETBIT: 3 words
  BITCOUNT: 2 or more words
  BITPOS: 3 or more words
  HSET: 4 or more words
  HMSET: 4 or more words
  HSETNX: 4 words
  HDEL: 3 or more words
  HINCRBY: 4 words
  HINCRBYFLOAT: 4 words
  HGET: 3 words
  HMGET: 3 or more words
  HEXISTS: 3 words
  HSTRLEN: 3 words
  HLEN: 2 words
  HKEYS: 2 words
  HVALS: 2 words
  HGETALL: 2 words
  HRANDFIELD: 2 or more words
  HSCAN: 3 or more words
  HEXPIRE: 6 or more words
  HPEXPIRE: 6 or more words
  HEXPIREAT: 6 or more words
  HPEXPIREAT: 6 or more words
  HPERSIST: 5 or more words
  HTTL: 5 or more words
  HPTTL: 5 or more words
  HEXPIRETIME: 5 or more words
  HPEXPIRETIME: 5 or more words
  HSETEX: 6 or more words
  HGETEX: 5 or more words
  HGETDEL: 5 or more words
  LPUSH: 3 or more words
  RPUSH: 3 or more words
  LPUSHX: 3 or more words
  RPUSHX: 3 or more words
  LPOP: 2 or more words
  RPOP: 2 or more words
  BLPOP: 3 or more words
  BRPOP: 3 or more words
  LMPOP: 4 or more words
  BLMPOP: 5 or more words
  LMOVE: 5 words
  BLMOVE: 6 words
  RPOPLPUSH: 3 words
  BRPOPLPUSH: 4 words
  LSET: 4 words
  LINSERT: 5 words
  LREM: 4 words
  LTRIM: 4 words
  LLEN: 2 words
  LINDEX: 3 words
  LRANGE: 4 words
  LPOS: 3 or more words
  SADD: 3 or more words
  SREM: 3 or more words
  SPOP: 2 or more words
  SMOVE: 4 words
  SINTERSTORE: 3 or more words
  SUNIONSTORE: 3 or more words
  SDIFFSTORE: 3 or more words
  SCARD: 2 words
  SISMEMBER: 3 words
  SMISMEMBER: 3 or more words
  SMEMBERS: 2 words
  SRANDMEMBER: 2 or more words
  SSCAN: 3 or more words
  SINTER: 2 or more words
  SUNION: 2 or more words
  SDIFF: 2 or more words
  SINTERCARD: 3 or more words
  ZADD: 4 or more words
  ZINCRBY: 4 words
  ZREM: 3 or more words
  ZREMRANGEBYRANK: 4 words
  ZREMRANGEBYSCORE: 4 words
  ZREMRANGEBYLEX: 4 words
  ZPOPMIN: 2 or more words
  ZPOPMAX: 2 or more words
  BZPOPMIN: 3 or more words
  BZPOPMAX: 3 or more words
  ZMPOP: 4 or more words
  BZMPOP: 5 or more words
  ZRANGESTORE: 5 or more words
  ZCARD: 2 words
  ZSCORE: 3 words
  ZMSCORE: 3 or more words
  ZRANK: 3 or more words
  ZREVRANK: 3 or more words
  ZCOUNT: 4 words
  ZLEXCOUNT: 4 words
  ZRANGE: 4 or more words
  ZREVRANGE: 4 or more words
  ZRANGEBYSCORE: 4 or more words
  ZREVRANGEBYSCORE: 4 or more words
  ZRANGEBYLEX: 4 or more words
  ZREVRANGEBYLEX: 4 or more words
  ZRANDMEMBER: 2 or more words
  ZSCAN: 3 or more words
  ZUNION: 3 or more words
  ZUNIONSTORE: 4 or more words
  ZINTER: 3 or more words
  ZINTERSTORE: 4 or more words
  ZDIFF: 3 or more words
  ZDIFFSTORE: 4 or more words
  ZINTERCARD: 3 or more words
  XADD: 5 or more words
  XTRIM: 4 or more words
  XDEL: 3 or more words
  XSETID: 3 or more words
  XLEN: 2 words
  XRANGE: 4 or more words
  XREVRANGE: 4 or more words
  XREAD: 4 or more words
  XREADGROUP: 7 or more words
  XGROUP: 2 or more words
  XACK: 4 or more words
  XCLAIM: 6 or more words
  XAUTOCLAIM: 6 or more words
  XPENDING: 3 or more words
  XINFO: 2 or more words
  PFADD: 2 or more words
  PFCOUNT: 2 or more words
  PFMERGE: 2 or more words
  GEOADD: 5 or more words
  GEOPOS: 2 or more words
  GEOHASH: 2 or more words
  GEODIST: 4 or more words
  GEOSEARCH: 7 or more words
  GEOSEARCHSTORE: 8 or more words
  GEORADIUS: 6 or more words
  GEORADIUS_RO: 6 or more words
  GEORADIUSBYMEMBER: 5 or more words
  GEORADIUSBYMEMBER_RO: 5 or more words
  EXISTS: 2 or more words
  TOUCH: 2 or more words
  TYPE: 2 words
  MEMORY: 2 or more words
  TTL: 2 words
  PTTL: 2 words
  EXPIRETIME: 2 words
  PEXPIRETIME: 2 words
  DEL: 2 or more words
  UNLINK: 2 or more words
  DELIFEQ: 3 words
  RENAME: 3 words
  RENAMENX: 3 words
  COPY: 3 or more words
  MOVE: 3 words
  EXPIRE: 3 or more words
  PEXPIRE: 3 or more words
  EXPIREAT: 3 or more words
  PEXPIREAT: 3 or more words
  PERSIST: 2 words
  SORT: 2 or more words
  SORT_RO: 2 or more words
  SCAN: 2 or more words
  KEYS: 2 words
  RANDOMKEY: 1 words
  DBSIZE: 1 words
  FLUSHDB: 1 or more words
  FLUSHALL: 1 or more words
  MULTI: 1 words
  EXEC: 1 words
  DISCARD: 1 words
  WATCH: 2 or more words
  UNWATCH: 1 words
  EVAL: 3 or more words
  EVALSHA: 3 or more words
  EVAL_RO: 3 or more words
  EVALSHA_RO: 3 or more words
  SCRIPT: 2 or more words
  PUBLISH: 3 words
  SPUBLISH: 3 words
  SUBSCRIBE: 2 or more words
  PSUBSCRIBE: 2 or more words
  UNSUBSCRIBE: 1 or more words
  PUNSUBSCRIBE: 1 or more words
  SSUBSCRIBE: 2 or more words
  SUNSUBSCRIBE: 1 or more words
  PUBSUB: 2 or more words
  AUTH: 2 or more words
  HELLO: 1 or more words
  SELECT: 2 words
  PING: 1 or more words
  ECHO: 2 words
  QUIT: 1 or more words
  RESET: 1 words
  CLIENT: 2 or more words
  INFO: 1 or more words
  TIME: 1 words
  ROLE: 1 words
  WAIT: 3 words
  SLOWLOG: 2 or more words
  MONITOR: 1 words
  READONLY: 1 words
  READWRITE: 1 words
  CONFIG: 2 or more words
  SENTINEL: 2 or more words
  COMMAND: 1 or more words
in transactions and scripts:
  - GET
  - MGET
  - STRLEN
  - GETRANGE
  - SUBSTR
  - SET
  - SETNX
  - SETEX
  - PSETEX
  - MSET
  - MSETNX
  - MSETEX
  - LCS
  - GETSET
  - GETDEL
  - GETEX
  - APPEND
  - SETRANGE
  - INCR
  - DECR
  - INCRBY
  - DECRBY
  - INCRBYFLOAT
  - SETBIT
  - BITOP
  - BITFIELD
  - BITFIELD_RO
  - GETBIT
  - BITCOUNT
  - BITPOS
  - HSET
  - HMSET
  - HSETNX
  - HDEL
  - HINCRBY
  - HINCRBYFLOAT
  - HGET
  - HMGET
  - HEXISTS
  - HSTRLEN
  - HLEN
  - HKEYS
  - HVALS
  - HGETALL
  - HRANDFIELD
  - HSCAN
  - HEXPIRE
  - HPEXPIRE
  - HEXPIREAT
  - HPEXPIREAT
  - HPERSIST
  - HTTL
  - HPTTL
  - HEXPIRETIME
  - HPEXPIRETIME
  - HSETEX
  - HGETEX
  - HGETDEL
  - LPUSH
  - RPUSH
  - LPUSHX
  - RPUSHX
  - LPOP
  - RPOP
  - BLPOP
  - BRPOP
  - LMPOP
  - BLMPOP
  - LMOVE
  - BLMOVE
  - RPOPLPUSH
  - BRPOPLPUSH
  - LSET
  - LINSERT
  - LREM
  - LTRIM
  - LLEN
  - LINDEX
  - LRANGE
  - LPOS
  - SADD
  - SREM
  - SPOP
  - SMOVE
  - SINTERSTORE
  - SUNIONSTORE
  - SDIFFSTORE
  - SCARD
  - SISMEMBER
  - SMISMEMBER
  - SMEMBERS
  - SRANDMEMBER
  - SSCAN
  - SINTER
  - SUNION
  - SDIFF
  - SINTERCARD
  - ZADD
  - ZINCRBY
  - ZREM
  - ZREMRANGEBYRANK
  - ZREMRANGEBYSCORE
  - ZREMRANGEBYLEX
  - ZPOPMIN
  - ZPOPMAX
  - BZPOPMIN
  - BZPOPMAX
  - ZMPOP
  - BZMPOP
  - ZRANGESTORE
  - ZCARD
  - ZSCORE
  - ZMSCORE
  - ZRANK
  - ZREVRANK
  - ZCOUNT
  - ZLEXCOUNT
  - ZRANGE
  - ZREVRANGE
  - ZRANGEBYSCORE
  - ZREVRANGEBYSCORE
  - ZRANGEBYLEX
  - ZREVRANGEBYLEX
  - ZRANDMEMBER
  - ZSCAN
  - ZUNION
  - ZUNIONSTORE
  - ZINTER
  - ZINTERSTORE
  - ZDIFF
  - ZDIFFSTORE
  - ZINTERCARD
  - XADD
  - XTRIM
  - XDEL
  - XSETID
  - XLEN
  - XRANGE
  - XREVRANGE
  - XREAD
  - XREADGROUP
  - XGROUP
  - XACK
  - XCLAIM
  - XAUTOCLAIM
  - XPENDING
  - XINFO
  - PFADD
  - PFCOUNT
  - PFMERGE
  - GEOADD
  - GEOPOS
  - GEOHASH
  - GEODIST
  - GEOSEARCH
  - GEOSEARCHSTORE
  - GEORADIUS
  - GEORADIUS_RO
  - GEORADIUSBYMEMBER
  - GEORADIUSBYMEMBER_RO
  - EXISTS
  - TOUCH
  - TYPE
  - MEMORY
  - TTL
  - PTTL
  - EXPIRETIME
  - PEXPIRETIME
  - DEL
  - UNLINK
  - DELIFEQ
  - RENAME
  - RENAMENX
  - COPY
  - MOVE
  - EXPIRE
  - PEXPIRE
  - EXPIREAT
  - PEXPIREAT
  - PERSIST
  - SORT
  - SORT_RO
  - SCAN
  - KEYS
  - RANDOMKEY
  - DBSIZE
  - FLUSHDB
  - FLUSHALL
  - SCRIPT
  - PUBLISH
  - SPUBLISH
  - PUBSUB
  - PING
  - ECHO
  - CLIENT
  - TIME
  - WAIT
  - SLOWLOG
  - CONFIG
  - SENTINEL
  - COMMAND

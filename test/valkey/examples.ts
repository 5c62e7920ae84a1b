// An example of each command, and the keys that they use.

/** `$` marks a key, which a test can replace with another one. `#` is any small number. */
const STEADY = `
GET $a; MGET $a $n; STRLEN $a; GETRANGE $a # #; SUBSTR $a # #; SET $a longer-value; SET $new 1 NX; SET $a 1 GET KEEPTTL; SETNX $new 1;
SETEX $a 1000 v; PSETEX $new 1000000 v; MSET $a 1 $new longer-value; MSETNX $new 1 $other 2; GETSET $a longer-value; GETDEL $a;
GETEX $n PERSIST; APPEND $a x; SETRANGE $a # longer; INCR $n; DECR $new; INCRBY $n #; DECRBY $n #; INCRBYFLOAT $n 0.5;
SETBIT $a 70 1; GETBIT $a #; BITCOUNT $a; BITPOS $a 1; BITOP XOR $new $a $n; BITFIELD $a INCRBY u8 # 3; BITFIELD_RO $a GET u8 #;
HSET $h c 3; HMSET $h a 2; HSETNX $h c 1; HDEL $h a; HINCRBY $h a #; HINCRBYFLOAT $h a 0.5; HGET $h a; HMGET $h a c; HEXISTS $h a;
HSTRLEN $h a; HLEN $h; HKEYS $h; HVALS $h; HGETALL $h; HRANDFIELD $h 9; HSCAN $h 0;
LPUSH $l c; RPUSH $l c d; LPUSHX $l c; RPUSHX $l c; LPOP $l; RPOP $l #; BLPOP $new $l 0.01; BRPOP $l 0.01; LMPOP 2 $new $l LEFT;
BLMPOP 0.01 1 $l RIGHT; LMOVE $l $new LEFT RIGHT; BLMOVE $l $new LEFT RIGHT 0.01; RPOPLPUSH $l $l; BRPOPLPUSH $l $new 0.01; LSET $l # c;
LINSERT $l AFTER a c; LREM $l # a; LTRIM $l # #; LLEN $l; LINDEX $l #; LRANGE $l # #; LPOS $l b;
SADD $s c; SREM $s a; SPOP $s 9; SMOVE $s $new a; SINTERSTORE $new $s $s; SUNIONSTORE $a $s $new; SDIFFSTORE $new $s $other; SCARD $s;
SISMEMBER $s a; SMISMEMBER $s a c; SMEMBERS $s; SRANDMEMBER $s 9; SSCAN $s 0; SINTER $s $s; SUNION $s $new; SDIFF $s $new; SINTERCARD 1 $s;
ZADD $z # c; ZINCRBY $z # a; ZREM $z a; ZREMRANGEBYRANK $z # #; ZREMRANGEBYSCORE $z # #; ZREMRANGEBYLEX $z - [a; ZPOPMIN $z; ZPOPMAX $z #;
BZPOPMIN $z 0.01; BZPOPMAX $new $z 0.01; ZMPOP 1 $z MIN; BZMPOP 0.01 1 $z MAX; ZRANGESTORE $new $z # #; ZCARD $z; ZSCORE $z a;
ZMSCORE $z a c; ZRANK $z b; ZREVRANK $z b; ZCOUNT $z # #; ZLEXCOUNT $z - +; ZRANGE $z # # WITHSCORES; ZREVRANGE $z # #;
ZRANGEBYSCORE $z # #; ZREVRANGEBYSCORE $z # #; ZRANGEBYLEX $z - +; ZREVRANGEBYLEX $z + -; ZRANDMEMBER $z 9; ZSCAN $z 0; ZUNION 2 $z $s;
ZUNIONSTORE $new 2 $z $s; ZINTER 2 $z $s; ZINTERSTORE $new 1 $z; ZDIFF 2 $z $new; ZDIFFSTORE $new 2 $z $s; ZINTERCARD 2 $z $s;
XADD $x 3 f v; XTRIM $x MAXLEN #; XDEL $x 1; XSETID $x 9; XLEN $x; XRANGE $x - +; XREVRANGE $x + -; XREAD BLOCK 10 STREAMS $x #;
XREADGROUP GROUP g d STREAMS $x >; XGROUP CREATE $x e 0; XGROUP SETID $x g 0; XGROUP DESTROY $x g; XGROUP CREATECONSUMER $x g d;
XGROUP DELCONSUMER $x g c; XACK $x g 1; XCLAIM $x g d 0 1; XAUTOCLAIM $x g d 0 0; XPENDING $x g; XINFO STREAM $x; XINFO GROUPS $x;
PFADD $new a b; PFCOUNT $new $other; PFMERGE $new $other; SORT $l ALPHA DESC STORE $new; SORT_RO $l BY none GET *;
  GEOADD $z 13 38 c; GEOPOS $z a c; GEOHASH $z a; GEODIST $z a b km; GEOSEARCH $z FROMMEMBER a BYRADIUS 9 m ASC;
  GEOSEARCHSTORE $new $z FROMMEMBER a BYBOX 9 9 m; GEORADIUS $z -179 -85 99 km STORE $new; GEORADIUS_RO $z -179 -85 99 km ASC;
  GEORADIUSBYMEMBER $z a 9 m STOREDIST $new; GEORADIUSBYMEMBER_RO $z a 9 m ASC;
  EXISTS $a $h; TOUCH $a $new; TYPE $z; TTL $a; PTTL $a; EXPIRETIME $n; PEXPIRETIME $n; DEL $a $h; UNLINK $l; DELIFEQ $a text;
RENAME $h $new; RENAMENX $a $new; COPY $h $new; MOVE $a 2; EXPIRE $h 1000; PEXPIRE $a 0; EXPIREAT $a 4000000000;
PEXPIREAT $n 1 LT; PERSIST $n; MEMORY USAGE $h; SCAN 0 TYPE hash COUNT 99; KEYS [a]; DBSIZE; FLUSHDB; FLUSHALL;
EVAL return(redis.call('INCR',KEYS[1])) 1 $n; EVAL_RO return(redis.call('GET',KEYS[1])) 1 $a; EVALSHA 00 1 $a; EVALSHA_RO 00 1 $a;
SCRIPT LOAD return(1); SCRIPT EXISTS 00; SCRIPT FLUSH; SCRIPT KILL; MULTI; EXEC; DISCARD; WATCH $a $new; UNWATCH;
PUBLISH news 1; SUBSCRIBE own; PSUBSCRIBE own*; UNSUBSCRIBE; PUNSUBSCRIBE; PUBSUB CHANNELS n*; PUBSUB NUMSUB news;
SPUBLISH news 1; SSUBSCRIBE own; SUNSUBSCRIBE; CONFIG SET timeout 0;
  PUBSUB SHARDCHANNELS n*; PUBSUB SHARDNUMSUB news; AUTH wrong; SELECT #; PING; ECHO a; QUIT; RESET; CLIENT GETNAME; CLIENT SETNAME a;
CLIENT SETINFO LIB-NAME a; CLIENT NO-EVICT ON; CLIENT NO-TOUCH ON; CLIENT KILL ID 999999; CLIENT UNBLOCK 999999; CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; CLIENT GETREDIR; CLIENT TRACKINGINFO;
  CONFIG GET databases; ROLE; WAIT 0 0; READONLY; READWRITE; COMMAND;
COMMAND COUNT; COMMAND INFO get; COMMAND DOCS get; COMMAND LIST; COMMAND GETKEYS GET a; COMMAND GETKEYSANDFLAGS GET a;
SENTINEL GET-MASTER-ADDR-BY-NAME a; SENTINEL MASTER a; SENTINEL MASTERS; SENTINEL REPLICAS a; SENTINEL SLAVES a; SENTINEL SENTINELS a`

/** Their replies depend on the time, on chance, or on the connection. */
const CHANGING =
  'XINFO CONSUMERS $x g; RANDOMKEY; TIME; INFO; SLOWLOG GET; SLOWLOG LEN; SLOWLOG RESET; HELLO; CLIENT ID; CLIENT INFO; CLIENT LIST; PUBSUB NUMPAT'

const commandsIn = (text: string): string[][] => text.split(';').map((line) => line.trim().split(' '))

export const EXAMPLES = [STEADY, CHANGING].flatMap((text) =>
  commandsIn(text).map((words) => ({ words, isSteady: text === STEADY })),
)

export const KEYS = ['a', 'h', 'l', 's', 'z', 'x', 'new', 'other']

export const SETUP =
  commandsIn(`SET a text; SET n 9 EXAT 4000000000; HSET h a 1 b 2; RPUSH l a b; SADD s a b; ZADD z 1 a 2 b;
XADD x 1 f v; XADD x 2 f w; XGROUP CREATE x g 0; XREADGROUP GROUP g c COUNT 1 STREAMS x >`)

// Valid arguments for each command that names keys or channels, written without a look at the rows of the commands.
// "$x" is a key with a value of that type, "$new" one without a value, and "$ch" a channel.

/** "names: arguments", with further forms after semicolons. */
const LINES = `
get getdel getex strlen incr decr digest vget plog type persist ttl pttl expiretime pexpiretime bitcount dump: $str
object|encoding object|freq object|idletime object|refcount memory|usage: $str
del unlink exists touch mget watch lcs: $str $str
setnx getset append incrby decrby incrbyfloat delifeq getbit bitpos: $str 1
set: $str 1; $str 1 GET; $str 1 IFEQ 1
delex: $str; $str IFEQ 1
expire pexpire expireat pexpireat: $str 9999999999999
setex psetex setrange getrange substr setbit vset: $str 100 1
vwait: $str 0 1
mset msetnx: $str 1 $new 1
rename renamenx copy: $str $new
move: $str 1
restore: $new 0 payload
bitop: AND $new $str $str
bitfield: $str GET u4 0; $str SET u4 0 1
bitfield_ro: $str GET u4 0
pfadd: $hll a
pfcount pfmerge: $hll $hll
hgetall hkeys hvals hlen hrandfield: $hash
hget hmget hdel hexists hstrlen hscan: $hash 0
hset hmset hsetnx hincrby hincrbyfloat: $hash 0 1
llen lpop rpop: $list
lpush rpush lpushx rpushx lindex lpos: $list 0
lrange ltrim lset lrem: $list 0 1
linsert: $list BEFORE a b
rpoplpush: $list $list
blpop brpop brpoplpush: $list $list 0.001
lmove: $list $list LEFT LEFT
blmove: $list $list LEFT LEFT 0.001
lmpop: 2 $list $list LEFT
blmpop: 0.001 2 $list $list LEFT
sort: $list ALPHA STORE $new; $list BY nosort GET #
sort_ro: $list ALPHA
scard smembers spop srandmember: $set
sadd srem sismember smismember sscan: $set 0
sdiff sinter sunion sdiffstore sinterstore sunionstore: $set $set $set
sintercard: 2 $set $set
smove: $set $set a
zcard zpopmin zpopmax zrandmember: $zset
zscore zmscore zrank zrevrank zrem zscan geohash geopos: $zset 0
zadd zincrby zcount zrange zrevrange zrangebyscore zrevrangebyscore zremrangebyrank zremrangebyscore geodist: $zset 0 1
zlexcount zrangebylex zrevrangebylex zremrangebylex: $zset - +
zrangestore: $new $zset 0 1
zdiff zinter zunion zintercard: 2 $zset $zset
zdiffstore zinterstore zunionstore: $new 2 $zset $zset
bzpopmin bzpopmax: $zset $zset 0.001
zmpop: 2 $zset $zset MIN
bzmpop: 0.001 2 $zset $zset MIN
geoadd: $zset 1 1 a
georadius: $zset 1 1 1 km STORE $new STORE $new; $zset 1 1 1 km STOREDIST $new
georadius_ro: $zset 1 1 1 km
georadiusbymember: $zset a 1 km STORE $new STOREDIST $new
georadiusbymember_ro: $zset a 1 km
geosearch: $zset FROMLONLAT 1 1 BYRADIUS 1 km
geosearchstore: $new $zset FROMLONLAT 1 1 BYRADIUS 1 km
xlen xinfo|stream xinfo|groups: $stream
xadd: $stream * f v
xrange xrevrange: $stream - +
xdel xsetid: $stream 1
xtrim: $stream MAXLEN 0
xpending xinfo|consumers xgroup|destroy: $stream g
xack xgroup|create xgroup|setid xgroup|createconsumer xgroup|delconsumer: $stream g 0
xclaim xautoclaim: $stream g c 0 1
xread: STREAMS $stream $stream 0 0
xreadgroup: GROUP g c STREAMS $stream $stream > >
eval eval_ro evalsha evalsha_ro fcall fcall_ro: return 2 $str $str
publish spublish: $ch hello
subscribe ssubscribe: $ch $ch
psubscribe: $*
keys: *
scan: 0 COUNT 10000
slowlog|get: -1
`;

export const EXAMPLES = new Map(
  LINES.trim()
    .split("\n")
    .flatMap((line) => {
      const [names = "", forms = ""] = line.split(": ");
      return names.split(" ").map((name) => [name, forms.split("; ").map((form) => form.split(" "))] as const);
    }),
);

/** They reach other keys in ways that their rows cannot show. The user has the prefix "own:" in the databases 0 and 1. */
export const DETOURS = [
  ...["SORT own:list BY their:*", "SORT own:list ALPHA GET their:*->0", "SORT_RO own:list LIMIT 0 1 GET *"],
  ...["COPY own:str own:str DB 2 REPLACE", "MOVE own:str 2", "SELECT 2", "FLUSHDB", "FLUSHALL", "PSUBSCRIBE *"],
  "XREADGROUP GROUP g c GROUP streams own:c STREAMS their:stream >",
  ...["CLUSTER GETKEYSINSLOT 0 1", "REPLICA BACKUP x"],
].map((command) => command.split(" "));

export function seeds(prefix: string, value: string): string[] {
  const all = [
    "SET $str",
    "HSET $hash 0",
    "RPUSH $list",
    "SADD $set",
    "ZADD $zset 0",
    "PFADD $hll",
    "XADD $stream 1 f",
  ];
  return [...all.map((command) => `${command} ${value}`), "XGROUP CREATE $stream g 0"].map((one) =>
    one.replace("$", prefix),
  );
}

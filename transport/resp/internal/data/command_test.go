package data_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

// Each command starts from the keys in newWorld. Its outcome is the reply, and the keys that it
// changes. These outcomes were recorded from Redis 7.0.
var recordedCommands = []struct{ line, outcome string }{
	{"get s", `"hello"`},
	{"get new", `null`},
	{"get l", `"error WRONGTYPE"`},
	{"set s v", `"OK"; s="v" ttl -1`},
	{"set l v", `"OK"; l="v" ttl -1`},
	{"set s v keepttl", `"OK"; s="v" ttl 100`},
	{"set s v ex 5", `"OK"; s="v" ttl 5`},
	{"set s v px 5000", `"OK"; s="v" ttl 5`},
	{"set s v nx", `null`},
	{"set new v nx", `"OK"; new="v" ttl -1`},
	{"set s v xx", `"OK"; s="v" ttl -1`},
	{"set new v xx", `null`},
	{"set s v get", `"hello"; s="v" ttl -1`},
	{"set s v nx get", `"hello"`},
	{"set l v get", `"error WRONGTYPE"`},
	{"set s v nx xx", `"error ERR"`},
	{"set s v xx nx", `"error ERR"`},
	{"set s v ex 0", `"error ERR"`},
	{"set s v ex", `"error ERR"`},
	{"set s v ex 5 px 5", `"error ERR"`},
	{"set s v ex 5 keepttl", `"error ERR"`},
	{"set s v keepttl ex 5", `"error ERR"`},
	{"setnx s v", `0`},
	{"setnx new v", `1; new="v" ttl -1`},
	{"setex s 5 v", `"OK"; s="v" ttl 5`},
	{"psetex s 5000 v", `"OK"; s="v" ttl 5`},
	{"setex s 0 v", `"error ERR"`},
	{"getset s v", `"hello"; s="v" ttl -1`},
	{"getdel s", `"hello"; s=null ttl -2`},
	{"getdel l", `"error WRONGTYPE"`},
	{"getex s", `"hello"`},
	{"getex s PERSIST", `"hello"; s="hello" ttl -1`},
	{"getex s EX 5", `"hello"; s="hello" ttl 5`},
	{"getex new ex 5", `null`},
	{"getex s what", `"error ERR"`},
	{"mget s l new", `["hello",null,null]`},
	{"mset s v new w", `"OK"; s="v" ttl -1; new="w" ttl -1`},
	{"mset s v new", `"error ERR"`},
	{"msetnx new v", `1; new="v" ttl -1`},
	{"msetnx new v s w", `0`},
	{"msetnx s v new", `"error ERR"`},
	{"strlen s", `5`},
	{"append s !", `6; s="hello!" ttl 100`},
	{"append new !", `1; new="!" ttl -1`},
	{"getrange s 1 -2", `"ell"`},
	{"incr n", `11; n="11" ttl 100`},
	{"incr new", `1; new="1" ttl -1`},
	{"incr s", `"error ERR"`},
	{"decr n", `9; n="9" ttl 100`},
	{"incrby n 5", `15; n="15" ttl 100`},
	{"incrby n 05", `"error ERR"`},
	{"decrby n 3", `7; n="7" ttl 100`},
	{"incrby n 9223372036854775807", `"error ERR"`},
	{"incrbyfloat n 0.5", `"10.5"; n="10.5" ttl 100`},
	{"incrbyfloat new 0.5", `"0.5"; new="0.5" ttl -1`},
	{"incrbyfloat n 0.1", `"10.1"; n="10.1" ttl 100`},
	{"incrbyfloat n inf", `"error ERR"`},
	{"incrbyfloat n x", `"error ERR"`},

	{"del s l new", `2; s=null ttl -2; l=null ttl -2`},
	{"unlink s new", `1; s=null ttl -2`},
	{"exists s s new", `2`},
	{"touch s new", `1`},
	{"rename s new", `"OK"; s=null ttl -2; new="hello" ttl 100`},
	{"rename forever s", `"OK"; s="v" ttl -1; forever=null ttl -2`},
	{"rename s s", `"OK"`},
	{"rename new s", `"error ERR"`},
	{"persist s", `1; s="hello" ttl -1`},
	{"persist forever", `0`},
	{"persist new", `0`},
	{"expire s 5", `1; s="hello" ttl 5`},
	{"pexpire s 5000", `1; s="hello" ttl 5`},
	{"expire new 5", `0`},
	{"expire s 5 nx", `0`},
	{"expire forever 5 NX", `1; forever="v" ttl 5`},
	{"expire s 5 xx", `1; s="hello" ttl 5`},
	{"expire forever 5 xx", `0`},
	{"expire s 5 gt", `0`},
	{"expire s 500 gt", `1; s="hello" ttl 500`},
	{"expire forever 5 gt", `0`},
	{"expire s 5 lt", `1; s="hello" ttl 5`},
	{"expire s 500 lt", `0`},
	{"expire forever 5 lt", `1; forever="v" ttl 5`},
	{"expire forever 5 xx lt", `0`},
	{"expire s 5 nx gt", `"error ERR"`},
	{"expire s 5 what", `"error ERR"`},
	{"expire s 9223372036854775807", `"error ERR"`},

	{"lpush one y z", `3; one=["z","y","x"] ttl 100`},
	{"rpush one y z", `3; one=["x","y","z"] ttl 100`},
	{"lpushx one y", `2; one=["y","x"] ttl 100`},
	{"rpushx one y", `2; one=["x","y"] ttl 100`},
	{"lpushx new y", `0`},
	{"rpushx new y", `0`},
	{"rpush s x", `"error WRONGTYPE"`},
	{"lpop l", `"a"; l=["b","a","c","a"] ttl 100`},
	{"rpop l", `"a"; l=["a","b","a","c"] ttl 100`},
	{"lpop l 2", `["a","b"]; l=["a","c","a"] ttl 100`},
	{"rpop l 9", `["a","c","a","b","a"]; l=null ttl -2`},
	{"lpop l -1", `"error ERR"`},
	{"lpop l 1 1", `"error ERR"`},
	{"lpop new", `null`},
	{"llen l", `5`},
	{"lrange l 1 -2", `["b","a","c"]`},
	{"lrange l 3 1", `[]`},
	{"lrange l -9 9", `["a","b","a","c","a"]`},
	{"lindex l 1", `"b"`},
	{"lindex l -2", `"c"`},
	{"lindex l 5", `null`},
	{"lindex l -6", `null`},
	{"lrem l 0 a", `3; l=["b","c"] ttl 100`},
	{"lrem l 2 a", `2; l=["b","c","a"] ttl 100`},
	{"lrem l -2 a", `2; l=["a","b","c"] ttl 100`},
	{"lrem l 0 x", `0`},
	{"ltrim l 1 2", `"OK"; l=["b","a"] ttl 100`},
	{"ltrim l 2 1", `"OK"; l=null ttl -2`},
	{"lset l -2 x", `"OK"; l=["a","b","a","x","a"] ttl 100`},
	{"lset l 5 x", `"error ERR"`},
	{"lset new 0 x", `"error ERR"`},
	{"rpoplpush l one", `"a"; l=["a","b","a","c"] ttl 100; one=["a","x"] ttl 100`},
	{"rpoplpush new l", `null`},
	{"lmove l one left right", `"a"; l=["b","a","c","a"] ttl 100; one=["x","a"] ttl 100`},
	{"lmove one new RIGHT LEFT", `"x"; one=null ttl -2; new=["x"] ttl -1`},
	{"lmove l l left right", `"a"; l=["b","a","c","a","a"] ttl 100`},
	{"lmove one one left right", `"x"`},
	{"lmove l s left left", `"error WRONGTYPE"`},
	{"lmove l one up left", `"error ERR"`},

	{"hget h a", `"1"`},
	{"hget h c", `null`},
	{"hset h a 2 c 3", `1; h=["a","2","b","x","c","3"] ttl 100`},
	{"hset h a 2 c", `"error ERR"`},
	{"hmset h a 2 c 3", `"OK"; h=["a","2","b","x","c","3"] ttl 100`},
	{"hsetnx h a 2", `0`},
	{"hsetnx h c 2", `1; h=["a","1","b","x","c","2"] ttl 100`},
	{"hmget h b c", `["x",null]`},
	{"hkeys h", `["a","b"]`},
	{"hvals h", `["1","x"]`},
	{"hdel h a c", `1; h=["b","x"] ttl 100`},
	{"hdel h a b", `2; h=null ttl -2`},
	{"hexists h a", `1`},
	{"hexists h c", `0`},
	{"hlen h", `2`},
	{"hincrby h a -3", `-2; h=["a","-2","b","x"] ttl 100`},
	{"hincrby h c 2", `2; h=["a","1","b","x","c","2"] ttl 100`},
	{"hincrby h b 1", `"error ERR"`},
	{"hincrby h a 9223372036854775807", `"error ERR"`},

	{"sadd set 2 3 3", `1; set=["1","2","3"] ttl 100`},
	{"sadd set 10 -1", `2; set=["-1","1","2","10"] ttl 100`},
	{"srem set 1 3", `1; set=["2"] ttl 100`},
	{"srem set 1 2", `2; set=null ttl -2`},
	{"sismember set 1", `1`},
	{"sismember set 3", `0`},
	{"scard set", `2`},
	{"sadd l 1", `"error WRONGTYPE"`},

	{"zadd z 5 a 4 d", `1; z=["b","2","c","3","d","4","a","5"] ttl 100`},
	{"zadd z 2 aa", `1; z=["a","1","aa","2","b","2","c","3"] ttl 100`},
	{"zadd z CH 5 a 2 b 4 d", `2; z=["b","2","c","3","d","4","a","5"] ttl 100`},
	{"zadd z nx 5 a 4 d", `1; z=["a","1","b","2","c","3","d","4"] ttl 100`},
	{"zadd z xx 5 a 4 d", `0; z=["b","2","c","3","a","5"] ttl 100`},
	{"zadd z gt 5 a 0 b", `0; z=["b","2","c","3","a","5"] ttl 100`},
	{"zadd z lt 5 a 0 b", `0; z=["b","0","a","1","c","3"] ttl 100`},
	{"zadd z incr 0.5 a", `"1.5"; z=["a","1.5","b","2","c","3"] ttl 100`},
	{"zadd z nx incr 1 a", `null`},
	{"zadd z nx xx 1 a", `"error ERR"`},
	{"zadd z gt lt 1 a", `"error ERR"`},
	{"zadd z nx gt 1 a", `"error ERR"`},
	{"zadd z incr 1 a 1 b", `"error ERR"`},
	{"zadd z 1 a 2", `"error ERR"`},
	{"zadd z 5 a x b", `"error ERR"`},
	{"zadd z inf a -inf c", `0; z=["c","-inf","b","2","a","inf"] ttl 100`},
	{"zincrby z 3 a", `"4"; z=["b","2","c","3","a","4"] ttl 100`},
	{"zrem z a c d", `2; z=["b","2"] ttl 100`},
	{"zremrangebyscore z (1 2", `1; z=["a","1","c","3"] ttl 100`},
	{"zremrangebyrank z 1 -2", `1; z=["a","1","c","3"] ttl 100`},
	{"zinterstore z 2 z z weights 1 0.5", `3; z=["a","1.5","b","3","c","4.5"] ttl -1`},
	{"zinterstore s 2 z set", `0; s=null ttl -2`},
	{"zscore z b", `"2"`},
	{"zscore z d", `null`},
	{"zcard z", `3`},
	{"zcount z 1 (3", `2`},
	{"zcount z x 3", `"error ERR"`},
	{"zrank z a", `0`},
	{"zrevrank z a", `2`},
	{"zrank z d", `null`},
	{"zpopmin z", `["a","1"]; z=["b","2","c","3"] ttl 100`},
	{"zpopmax z 2", `["c","3","b","2"]; z=["a","1"] ttl 100`},
	{"zpopmin z 9", `["a","1","b","2","c","3"]; z=null ttl -2`},
	{"zpopmin z -1", `"error ERR"`},
	{"zpopmin z 1 1", `"error ERR"`},
	{"zrange z 0 1", `["a","b"]`},
	{"zrange z 0 1 REV", `["c","b"]`},
	{"zrange z 2 3 byscore", `["b","c"]`},
	{"zrange z 3 2 byscore rev withscores", `["c","3","b","2"]`},
	{"zrange z 0 1 limit 0 1", `"error ERR"`},
	{"zrange z 0 1 what", `"error ERR"`},
	{"zrevrange z 0 1 withscores", `["c","3","b","2"]`},
	{"zrangebyscore z -inf +inf limit 1 1", `["b"]`},
	{"zrangebyscore z 1 3 limit 1 -1", `["b","c"]`},
	{"zrangebyscore z 1 3 limit 4 1", `[]`},
	{"zrangebyscore z 1 3 limit -1 1", `[]`},
	{"zrevrangebyscore z 3 (1", `["c","b"]`},
}

// These commands are newer, or depend on the clock, which synctest starts at 946684800.
var otherCommands = []struct{ line, outcome string }{
	{"set s v ifeq hello", `"OK"; s="v" ttl -1`},
	{"set s v ifeq other", `null`},
	{"set new v ifeq other", `null`},
	{"set s v ifne hello", `null`},
	{"set s v ifne other", `"OK"; s="v" ttl -1`},
	{"set l v ifne other", `"error WRONGTYPE"`},
	{"delex s", `1; s=null ttl -2`},
	{"delex s ifne hello", `0`},
	{"delex s ifne other", `1; s=null ttl -2`},
	{"delex s what hello", `"error ERR"`},
	{"delifeq s other", `0`},
	{"set s v exat 946684805", `"OK"; s="v" ttl 5`},
	{"expireat s 946684805", `1; s="hello" ttl 5`},
	{"pexpireat s 946684805000", `1; s="hello" ttl 5`},
	{"expiretime s", `946684900`},
	{"pexpiretime s", `946684900000`},
	{"expiretime forever", `-1`},
	{"time", `["946684800","0"]`},
}

func TestCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		initial := newWorld(t)
		before := describeKeys(t, initial)
		for _, c := range slices.Concat(recordedCommands, otherCommands) {
			w := maps.Clone(initial)
			got := run(t, w, c.line)
			for i, after := range describeKeys(t, w) {
				if after != before[i] {
					got += "; " + after
				}
			}
			if got != c.outcome {
				t.Errorf("%s: got %s, want %s", c.line, got, c.outcome)
			}
		}
	})
}

func newWorld(t *testing.T) datatest.World {
	w := datatest.World{}
	for _, line := range []string{
		"set s hello",
		"set n 10",
		"rpush l a b a c a",
		"rpush one x",
		"hset h a 1 b x",
		"sadd set 1 2",
		"zadd z 1 a 2 b 3 c",
	} {
		run(t, w, line)
		w.Run(t, "expire", strings.Fields(line)[1], "100")
	}
	run(t, w, "set forever v")
	return w
}

// run returns a command's reply as JSON. As a node does, it commits even after an error reply.
func run(t *testing.T, w datatest.World, line string) string {
	tx := w.Begin()
	reply, err := tx.Run(strings.Fields(line)...)
	require.NoError(t, err, line)
	w.Commit(tx)
	text, err := json.Marshal(datatest.Plain(reply))
	require.NoError(t, err, line)
	return string(text)
}

func describeKeys(t *testing.T, w datatest.World) (all []string) {
	readers := map[data.Status]string{
		"none":   "get %s",
		"string": "get %s",
		"list":   "lrange %s 0 -1",
		"hash":   "hgetall %s",
		"set":    "smembers %s",
		"zset":   "zrange %s 0 -1 withscores",
	}
	for key := range strings.FieldsSeq("s n l one h set z forever new") {
		read := fmt.Sprintf(readers[w.Run(t, "type", key).(data.Status)], key)
		all = append(all, fmt.Sprintf("%s=%s ttl %s", key, run(t, w, read), run(t, w, "ttl "+key)))
	}
	return all
}

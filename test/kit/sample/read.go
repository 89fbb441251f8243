package sample

import (
	"cmp"
	"encoding/json"
	"math"
	"net/http"
)

// Contents has what a service reports about each part of a sample, as JSON. It leaves out what
// changes with time, such as an age or a job's state. Committed samples are compared with it, so
// report something new as a new part.
type Contents map[string]json.RawMessage

// EtcdRevisions is the part of the Contents that has the etcd keys' revisions and versions.
const EtcdRevisions = "etcd revisions"

const secondsPerDay = 24 * 60 * 60

func (d *Data) read(u *user) Contents {
	c := Contents{}
	add := func(part string, found any) {
		text, err := json.Marshal(found)
		u.check(err)
		c[part] = text
	}
	if d.has(Value) {
		add("value", readLock(u, valueLock))
	}
	if d.has(Hold) {
		add("hold", readLock(u, holdLock))
	}
	if d.has(Jobs) {
		add("failed job", readJob(u, failedJob))
		add("scheduled job", readJob(u, scheduledJob))
	}
	if d.has(Terraform) {
		add("terraform lock", readLock(u, terraformLock))
		add("terraform info", json.RawMessage(u.http(http.StatusLocked, "LOCK", terraformPath, otherInfo)))
	}
	if d.has(HTTPLock) {
		add("http lock", readLock(u, httpLock))
	}
	if d.has(RedisString) {
		add("redis strings", readRedisStrings(u))
	}
	if d.has(RedisTypes) {
		add("redis types", readRedisTypes(u))
	}
	if d.has(Etcd) {
		keys, revisions := readEtcd(u)
		add("etcd keys", keys)
		add(EtcdRevisions, revisions)
	}
	if d.has(Tickets) {
		detached, worker := d.readResumed(u)
		add("detached lock", readLock(u, detachedLock))
		add("resumed lock", detached)
		add(workerPart, worker)
	}
	return c
}

type holder struct {
	Token    string `json:"token"`
	Mode     string `json:"mode"`
	Who      string `json:"who,omitempty"`
	Why      string `json:"why,omitempty"`
	Identity string `json:"identity,omitempty"`
	Expires  isSet  `json:"expires_in_ms"`
}

type lock struct {
	Holders []holder `json:"holders,omitempty"`
	Stored  *struct {
		Value string `json:"value"`
		Token string `json:"token"`
	} `json:"stored,omitempty"`
}

// isSet records only whether a JSON value is not null.
type isSet bool

func (s *isSet) UnmarshalJSON(text []byte) error {
	*s = string(text) != "null"
	return nil
}

func readLock(u *user, name string) (l lock) {
	u.decode(u.lockd(0, "show", name, "--json"), &l)
	return l
}

type job struct {
	Lock     string `json:"lock"`
	Schedule string `json:"schedule,omitempty"`
	TZ       string `json:"tz,omitempty"`
	Failures int    `json:"consecutive_failures"`
	Runs     []run  `json:"runs"`
}

type run struct {
	Token      string `json:"token"`
	Result     string `json:"result"`
	Code       int    `json:"code"`
	Slot       string `json:"slot,omitempty"`
	Started    string `json:"started"`
	Ended      string `json:"ended"`
	TookMillis int64  `json:"took_ms"`
	Host       string `json:"host"`
	Who        string `json:"who"`
	User       string `json:"user,omitempty"` // Who, in early builds
	Output     string `json:"output,omitempty"`
}

func readJob(u *user, name string) (j job) {
	u.decode(u.lockd(0, "jobs", name, "--json"), &j)
	for i, r := range j.Runs {
		j.Runs[i].Who = cmp.Or(r.Who, r.User)
		j.Runs[i].User = ""
	}
	return j
}

func readRedisStrings(u *user) map[string]any {
	seconds, _ := u.redis(0, "TTL", "sample:expiring").(int64)
	return map[string]any{
		"expiring":           u.redis(0, "GET", "sample:expiring"),
		"expiring, days":     math.Round(float64(seconds) / secondsPerDay),
		"string":             u.redis(0, "GET", "sample:string"),
		"string, TTL":        u.redis(0, "TTL", "sample:string"),
		"string, database 2": u.redis(2, "GET", "sample:string"),
	}
}

func readRedisTypes(u *user) map[string]any {
	return map[string]any{
		"hash":                u.redis(0, "HGETALL", "sample:hash"),
		"list":                u.redis(0, "LRANGE", "sample:list", 0, -1),
		"set":                 u.redis(0, "SMEMBERS", "sample:set"),
		"sorted set":          u.redis(0, "ZRANGE", "sample:sorted", 0, -1, "WITHSCORES"),
		"counter, database 2": u.redis(2, "GET", "sample:counter"),
	}
}

// readEtcd reads the keys from "sample/" to "sample0".
func readEtcd(u *user) (keys, revisions map[string]any) {
	var found struct {
		KVs []struct {
			Key            []byte
			Value, Version string
			Created        string `json:"create_revision"`
			Modified       string `json:"mod_revision"`
		}
	}
	u.decode(u.http(http.StatusOK, "POST", "/v3/kv/range", `{"key":"c2FtcGxlLw==","range_end":"c2FtcGxlMA=="}`), &found)
	keys, revisions = map[string]any{}, map[string]any{}
	for _, kv := range found.KVs {
		keys[string(kv.Key)] = kv.Value
		revisions[string(kv.Key)] = map[string]string{"created": kv.Created, "modified": kv.Modified, "version": kv.Version}
	}
	return keys, revisions
}

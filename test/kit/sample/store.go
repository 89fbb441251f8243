package sample

import (
	"context"
	"io/fs"
	"net/http"
	"os"
	"strings"
)

// Committed samples have these names and secrets, so they must not change.
const (
	valueLock     = "sample/import"
	holdLock      = "sample/deploy"
	failedJob     = "sample/report"
	scheduledJob  = "sample/invoices"
	terraformLock = "sample-state"
	httpLock      = "sample-http"
	tokenLock     = "sample/token"

	terraformPath = "/v1/terraform/" + terraformLock
	terraformInfo = `{"ID":"6f1c2a9e","Operation":"OperationTypeApply","Who":"ci@builder","Version":"1.9.0"}`
	otherInfo     = `{"ID":"0b7d44c3"}`
)

var stores = map[Kind]func(*user, *Data){
	Value: storeValue, Hold: storeHold, SavedKey: collectSavedKeys, Jobs: storeJobs, Terraform: storeTerraform,
	HTTPLock: storeHTTPLock, RedisString: storeRedisStrings, RedisTypes: storeRedisTypes, Etcd: storeEtcd,
	Tickets: storeTickets,
}

// Store adds kinds to the sample, and records what the service then reports. SavedKey must follow
// Hold in the same call. Only the Rewritable kinds can be stored twice.
func (d *Data) Store(ctx context.Context, s Service, kinds ...Kind) error {
	return asUser(ctx, s, func(u *user) {
		for _, k := range kinds {
			stores[k](u, d)
		}
		d.Kinds = append(d.Kinds, kinds...)
		d.LastToken = u.newToken(tokenLock)
		d.Contents = d.read(u)
	})
}

func storeValue(u *user, _ *Data) {
	script := `"$PROGRAM" value ` + valueLock + ` --set 'page 18, größe 4'`
	if u.Directory != "" { // only builds that have the flag need it
		script += " || " + script + " --ephemeral"
	}
	u.lockd(0, "run", valueLock, "--", "sh", "-c", script)
}

func storeHold(u *user, _ *Data) { u.lockd(0, "hold", holdLock, "--why", "release freeze") }

func collectSavedKeys(u *user, d *Data) {
	d.SavedKeys = map[string]string{}
	home := os.DirFS(u.home)
	u.check(fs.WalkDir(home, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		key, err := fs.ReadFile(home, path)
		d.SavedKeys[path] = string(key)
		return err
	}))
	if len(d.SavedKeys) == 0 {
		u.failf("lockd hold has saved no key")
	}
}

func storeJobs(u *user, _ *Data) {
	report := []string{"run", "--job", failedJob, "--keep-output", failedJob, "--", "sh", "-c"}
	u.lockd(0, append(report, "true")...)
	u.lockd(3, append(report, "echo no such table; exit 3")...)
	if tick(u) == "" {
		u.failf("the first tick of %s ran nothing", scheduledJob)
	}
}

// tick ticks a yearly job whose window is the whole year. It returns the slot that ran, or "".
func tick(u *user) string {
	window := "--window"
	if !strings.Contains(u.lockd(0, "run", "--help"), window) {
		window = "--within" // its name in early builds
	}
	return u.lockd(0, "run", "--schedule", "0 0 1 1 *", "--tz", "UTC", window, "8784h", scheduledJob, "--",
		"sh", "-c", `printf %s "$LOCKD_SLOT"`)
}

func storeTerraform(u *user, _ *Data) { u.http(http.StatusOK, "LOCK", terraformPath, terraformInfo) }

// A cluster's time stands still while no node runs, so this lock outlasts any wait in a file.
func storeHTTPLock(u *user, d *Data) {
	var acquired struct{ Grant string }
	u.decode(u.http(http.StatusOK, "POST", "/v1/locks/"+httpLock+"/acquire", `{"max_hold_ms":86400000}`), &acquired)
	d.HTTPGrant = acquired.Grant
}

func storeRedisStrings(u *user, _ *Data) {
	u.redis(0, "SET", "sample:expiring", "5f0c", "EX", 300*secondsPerDay)
	u.redis(0, "SET", "sample:string", "two\r\nlines")
	u.redis(2, "SET", "sample:string", "in another database")
}

func storeRedisTypes(u *user, _ *Data) {
	u.redis(0, "HSET", "sample:hash", "a", "1", "b", "2")
	u.redis(0, "RPUSH", "sample:list", "x", "y", "x")
	u.redis(0, "SADD", "sample:set", "m")
	u.redis(0, "ZADD", "sample:sorted", "0.5", "m", "-3", "n")
	u.redis(2, "INCRBY", "sample:counter", 7)
}

// The keys are sample/a, which is put twice, and sample/b.
func storeEtcd(u *user, _ *Data) {
	u.http(http.StatusOK, "POST", "/v3/kv/put", `{"key":"c2FtcGxlL2E=","value":"b25l"}`)
	u.http(http.StatusOK, "POST", "/v3/kv/put", `{"key":"c2FtcGxlL2E=","value":"dHdv"}`)
	u.http(http.StatusOK, "POST", "/v3/kv/put", `{"key":"c2FtcGxlL2I=","value":"AP8="}`)
}

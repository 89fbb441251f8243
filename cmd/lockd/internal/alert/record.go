package alert

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi/job"
)

const (
	// valuePrefix tells this command's stored value from another program's.
	valuePrefix = "lockd alert "
	// recoveryDelay is how long a job must be well before it counts as recovered. Otherwise a job
	// that flaps, or two hosts with different --failures, would cause a message at every check.
	// Prometheus calls it keep_firing_for.
	recoveryDelay = 5 * time.Minute
	// watchedMax keeps a record within a value's 4 KiB. Further jobs recover without the delay.
	watchedMax = 100
)

// A record is what the hosts know of the last message. It is stored as the lock's value. Its times
// are from the service's clock, because the hosts' clocks can differ.
type record struct {
	// Digest identifies the set of jobs that need attention.
	Digest string `json:"digest"`
	// Watched has the hashed name of each such job, and the Unix time since which it has been well,
	// or 0.
	Watched map[string]int64 `json:"watched"`
	// Named has those that the last message listed. The next one lists the others first.
	Named []string `json:"named"`
	// Pending is stored before a message is sent, and cleared afterwards. While it is set, nothing
	// is known about the last message that arrived, so every check sends one.
	Pending bool `json:"pending"`
	// Sent is the Unix time of the last message that was sent successfully, or 0.
	Sent int64 `json:"sent"`
}

// parseRecord returns the record in a value, and whether it has one. An empty value has the zero
// record.
func parseRecord(value string) (r record, ok bool) {
	if value == "" {
		return r, true
	}
	document, ok := strings.CutPrefix(value, valuePrefix)
	return r, ok && json.Unmarshal([]byte(document), &r) == nil
}

func (r record) value() string {
	document, _ := json.Marshal(r) // it has only strings, numbers and a bool
	return valuePrefix + string(document)
}

// recovering reports whether a job that has no problem now must still be listed, and since when it
// has been well, or 0. It stays listed until a message has named it.
func (r record) recovering(j *job.Info) (since int64, listed bool) {
	since, listed = r.Watched[hash(j.Name)]
	if !listed || since == 0 && awaitsSuccess(j) {
		return 0, listed
	}
	if since == 0 || since > j.Now.Unix() {
		since = j.Now.Unix()
	}
	return since, r.Pending || j.Now.Sub(time.Unix(since, 0)) < recoveryDelay
}

// isNew reports whether the last message did not list a problem's job.
func (r record) isNew(p problem) bool { return !slices.Contains(r.Named, hash(p.Name)) }

// afterCheck returns the record that follows r once a check has made this report.
func (r record) afterCheck(checked *jobsReport) record {
	r.Digest = checked.digest()
	r.Sent = min(r.Sent, checked.now.Unix())
	r.Watched = map[string]int64{}
	for _, p := range checked.Problems[:min(len(checked.Problems), watchedMax)] {
		r.Watched[hash(p.Name)] = p.wellSince
	}
	return r
}

// afterSending returns the record that follows r once its check's message has been sent.
func (r record) afterSending(now time.Time) record {
	r.Pending = false
	r.Sent = now.Unix()
	r.Named = slices.Sorted(maps.Keys(r.Watched))
	return r
}

// hash returns eight characters. A collision would only delay the message about a recovery.
func hash(name string) string {
	sum := sha256.Sum256([]byte(name))
	return base64.RawURLEncoding.EncodeToString(sum[:6])
}

package schedule

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
)

// Hosts update their zone databases at different times. A scheduler ticks by its own, so a tick's
// offset wins: if the node's database disagrees, the node evaluates the schedule at that offset.

const (
	// zonesMax bounds the cache, since clients choose the names. The database has about 600.
	zonesMax = 2048

	// Zones whose offsets are equal in these years count as one.
	rulesFrom, rulesUntil = 2026, 2038
)

// ErrZone means that a schedule's time zone is not in this host's database.
var ErrZone = errors.New("unknown time zone")

// A zone is an entry of the database. It is zero for an unknown name.
type zone struct {
	location *time.Location
	rules    uint64 // see api.Schedule.Rules
}

var zones struct { //nolint:gochecknoglobals // the database belongs to the process
	mu     sync.Mutex // guards byName; never held across I/O
	byName map[string]zone
}

// isPortable reports whether a name means the same on every host, unlike "Local" and "localtime".
func isPortable(name string) bool {
	return name != "" && !strings.EqualFold(name, "Local") && name != "localtime" && name != "posixrules" &&
		path.Clean(name) == name
}

// findZone reads each zone once, so a running process does not notice an update of the database.
func findZone(name string) zone {
	zones.mu.Lock()
	z, found := zones.byName[name]
	zones.mu.Unlock()
	if found || !isPortable(name) {
		return z
	}
	location, err := time.LoadLocation(name)
	if err != nil {
		return z // not cached, because the cause might pass, such as a lack of file descriptors
	}
	z = zone{location: location, rules: hashRules(location)}
	zones.mu.Lock()
	defer zones.mu.Unlock()
	if zones.byName == nil || len(zones.byName) >= zonesMax {
		zones.byName = map[string]zone{}
	}
	zones.byName[strings.Clone(name)] = z
	return z
}

// hashRules returns a nonzero hash of a zone's offsets, and of the times when they change.
func hashRules(location *time.Location) uint64 {
	h := fnv.New64a()
	previous := day // no zone has this offset
	for t := time.Date(rulesFrom, 1, 1, 0, 0, 0, 0, time.UTC); !t.IsZero() && t.Year() < rulesUntil; {
		if offset := offsetAt(location, t); offset != previous {
			_ = binary.Write(h, binary.BigEndian, [2]int64{t.Unix(), int64(offset)}) // a hash never fails
			previous = offset
		}
		t = periodEnd(location, t).UTC()
	}
	return h.Sum64() | 1
}

// chooseZone returns the zone for a client that had the given offset at a time.
func chooseZone(name string, at api.WallTime, offset api.Offset) (*time.Location, error) {
	location := findZone(name).location
	switch {
	//fault:node-overrules-offset false
	case isPortable(name) && contradicts(location, at, offset):
		return time.FixedZone("", int(offset.Seconds)), nil
	case name == "":
		return nil, fmt.Errorf("%w: the host cannot tell its zone's name, so give one, such as Europe/Berlin", ErrZone)
	case location == nil:
		return nil, fmt.Errorf("%w %s: use an IANA name, such as Europe/Berlin or UTC", ErrZone, usertext.Quote(name))
	}
	return location, nil
}

// contradicts reports whether a client knows another offset than location, which can be nil.
func contradicts(location *time.Location, at api.WallTime, offset api.Offset) bool {
	return offset.Known &&
		(location == nil || offsetAt(location, timeOf(at)) != time.Duration(offset.Seconds)*time.Second)
}

// describeDifference returns api.JobView.ZoneProblem for a job's last tick.
func describeDifference(name string, at api.WallTime, offset api.Offset) string {
	location := findZone(name).location
	if !contradicts(location, at, offset) {
		return ""
	}
	const format = "UTC-07:00"
	client := timeOf(at).In(time.FixedZone("", int(offset.Seconds))).Format(format)
	if location == nil {
		return fmt.Sprintf("this node does not know the zone %s, so slots follow the last tick's %s: "+
			"check the name, or update the node's zone database and restart it", name, client)
	}
	return fmt.Sprintf("%s is %s for the last tick's host, but %s for this node. Slots follow the tick: "+
		"update the older zone database, and restart its program", name, client, timeOf(at).In(location).Format(format))
}

func offsetAt(location *time.Location, t time.Time) time.Duration {
	_, offset := t.In(location).Zone()
	return time.Duration(offset) * time.Second
}

// periodEnd returns a time after t until which the offset stays the same, or zero for forever.
func periodEnd(location *time.Location, t time.Time) time.Time {
	_, end := t.In(location).ZoneBounds()
	return end
}

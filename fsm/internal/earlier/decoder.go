package earlier

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// Contents is what a restore needs of an earlier backup.
type Contents struct {
	Applied   api.Index
	Now       api.Instant
	Chain     uint64 // the hash of the log, which salts the proofs in a backup
	LastGrant api.GrantID
	LastToken api.Token
	Floor     api.Token // 0 if the format has none
	Clusters  []string  // those that the backup's cluster had replaced

	// Lease is the longest time for which a session, an etcd lease or a client of a replaced
	// cluster stays valid without contact.
	Lease api.Duration
	// Spans are the durations for which locks without a session were held or requested.
	Spans []api.Duration

	Holds  []Hold // by ID and name
	Values []Value
	Jobs   []*jobs.Job      // least recently used first, if they might not fit
	Keys   []*keyspace.Pair // the etcd keys without a lease

	// Prefixes are the prefix locks without a session, which cannot be carried. A plain lock on
	// such a name would not exclude the names below it.
	Prefixes []Hold
	// Guarded are the prefixes of the names that were also locked in a Redis server. Only sessions
	// could hold those.
	Guarded []string
	Counts
}

// Counts describe a backup, including the parts that a restore omits.
type Counts struct {
	Sessions, Held, Waiting, EtcdKeys int
	Names                             []string // all that are held or awaited, in order
}

// A Value is a lock's stored value.
type Value struct {
	Name, Value, Identity string
	Token                 api.Token
}

// A Decoder collects the Contents of one snapshot from its records.
type Decoder struct {
	format   Format
	contents Contents
	err      error // the first malformed record

	identities []string
	locks      map[string]lock
	grants     []grant
	jobs       []usedJob
	// leaseOf has the etcd keys that hold or await a lock, and shortLeases those that count towards
	// Contents.Lease.
	leaseOf     map[string]keyspace.LeaseID
	shortLeases map[keyspace.LeaseID]bool
}

// NewDecoder returns a decoder for a format, which must not be 0.
func NewDecoder(f Format) *Decoder {
	return &Decoder{
		format: f, locks: make(map[string]lock),
		leaseOf: make(map[string]keyspace.LeaseID), shortLeases: make(map[keyspace.LeaseID]bool),
	}
}

// Record decodes the next record. It does not keep body.
func (d *Decoder) Record(kind byte, body []byte) {
	r, c := &record{codec.Coder[[]byte]{In: body, Reads: true}}, &d.contents
	switch d.format.kindOf(kind) {
	case recordHeader:
		d.header(r)
	case recordGuarded:
		c.Guarded = r.texts(api.SpecsMax, api.NameSizeMax)
	case recordRecovery:
		d.recovery(r)
	case recordAccount:
		d.identities = append(d.identities, r.text(api.IdentitySizeMax))
	case recordSession:
		d.session(r)
	case recordLock, recordDormantLock:
		d.lock(r)
	case recordGrant:
		d.grant(r)
	case recordWaiter:
		d.waiter(r)
	case recordManualWaiter:
		r.skip(2) // sender, seq
		r.text(api.ValueSizeMax)
		c.Spans = append(c.Spans, signed[api.Duration](r))
	case recordValue:
		d.value(r)
	case recordJob:
		d.job(r)
	case recordPair:
		d.pair(r)
	case recordLease:
		d.lease(r)
	}
	if r.Bad && d.err == nil {
		d.err = fmt.Errorf("malformed record of kind %d", kind)
	}
}

// Contents returns what the records have said, or an error if one was malformed. Call it once,
// after the last record.
func (d *Decoder) Contents() (*Contents, error) {
	if d.err != nil {
		return nil, d.err
	}
	d.carryHolds()
	d.orderJobs()
	slices.Sort(d.contents.Names) // dormant locks have a table of their own
	return &d.contents, nil
}

const (
	// recentChecks is the number of hashes in a header.
	recentChecks = 64
	// counterBits is the part of a token below its epoch, up to format 12.
	counterBits = 48
)

func (d *Decoder) header(r *record) {
	c := &d.contents
	r.skip(1) // the feature level
	var epoch api.Token
	if d.format <= format12 {
		epoch = number[api.Token](r)
	}
	c.Applied = number[api.Index](r)
	r.skip(1) // the term
	c.Now = number[api.Instant](r)
	r.skip(1) // the last session
	c.LastGrant = number[api.GrantID](r)
	r.skip(1) // the last waiter
	c.LastToken = epoch<<counterBits | number[api.Token](r)
	if d.format == formatWithFloor {
		c.Floor = number[api.Token](r)
	}
	if d.format >= formatWithoutFloor {
		r.skip(1) // whether it was ever used
	}
	c.Chain = fixed[uint64](r)
	for range recentChecks {
		r.skip(1)
		fixed[uint64](r)
	}
	if d.format > format2 {
		c.Guarded = r.texts(api.SpecsMax, api.NameSizeMax)
		d.recovery(r)
		c.Clusters = r.texts(codec.ClustersMax, codec.ClusterSizeMax)
	}
}

func (d *Decoder) recovery(r *record) {
	r.skip(2) // its ID and progress
	if graceEnd := number[api.Instant](r); graceEnd < api.InstantMax {
		d.coverLease(graceEnd.Sub(d.contents.Now))
	}
}

func (d *Decoder) coverLease(span api.Duration) { d.contents.Lease = max(d.contents.Lease, span) }

// identity reads a reference to an account. Formats before 12 have no identities.
func (d *Decoder) identity(r *record) string {
	if d.format < format12 {
		return ""
	}
	position := number[int](r)
	r.Check(position <= len(d.identities))
	if r.Bad || position == 0 {
		return ""
	}
	return d.identities[position-1]
}

func (d *Decoder) session(r *record) {
	d.contents.Sessions++
	r.skip(2) // its ID, and its incarnation or whether it is fenced
	r.Bytes(new(api.Secret)[:])
	r.nonce()
	if d.format <= format12 {
		for range r.length() { // of the requests that have resumed it
			r.nonce()
		}
	}
	r.text(api.LabelSizeMax)
	if d.format >= format12 {
		r.skip(2) // its identity, and when it was opened
	}
	//fault:earlier-backup-forgets-sessions skip
	d.coverLease(number[api.Duration](r))
}

func (d *Decoder) waiter(r *record) {
	d.contents.Waiting++
	var session api.SessionID
	if d.format == format2 {
		r.skip(1) // its turn
		session = number[api.SessionID](r)
		r.skip(3) // sender, seq, hash
	} else {
		session = number[api.SessionID](r)
		r.skip(1) // its kind of holder
		r.text(api.ValueSizeMax)
		d.identity(r)
		r.skip(3) // turn, sender, seq
		fixed[uint64](r)
	}
	if maxHold := number[api.Duration](r); session == api.ReservedSession {
		d.contents.Spans = append(d.contents.Spans, maxHold)
	}
}

func (d *Decoder) value(r *record) {
	v := Value{Name: r.text(api.NameSizeMax), Value: r.text(api.StoredSizeMax), Token: number[api.Token](r)}
	r.skip(1) // when it was written, which a restore resets
	v.Identity = d.identity(r)
	r.Check(api.ValidName(v.Name) && v.Value != "" && v.Token > 0)
	d.contents.Values = append(d.contents.Values, v)
}

func (d *Decoder) pair(r *record) {
	d.contents.EtcdKeys++
	p := &keyspace.Pair{Key: r.text(keyspace.KeySizeMax), Value: r.text(keyspace.ValueSizeMax)}
	p.Created, p.Modified = signed[keyspace.Revision](r), signed[keyspace.Revision](r)
	p.Version = signed[int64](r)
	lease, use := signed[keyspace.LeaseID](r), number[keyspace.Use](r)
	if use == keyspace.Queued || use == keyspace.Single {
		d.leaseOf[p.Key] = lease
	}
	if lease == 0 && (use == keyspace.Plain || use == keyspace.Single) {
		d.contents.Keys = append(d.contents.Keys, p)
	}
}

func (d *Decoder) lease(r *record) {
	d.identity(r)
	id, seconds := signed[keyspace.LeaseID](r), signed[api.Duration](r)
	if seconds <= api.TTLMax/api.Second {
		d.shortLeases[id] = true
		d.coverLease(seconds*api.Second + keyspace.LeaseGrace)
	}
}

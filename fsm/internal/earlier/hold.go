package earlier

import (
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/credential"
)

// A Hold is one name of a grant without a session.
type Hold struct {
	Spec api.LockSpec
	// Owner is a value if IsValue is set, as for a manual hold, a Terraform lock or a Redis key.
	Owner    string
	IsValue  bool
	Identity string
	ID       api.GrantID
	Token    api.Token
	Key      api.Nonce
	Proof    credential.Credential
	Span     api.Duration // 0 means no expiry
}

// kindPrefix was the kind of a lock that also excluded all names that begin with its own.
const kindPrefix api.Kind = 3

type lock struct {
	kind  api.Kind
	limit api.Permits
}

// The kinds of holders, as numbered from format 5 on.
const (
	holderClient = iota
	holderValue
	holderEtcdKey
	holderNobody // the remainder of a min hold, on which no client relies
)

// A grant is a Hold as its record has it.
type grant struct {
	Hold
	session api.SessionID
	holder  int
	until   api.Instant
}

func (d *Decoder) lock(r *record) {
	name := r.text(api.NameSizeMax)
	d.contents.Names = append(d.contents.Names, name)
	d.locks[name] = lock{number[api.Kind](r), number[api.Permits](r)}
}

func (d *Decoder) grant(r *record) {
	d.contents.Held++
	g := grant{session: number[api.SessionID](r)}
	if g.session != api.ReservedSession {
		return
	}
	if d.format == format2 {
		g.decodeFormat2(r)
	} else {
		d.decodeGrant(r, &g)
	}
	l, found := d.locks[g.Spec.Name]
	g.Spec.Kind = api.KindLock
	if g.Spec.Mode == api.Counted {
		g.Spec.Kind = api.KindSemaphore
		if g.Spec.Limit == 0 { // at first, all holders shared the lock's limit
			g.Spec.Limit = l.limit
		}
	}
	r.Check(found && g.holder <= holderNobody && g.ID > 0 && g.Spec.Validate().Status == 0)
	if g.holder == holderNobody {
		return
	}
	d.contents.Spans = append(d.contents.Spans, g.Span)
	if g.until > 0 {
		g.Span = max(g.Span, g.until.Sub(d.contents.Now), 1)
	} else {
		g.Span = 0
	}
	d.grants = append(d.grants, g)
}

// decodeHeld decodes the fields that follow the name and the owner in all formats.
func (g *grant) decodeHeld(r *record) {
	g.Spec.Mode, g.Spec.Permits = number[api.Mode](r), number[api.Permits](r)
	g.Token = number[api.Token](r)
	r.skip(1) // since when
	g.until = number[api.Instant](r)
}

func (d *Decoder) decodeGrant(r *record, g *grant) {
	g.holder, g.Owner, g.ID = number[int](r), r.text(api.ValueSizeMax), number[api.GrantID](r)
	r.skip(1) // seq
	g.Spec.Name = r.text(api.NameSizeMax)
	g.decodeHeld(r)
	g.Identity, g.Key = d.identity(r), r.nonce()
	switch {
	case d.format == format12:
		g.Proof = credential.Of(fixed[uint64](r))
	case d.format > format12:
		credential.Code(&r.Coder, &g.Proof)
		r.skip(1) // whether it is from a backup
	}
	r.skip(2) // its min holds
	g.Span = number[api.Duration](r)
	r.Check(r.Uvarint() == 0) // only a session's grant has a guard
	if len(r.In) > 0 {        // format 5 ends here below its feature level 3
		g.Spec.Limit = number[api.Permits](r)
	}
}

// ownerMark precedes a Redis client's value in format 2, and follows an etcd key.
const ownerMark = "\x00"

func (g *grant) decodeFormat2(r *record) {
	g.ID = number[api.GrantID](r)
	r.skip(1) // seq
	key := r.nonce()
	g.Spec.Name, g.Owner = r.text(api.NameSizeMax), r.text(api.ValueSizeMax)
	g.decodeHeld(r)
	if value, found := strings.CutPrefix(g.Owner, ownerMark); found {
		g.holder, g.Owner = holderValue, redisString(value)
	} else if etcdKey, found := strings.CutSuffix(g.Owner, ownerMark); found {
		g.holder, g.Owner = holderEtcdKey, etcdKey
	} else {
		g.Key = key
	}
}

// redisString returns a string as the Redis port stores it. Format 2 had no other types, whose
// encodings now begin with a NUL.
func redisString(value string) string {
	if strings.HasPrefix(value, "\x00") {
		return "\x00string " + strconv.Quote(value)
	}
	return value
}

// carryHolds decides what becomes of each grant. It needs the etcd leases, which follow the grants.
func (d *Decoder) carryHolds() {
	c, isKey := &d.contents, make(map[string]bool)
	for _, g := range d.grants {
		h := g.Hold
		switch {
		case g.holder == holderEtcdKey && d.shortLeases[d.leaseOf[h.Owner]]: // the grace period outlasts it
			continue
		case g.holder == holderEtcdKey:
			h.Owner, h.Proof = "etcd key "+h.Owner, credential.Unprovable()
		case g.holder == holderValue && h.Spec.Mode != api.Exclusive:
			// Format 2 mapped Redis libraries' read locks and semaphores to lockd's. Their scripts
			// now keep those in a key, whose layout is the library's, so the hold can only expire.
			h.Owner, h.Proof = "Redis value "+strconv.QuoteToASCII(h.Owner), credential.Unprovable()
		case g.holder == holderValue && isKey[h.Spec.Name]: // a re-entry in format 2, with the same deadline
			continue
		case g.holder == holderValue:
			h.IsValue, isKey[h.Spec.Name] = true, true
		}
		//fault:prefix-lock-becomes-plain false
		if d.locks[h.Spec.Name].kind == kindPrefix {
			c.Prefixes = append(c.Prefixes, h)
		} else {
			c.Holds = append(c.Holds, h)
		}
	}
}

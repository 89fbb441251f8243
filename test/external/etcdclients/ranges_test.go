//go:build external

package etcdclients

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func rangeTrials() []trial {
	return []trial{
		{"range: empty key", rangeEmptyKey, inOrder},
		{"range: one key, and one that is not there", rangeOne, inOrder},
		{"range: end before the start, and equal to it", rangeBackwards, inOrder},
		{"range: from the byte after the prefix", rangeFromZero, inOrder},
		{"range: by creation, in no order, ascending and descending", rangeByCreation, inOrder},
		{"range: by key, descending; by version and value", rangeByOthers, inOrder},
		{"range: a sort order that does not exist", rangeBadOrder, inOrder},
		{"range: limits 1, 3 and -1 of three keys", rangeLimit, inOrder},
		{"range: the latest key before the last one, by maximal creation revision", rangePredecessor, inOrder},
		{"range: minimal and maximal revisions that leave nothing", rangeFiltered, inOrder},
		{"range: only keys, only the count", rangeParts, inOrder},
		{"range: a past revision, and a future one", rangeRevisions, inOrder},
		{"range: a compacted revision, and the one compacted at", rangeCompacted, inOrder},
		{"range: serializable", rangeSerializable, inOrder},
		{"delete: an absent key, revisions", deleteAbsent, inOrder},
		{"delete: a range, with what was there", deleteRange, inOrder},
		{"delete: empty key, and the key that is one zero byte", deleteZero, inOrder},
		{"put: empty key", putEmptyKey, inOrder},
		{"put: a key again, versions and revisions", putAgain, inOrder},
		{"put: with the value it has, and with the lease it has", putIgnore, inOrder},
	}
}

// all sends the request for all of the trial's keys.
func (p *probe) all(r *pb.RangeRequest) {
	r.Key, r.RangeEnd = p.k(""), p.afterAll()
	p.say(p.Range(p.ctx, r))
}

func rangeEmptyKey(p *probe) { p.say(p.Range(p.ctx, &pb.RangeRequest{})) }

func rangeOne(p *probe) {
	p.put("a", "ab")
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k("a"), Limit: 1}))
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k("b")}))
}

func rangeBackwards(p *probe) {
	p.put("a", "b")
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k("b"), RangeEnd: p.k("a")}))
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k("b"), RangeEnd: p.k("b")}))
}

// This is how npm's etcd3 lists an election's keys.
func rangeFromZero(p *probe) {
	p.put("a", "b")
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k("\x00"), RangeEnd: p.afterAll()}))
}

func rangeByCreation(p *probe) {
	p.put("b", "c", "a", "b")
	for _, order := range []pb.RangeRequest_SortOrder{pb.RangeRequest_NONE, pb.RangeRequest_ASCEND,
		pb.RangeRequest_DESCEND} {
		p.all(&pb.RangeRequest{SortTarget: pb.RangeRequest_CREATE, SortOrder: order})
	}
}

func rangeByOthers(p *probe) {
	p.put("b", "c", "a", "b")
	for _, target := range []pb.RangeRequest_SortTarget{pb.RangeRequest_KEY, pb.RangeRequest_VERSION,
		pb.RangeRequest_MOD} {
		p.all(&pb.RangeRequest{SortTarget: target, SortOrder: pb.RangeRequest_DESCEND, Limit: 1})
	}
}

func rangeBadOrder(p *probe) {
	p.put("b", "a")
	p.all(&pb.RangeRequest{SortOrder: 9})
}

func rangeLimit(p *probe) {
	p.put("a", "b", "c")
	for _, limit := range []int64{1, 3, -1} {
		p.all(&pb.RangeRequest{Limit: limit})
	}
}

// This is how a waiter finds its predecessor. The count covers the whole range.
func rangePredecessor(p *probe) {
	p.put("c", "b")
	last := p.put("a")
	p.all(&pb.RangeRequest{
		MaxCreateRevision: last - 1, SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_DESCEND, Limit: 1,
	})
}

func rangeFiltered(p *probe) {
	first := p.put("a")
	last := p.put("b")
	p.all(&pb.RangeRequest{MaxCreateRevision: first - 1, Limit: 1})
	p.all(&pb.RangeRequest{MinCreateRevision: last + 1})
	p.all(&pb.RangeRequest{MinModRevision: last})
	p.all(&pb.RangeRequest{MaxModRevision: first})
}

func rangeParts(p *probe) {
	p.put("a", "b")
	r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k("a"), KeysOnly: true})
	p.say(r, err, "value", len(r.GetKvs()[0].Value), "bytes")
	p.all(&pb.RangeRequest{CountOnly: true})
}

func rangeRevisions(p *probe) {
	p.put("a")
	now := p.put("b")
	p.put("c")
	p.all(&pb.RangeRequest{Revision: now})
	p.all(&pb.RangeRequest{Revision: now + farAhead})
}

// compact records the result, and whether the history was compacted.
func (p *probe) compact(at int64) bool {
	_, err := p.Compact(p.ctx, &pb.CompactionRequest{Revision: at})
	p.say("compact", err)
	return err == nil
}

func rangeCompacted(p *probe) {
	before := p.put("a")
	at := p.put("b")
	p.put("c")
	if !p.compact(at) {
		return
	}
	p.all(&pb.RangeRequest{Revision: before})
	p.all(&pb.RangeRequest{Revision: at})
}

func rangeSerializable(p *probe) {
	p.put("a")
	r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k("z"), Serializable: true})
	p.say(r, err)
}

func deleteAbsent(p *probe) {
	r, err := p.DeleteRange(p.ctx, &pb.DeleteRangeRequest{Key: p.k("a")})
	p.say(r, err, "at", revision(r.GetHeader().GetRevision()))
}

func deleteRange(p *probe) {
	p.put("a", "b", "c")
	r, err := p.DeleteRange(p.ctx, &pb.DeleteRangeRequest{Key: p.k("a"), RangeEnd: p.k("c"), PrevKv: true})
	p.say(r, err, "with", len(r.GetPrevKvs()), "that were there")
	p.keys()
}

// The second is what Go's Mutex sent in 3.5 when it was unlocked twice.
func deleteZero(p *probe) {
	for _, key := range []string{"", "\x00"} {
		p.say(p.DeleteRange(p.ctx, &pb.DeleteRangeRequest{Key: []byte(key)}))
	}
}

func putEmptyKey(p *probe) { p.say(p.Put(p.ctx, &pb.PutRequest{Value: []byte("v")})) }

func putAgain(p *probe) {
	p.put("a", "a")
	for range 2 {
		r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k("a")})
		p.check(err)
		kv := r.Kvs[0]
		p.say("version", kv.Version, "created at", revision(kv.CreateRevision), "changed at", revision(kv.ModRevision))
		p.remove("a")
		p.put("a")
	}
}

func putIgnore(p *probe) {
	for range 2 {
		p.say(p.Put(p.ctx, &pb.PutRequest{Key: p.k("a"), IgnoreValue: true}))
		p.say(p.Put(p.ctx, &pb.PutRequest{Key: p.k("a"), Value: []byte("v"), IgnoreLease: true}))
		p.putWith(p.lease(60), "a")
	}
	r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k("a")})
	p.check(err)
	p.say("value", string(r.Kvs[0].Value))
}

//go:build external

package etcdclients

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func txnTrials() []trial {
	return []trial{
		{"txn: a key put twice", txnPutTwice, inOrder},
		{"txn: a key put and deleted, in the branch not taken", txnDuplicateElse, inOrder},
		{"txn: a key deleted twice", txnDeleteTwice, inOrder},
		{"txn: 128 operations, and 129", txnMany, inOrder},
		{"txn: empty, revisions", txnEmpty, inOrder},
		{"txn: reads, and deletes of absent keys, revisions", txnReads, inOrder},
		{"txn: range, put, range, and their revisions", txnOrder, inOrder},
		{"txn: empty keys in a comparison, a range and a put", txnEmptyKeys, inOrder},
		{"txn: comparisons without a value, with an absent key and one that is there", txnCompareNothing, inOrder},
		{"txn: an absent key's value, equal and not equal", txnCompareAbsentValue, inOrder},
		{"txn: an absent key's version, creation, change and lease, equal to 0", txnCompareAbsent, inOrder},
		{"txn: value, version, creation and lease of a key", txnComparePresent, inOrder},
		{"txn: creation less and greater than a revision", txnCompareLess, inOrder},
		{"txn: comparison with a range, which holds if it does for all its keys", txnCompareRange, inOrder},
		{"txn: two comparisons of which one fails", txnCompareBoth, inOrder},
		{"txn: a transaction in a transaction", txnNested, inOrder},
		{"txn: take a name for a lease, if it is free; release by value", txnLockByValue, inOrder},
	}
}

func opPut(key []byte, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: []byte("v"),
		Lease: lease}}}
}

func opRange(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
}

func opDelete(key []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}}
}

func ops(all ...*pb.RequestOp) []*pb.RequestOp { return all }

// holds records whether each comparison holds.
func (p *probe) holds(all ...*pb.Compare) {
	for _, c := range all {
		r, err := p.Txn(p.ctx, &pb.TxnRequest{Compare: []*pb.Compare{c}})
		p.say(r, err)
	}
}

func created(key []byte, how pb.Compare_CompareResult, at int64) *pb.Compare {
	return &pb.Compare{
		Key: key, Target: pb.Compare_CREATE, Result: how, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: at},
	}
}

func valued(key []byte, how pb.Compare_CompareResult, value string) *pb.Compare {
	return &pb.Compare{
		Key: key, Target: pb.Compare_VALUE, Result: how, TargetUnion: &pb.Compare_Value{Value: []byte(value)},
	}
}

func versioned(key []byte, version int64) *pb.Compare {
	return &pb.Compare{Key: key, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: version}}
}

func leased(key []byte, lease int64) *pb.Compare {
	return &pb.Compare{Key: key, Target: pb.Compare_LEASE, TargetUnion: &pb.Compare_Lease{Lease: lease}}
}

func txnPutTwice(p *probe) {
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Success: ops(opPut(p.k("a"), 0), opPut(p.k("a"), 0))}))
	p.keys()
}

func txnDuplicateElse(p *probe) {
	p.say(p.Txn(p.ctx, &pb.TxnRequest{
		Success: ops(opPut(p.k("a"), 0)), Failure: ops(opPut(p.k("b"), 0), opDelete(p.k("b"))),
	}))
	p.keys()
}

func txnDeleteTwice(p *probe) {
	p.put("a")
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Success: ops(opDelete(p.k("a")), opDelete(p.k("a")))}))
}

func txnMany(p *probe) {
	var many []*pb.RequestOp
	for i := range 129 {
		many = append(many, opPut(p.k(fmt.Sprint("k", i)), 0))
	}
	for _, n := range []int{128, 129} {
		r, err := p.Txn(p.ctx, &pb.TxnRequest{Success: many[:n]})
		p.say(len(r.GetResponses()), "done", err)
	}
}

func txnEmpty(p *probe) {
	r, err := p.Txn(p.ctx, &pb.TxnRequest{})
	p.say(r, err, "at", revision(r.GetHeader().GetRevision()))
}

func txnReads(p *probe) {
	r, err := p.Txn(p.ctx, &pb.TxnRequest{Success: ops(opRange(p.k("a")), opDelete(p.k("a")))})
	p.say(r, err, "at", revision(r.GetHeader().GetRevision()))
}

func txnOrder(p *probe) {
	r, err := p.Txn(p.ctx, &pb.TxnRequest{Success: ops(opRange(p.k("a")), opPut(p.k("a"), 0), opRange(p.k("a")))})
	p.say(r, err)
	for _, op := range r.GetResponses() {
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			p.say(revision(op.ResponseRange.Header.Revision))
		case *pb.ResponseOp_ResponsePut:
			p.say(revision(op.ResponsePut.Header.Revision))
		}
	}
}

func txnEmptyKeys(p *probe) {
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Compare: []*pb.Compare{created(nil, pb.Compare_EQUAL, 0)}}))
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Success: ops(opRange(nil))}))
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Failure: ops(opPut(nil, 0))}))
}

func txnCompareNothing(p *probe) {
	p.put("b")
	p.holds(&pb.Compare{Key: p.k("a"), Target: pb.Compare_CREATE}, &pb.Compare{Key: p.k("b"), Target: pb.Compare_CREATE})
}

func txnCompareAbsentValue(p *probe) {
	p.holds(valued(p.k("a"), pb.Compare_EQUAL, ""), valued(p.k("a"), pb.Compare_NOT_EQUAL, "v"))
}

func txnCompareAbsent(p *probe) {
	changed := &pb.Compare{Key: p.k("a"), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{}}
	p.holds(versioned(p.k("a"), 0), created(p.k("a"), pb.Compare_EQUAL, 0), changed, leased(p.k("a"), 0))
}

func txnComparePresent(p *probe) {
	lease := p.lease(60)
	at := p.putWith(lease, "a")
	p.holds(valued(p.k("a"), pb.Compare_EQUAL, "v"), versioned(p.k("a"), 1), created(p.k("a"), pb.Compare_EQUAL, at),
		leased(p.k("a"), lease))
	p.holds(valued(p.k("a"), pb.Compare_EQUAL, "w"), versioned(p.k("a"), 2), created(p.k("a"), pb.Compare_EQUAL, at+1),
		leased(p.k("a"), lease+1))
}

func txnCompareLess(p *probe) {
	at := p.put("a")
	p.holds(created(p.k("a"), pb.Compare_LESS, at+1), created(p.k("a"), pb.Compare_LESS, at),
		created(p.k("a"), pb.Compare_GREATER, at-1))
}

func txnCompareRange(p *probe) {
	inAll := func(c *pb.Compare) *pb.Compare { c.RangeEnd = p.afterAll(); return c }
	p.holds(inAll(created(p.k(""), pb.Compare_EQUAL, 0)))
	first := p.put("a")
	p.put("b")
	p.holds(inAll(created(p.k(""), pb.Compare_EQUAL, 0)), inAll(created(p.k(""), pb.Compare_EQUAL, first)),
		inAll(created(p.k(""), pb.Compare_GREATER, first-1)))
}

func txnCompareBoth(p *probe) {
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Compare: []*pb.Compare{versioned(p.k("a"), 0), versioned(p.k("b"), 1)},
		Success: ops(opPut(p.k("a"), 0)), Failure: ops(opRange(p.k("a")))}))
}

func txnNested(p *probe) {
	inner := &pb.TxnRequest{Compare: []*pb.Compare{versioned(p.k("a"), 1)}, Success: ops(opPut(p.k("b"), 0))}
	p.say(p.Txn(p.ctx,
		&pb.TxnRequest{Success: ops(opPut(p.k("a"), 0),
			&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}})}))
	p.keys()
}

// This is how the Python and npm clients lock: a name is a key. The first release comes from a
// client that does not hold the lock.
func txnLockByValue(p *probe) {
	free := []*pb.Compare{created(p.k("name"), pb.Compare_EQUAL, 0)}
	for range 2 {
		p.say(p.Txn(p.ctx, &pb.TxnRequest{
			Compare: free, Success: ops(opPut(p.k("name"), p.lease(60))), Failure: ops(opRange(p.k("name"))),
		}))
	}
	for _, value := range []string{"w", "v", "v"} {
		mine := []*pb.Compare{valued(p.k("name"), pb.Compare_EQUAL, value)}
		p.say(p.Txn(p.ctx, &pb.TxnRequest{Compare: mine, Success: ops(opDelete(p.k("name")))}))
	}
}

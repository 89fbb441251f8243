//go:build external

package etcdclients

import (
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func leaseTrials() []trial {
	return []trial{
		{"lease: TTL 0, -1, 1 and 2", leaseShort, inOrder},
		{"lease: the longest, and one second more", leaseLong, inOrder},
		{"lease: an ID twice, and a negative one", leaseNamed, inOrder},
		{"lease: time to live, without keys and with them", leaseTimeToLive, inOrder},
		{"lease: time to live of an unknown one, and of 0", leaseTimeToLiveUnknown, inOrder},
		{"lease: keep-alive of an unknown one, of 0, and of a known one over the same stream", leaseKeepAlive, inOrder},
		{"lease: revoke an unknown one, 0, and a known one twice", leaseRevokeUnknown, inOrder},
		{"lease: revoke without keys, revisions", leaseRevokeEmpty, inOrder},
		{"lease: revoke with two keys, revisions and watcher", leaseRevoke, inOrder},
		{"lease: put with an unknown one", leasePutUnknown, inOrder},
		{"lease: transaction that also puts with an unknown one", leaseTxnUnknown, inOrder},
		{"lease: a key that was put again without it outlives it", leaseDetach, inOrder},
		{"lease: a key that was put again with another one ends with that", leaseReattach, inOrder},
		{"lease: not renewed, it and its key end, not early", leaseExpiry, together},
		{"lease: renewed for three times its TTL", leaseRenewed, together},
	}
}

func leaseShort(p *probe) {
	for _, ttl := range []int64{0, -1, 1, 2} {
		p.say(p.LeaseGrant(p.ctx, &pb.LeaseGrantRequest{TTL: ttl}))
	}
}

func leaseLong(p *probe) {
	for i, ttl := range []int64{9_000_000_000, 9_000_000_001} {
		p.say(p.LeaseGrant(p.ctx, &pb.LeaseGrantRequest{ID: int64(7000 + i), TTL: ttl}))
	}
	p.say(p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: 7000}))
}

func leaseNamed(p *probe) {
	for _, id := range []int64{7100, 7100, -7100} {
		p.say(p.LeaseGrant(p.ctx, &pb.LeaseGrantRequest{ID: id, TTL: 60}))
	}
	for _, id := range []int64{7100, -7100} {
		p.say(p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: id}))
	}
}

// Remaining seconds are rounded down, so 60 immediately becomes 59.
func leaseTimeToLive(p *probe) {
	id := p.lease(60)
	p.putWith(id, "a")
	for _, keys := range []bool{false, true} {
		r, err := p.LeaseTimeToLive(p.ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: keys})
		p.check(err)
		p.say("granted", r.GrantedTTL, "less is left:", r.TTL < 60, fmt.Sprintf("keys %s", r.Keys))
	}
}

func leaseTimeToLiveUnknown(p *probe) {
	for _, id := range []int64{7200, 0} {
		p.say(p.LeaseTimeToLive(p.ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true}))
	}
}

func leaseKeepAlive(p *probe) {
	stream, err := p.LeaseKeepAlive(p.ctx)
	p.check(err)
	for _, id := range []int64{7300, 0, p.lease(60)} {
		p.check(stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
		p.say(stream.Recv())
	}
}

func leaseRevokeUnknown(p *probe) {
	known := p.lease(60)
	for _, id := range []int64{7400, 0, known, known} {
		p.say(p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: id}))
	}
}

func leaseRevokeEmpty(p *probe) {
	r, err := p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: p.lease(60)})
	p.check(err)
	p.say("revoked at", revision(r.Header.Revision))
}

func leaseRevoke(p *probe) {
	id := p.lease(60)
	p.putWith(id, "a")
	p.say("last put at", revision(p.putWith(id, "b")))
	w := p.watch(&pb.WatchCreateRequest{Key: p.k(""), RangeEnd: p.afterAll()})
	r, err := p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: id})
	p.check(err)
	p.say("revoked at", revision(r.Header.Revision))
	message := w.next()
	p.say(message, "at", revision(message.Events[0].Kv.ModRevision), "in a message of", revision(message.Header.Revision))
	p.keys()
}

func leasePutUnknown(p *probe) {
	p.say(p.Put(p.ctx, &pb.PutRequest{Key: p.k("a"), Lease: 7500}))
	p.keys()
}

func leaseTxnUnknown(p *probe) {
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Success: []*pb.RequestOp{opPut(p.k("a"), 0), opPut(p.k("b"), 7600)}}))
	p.keys()
}

func leaseDetach(p *probe) {
	id := p.lease(60)
	p.putWith(id, "a")
	p.put("a")
	p.say(p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: id}))
	p.keys()
}

func leaseReattach(p *probe) {
	first, second := p.lease(60), p.lease(60)
	p.putWith(first, "a")
	p.putWith(second, "a")
	for _, id := range []int64{first, second} {
		p.say(p.LeaseRevoke(p.ctx, &pb.LeaseRevokeRequest{ID: id}))
		p.keys()
	}
}

func leaseExpiry(p *probe) {
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a")})
	began := time.Now()
	id := p.lease(2)
	p.putWith(id, "a")
	p.say(w.next())
	p.say(w.next(), "early:", time.Since(began) < 2*time.Second)
	p.say(p.LeaseTimeToLive(p.ctx, &pb.LeaseTimeToLiveRequest{ID: id}))
}

func leaseRenewed(p *probe) {
	id := p.lease(3)
	p.putWith(id, "a")
	stream, err := p.LeaseKeepAlive(p.ctx)
	p.check(err)
	for range 9 {
		time.Sleep(time.Second)
		p.check(stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
		_, err := stream.Recv()
		p.check(err)
	}
	p.keys()
}

//go:build external

package etcdclients

import (
	"errors"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
)

// aloneTrials query a node whose cluster has no quorum.
func aloneTrials() []trial {
	return []trial{
		{"no quorum: range, and a serializable one", aloneRange, alone},
		{"no quorum: put", alonePut, alone},
		{"no quorum: transaction", aloneTxn, alone},
		{"no quorum: transaction that asks for a leader", aloneTxnLeader, alone},
		{"no quorum: grant a lease", aloneGrant, alone},
		{"no quorum: time to live", aloneTimeToLive, alone},
		{"no quorum: keep-alive", aloneKeepAlive, alone},
		{"no quorum: keep-alive that asks for a leader", aloneKeepAliveLeader, alone},
		{"no quorum: watch", aloneWatch, alone},
		{"no quorum: watch that asks for a leader", aloneWatchLeader, alone},
		{"no quorum: lock service", aloneLock, alone},
		{"no quorum: gateway, put and health", aloneGateway, alone},
	}
}

// wantLeader requires a leader, as the Go client does on streams.
func (p *probe) wantLeader() { p.ctx = metadata.AppendToOutgoingContext(p.ctx, "hasleader", "true") }

func aloneRange(p *probe) {
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k("a")}))
	p.say(p.Range(p.ctx, &pb.RangeRequest{Key: p.k("a"), Serializable: true}))
}

func alonePut(p *probe) { p.say(p.Put(p.ctx, &pb.PutRequest{Key: p.k("a")})) }

func aloneTxn(p *probe) {
	p.say(p.Txn(p.ctx, &pb.TxnRequest{Success: ops(opPut(p.k("b"), 0))}))
}

func aloneTxnLeader(p *probe) {
	p.wantLeader()
	aloneTxn(p)
}

func aloneGrant(p *probe) { p.say(p.LeaseGrant(p.ctx, &pb.LeaseGrantRequest{TTL: 60})) }

func aloneTimeToLive(p *probe) {
	p.say(p.LeaseTimeToLive(p.ctx, &pb.LeaseTimeToLiveRequest{ID: 7}))
}

// checkSend accepts io.EOF, which means that the server has already ended the stream. Recv then
// returns the reason.
func (p *probe) checkSend(err error) {
	if !errors.Is(err, io.EOF) {
		p.check(err)
	}
}

func aloneKeepAlive(p *probe) {
	stream, err := p.LeaseKeepAlive(p.ctx)
	p.check(err)
	p.checkSend(stream.Send(&pb.LeaseKeepAliveRequest{ID: 7}))
	p.say(stream.Recv())
}

func aloneKeepAliveLeader(p *probe) {
	p.wantLeader()
	aloneKeepAlive(p)
}

func aloneWatch(p *probe) {
	stream, err := p.Watch(p.ctx)
	p.check(err)
	p.checkSend(stream.Send(
		&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: p.k("a")}}}))
	p.say(stream.Recv())
}

func aloneWatchLeader(p *probe) {
	p.wantLeader()
	aloneWatch(p)
}

func aloneLock(p *probe) {
	p.post("/v3/lock/lock", fmt.Sprintf(`{"name":%q,"lease":7}`, p.b64("m")))
}

func aloneGateway(p *probe) {
	p.post("/v3/kv/put", fmt.Sprintf(`{"key":%q}`, p.b64("a")))
	p.say(p.sent("GET", "/health", ""))
}

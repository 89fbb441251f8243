//go:build external

package etcdclients

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// lockTrials cover the server-side lock and election services.
func lockTrials() []trial {
	return []trial{
		{"lock service: lock, the same again, unlock", lockAgain, inOrder},
		{"lock service: lock without a lease", lockWithoutLease, inOrder},
		{"lock service: lock with a lease that is gone", lockDeadLease, inOrder},
		{"lock service: a waiting one goes away, its place too", lockGoesAway, inOrder},
		{"lock service: a waiting one's lease ends, and then the holder unlocks", lockWaiterEnds, inOrder},
		{"lock service: unlock an absent key, an ordinary key, and the empty one", unlockOthers, inOrder},
		{"election service: campaign, leader, proclaim, resign", campaignJSON, inOrder},
		{"election service: no leader, or a candidate without a lease", campaignNobody, inOrder},
		{"election service: proclaim and resign with a wrong revision, and without a leader", proclaimWrong, inOrder},
	}
}

// lockBody returns a request for the lock m.
func (p *probe) lockBody(lease int64) string {
	return fmt.Sprintf(`{"name":%q,"lease":%d}`, p.b64("m"), lease)
}

func lockAgain(p *probe) {
	lease := p.lease(60)
	p.post("/v3/lock/lock", p.lockBody(lease))
	p.post("/v3/lock/lock", p.lockBody(lease))
	key := fmt.Sprintf(`{"key":%q}`, p.b64(fmt.Sprintf("m/%x", lease)))
	p.post("/v3/lock/unlock", key)
	p.post("/v3/lock/unlock", key)
	p.keys()
}

// The server creates a 60 s lease.
func lockWithoutLease(p *probe) {
	r, err := p.request(p.ctx, "POST", "/v3/lock/lock", fmt.Sprintf(`{"name":%q}`, p.b64("m")))
	p.check(err)
	_, _ = io.Copy(io.Discard, r.Body)
	_ = r.Body.Close()
	found, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k(""), RangeEnd: p.afterAll()})
	p.check(err)
	left, err := p.LeaseTimeToLive(p.ctx, &pb.LeaseTimeToLiveRequest{ID: found.Kvs[0].Lease})
	p.check(err)
	p.say(r.StatusCode, len(found.Kvs), "key, granted", left.GrantedTTL)
}

func lockDeadLease(p *probe) { p.post("/v3/lock/lock", p.lockBody(7700)) }

func lockGoesAway(p *probe) {
	p.post("/v3/lock/lock", p.lockBody(p.lease(60)))
	ctx, cancel := context.WithCancel(p.ctx)
	body := p.lockBody(p.lease(60))
	b := p.start("second", func() error {
		_, err := p.request(ctx, "POST", "/v3/lock/lock", body)
		if ctx.Err() != nil {
			return context.Canceled
		}
		return err
	})
	p.queued(2)
	b.still()
	cancel()
	b.end()
	p.queued(1)
	p.keys()
}

func lockWaiterEnds(p *probe) {
	first, second := p.lease(60), p.lease(60)
	p.post("/v3/lock/lock", p.lockBody(first))
	answer := ""
	b := p.start("second", func() error { answer = p.sent("POST", "/v3/lock/lock", p.lockBody(second)); return nil })
	p.queued(2)
	p.revoke(clientv3.LeaseID(second))
	p.revoke(clientv3.LeaseID(first))
	b.end()
	p.say(answer)
}

func unlockOthers(p *probe) {
	p.put("a")
	for _, key := range []string{p.b64("absent"), p.b64("a"), ""} {
		p.post("/v3/lock/unlock", fmt.Sprintf(`{"key":%q}`, key))
	}
	p.keys()
}

func campaignJSON(p *probe) {
	lease := p.lease(60)
	value := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	p.post("/v3/election/campaign", fmt.Sprintf(`{"name":%q,"lease":%d,"value":%q}`, p.b64("e"), lease, value("one")))
	r, err := p.Range(p.ctx, &pb.RangeRequest{Key: p.k(""), RangeEnd: p.afterAll()})
	p.check(err)
	leader := fmt.Sprintf(`{"name":%q,"key":%q,"rev":%d,"lease":%d}`,
		p.b64("e"), p.b64(fmt.Sprintf("e/%x", lease)), r.Kvs[0].CreateRevision, lease)
	p.post("/v3/election/proclaim", fmt.Sprintf(`{"leader":%s,"value":%q}`, leader, value("two")))
	p.post("/v3/election/leader", fmt.Sprintf(`{"name":%q}`, p.b64("e")))
	p.post("/v3/election/resign", fmt.Sprintf(`{"leader":%s}`, leader))
	p.keys()
}

func campaignNobody(p *probe) {
	p.post("/v3/election/leader", fmt.Sprintf(`{"name":%q}`, p.b64("e")))
	p.post("/v3/election/campaign", fmt.Sprintf(`{"name":%q,"lease":7800}`, p.b64("e")))
}

func proclaimWrong(p *probe) {
	lease := p.lease(60)
	p.post("/v3/election/campaign", fmt.Sprintf(`{"name":%q,"lease":%d}`, p.b64("e"), lease))
	wrong := fmt.Sprintf(`{"leader":{"name":%q,"key":%q,"rev":1,"lease":%d}}`,
		p.b64("e"), p.b64(fmt.Sprintf("e/%x", lease)), lease)
	for _, body := range []string{wrong, "{}"} {
		p.post("/v3/election/proclaim", body)
		p.post("/v3/election/resign", body)
	}
	p.keys()
}
